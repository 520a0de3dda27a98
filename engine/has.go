package engine

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// hasCondition is has() or tag(): it holds where one of several conditions on a field does.
type hasCondition struct {
	sought       *storage.Sought // of has(): its fields depend on the batch
	alternatives []*byValue      // of tag()
	text         string
}

func newHas(h *traceql.Has) *hasCondition {
	if h.Key == nil {
		return &hasCondition{sought: storage.NewSought(h.Value)}
	}
	return &hasCondition{alternatives: tagConditions(storage.Tag{Key: *h.Key, Value: h.Value}), text: h.Value}
}

// compileHas leaves tag() to what prunes and orders all conditions on fields.
func compileHas(h *traceql.Has) condition {
	c := newHas(h)
	if c.sought != nil {
		return c
	}
	var ways disjunction
	for _, w := range c.alternatives {
		ways = append(ways, w)
	}
	return ways
}

// reads are the fields that are read whatever the batch has.
func (c *hasCondition) reads() (out []storage.Field) {
	if c.sought != nil && c.sought.MayBeSpanID() {
		return []storage.Field{{Of: storage.OfSpanID}}
	}
	for _, w := range c.alternatives {
		out = append(out, w.Fields...)
	}
	return out
}

// cost puts it behind all others: where they leave no span, nothing is read for it.
func (c *hasCondition) cost() int { return 1 << 20 }

func (c *hasCondition) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c *hasCondition) eval(r *scan.Scan, in, out storage.Bitmap) error {
	return c.eachPlace(r, in, func(_ storage.Field, rows storage.Bitmap) error {
		scan.Union(out, rows)
		return nil
	})
}

// eachPlace calls yield for the fields in which some rows of in have the value, with these rows.
func (c *hasCondition) eachPlace(r *scan.Scan, in storage.Bitmap, yield func(storage.Field, storage.Bitmap) error) error {
	if !in.Any() {
		return nil
	}
	ways := c.alternatives
	if c.sought != nil {
		fields, err := seekFields(r, c.sought)
		if err != nil {
			return err
		}
		for _, f := range fields {
			ways = append(ways, fieldFits(f, func(v *storage.Value) traceql.Value { return *verdictValue(c.sought.In(v) != nil) }, truth))
		}
	}
	defer r.Release(r.Mark())
	rows := r.Bitmap()
	for _, w := range ways {
		f := w.Fields[0]
		had := r.Loaded(f) != nil
		clear(rows)
		err := pruneOrEval(w, r, in, rows)
		if err == nil && rows.Any() {
			err = yield(f, rows)
		}
		if err != nil {
			return err
		}
		if !had { // there may be thousands
			r.Forget(f)
		}
	}
	return nil
}

// seekFields returns the fields that may have a value, sorted. The batch of a limited reader is no
// storage.Seeker: all that the reader sees is looked at, so that the time does not tell of the rest.
func seekFields(r *scan.Scan, s *storage.Sought) (fields []storage.Field, err error) {
	err = r.WhileReading(func() error {
		if b, ok := r.Batch.(storage.Seeker); ok {
			fields, err = b.AttributesWith(r.Ctx, s)
			return err
		}
		for _, scope := range scan.Scopes {
			keys, err := r.Batch.Keys(r.Ctx, scope.Of)
			if err != nil {
				return err
			}
			for _, key := range keys {
				fields = append(fields, storage.Field{Of: scope.Of, Key: key})
			}
		}
		return nil
	})
	fields = append(fields, storage.Field{Of: storage.OfName}, storage.Field{Of: storage.OfStatusMessage})
	if s.MayBeSpanID() {
		fields = append(fields, storage.Field{Of: storage.OfSpanID})
	}
	slices.SortFunc(fields, func(a, b storage.Field) int { return cmp.Or(cmp.Compare(a.Of, b.Of), cmp.Compare(a.Key, b.Key)) })
	return slices.Compact(fields), err
}

// hasOf returns has() and tag() of a pipeline.
func hasOf(p *traceql.Pipeline) (out []*hasCondition) {
	eachLeaf(false, func(e traceql.FieldExpr) {
		if h, ok := e.(*traceql.Has); ok {
			out = append(out, newHas(h))
		}
	}, p)
	return out
}

// seekBytes estimates what has() reads of files to learn where values stand.
func (p *Program) seekBytes(b storage.Batch) (n int64) {
	by, ok := b.(storage.Seeker)
	for _, c := range p.has {
		if ok && c.sought != nil {
			n += by.SeekBytes(c.sought)
		}
	}
	return n
}

// placesFound returns, by row, where the spans of some spansets have what has() and tag() ask for.
// Since the query does not say, the names have their scopes: `span.user.id`.
func (p *Program) placesFound(r *scan.Scan, sets []spanset) (map[int][]traceql.Attribute, error) {
	if len(p.has) == 0 {
		return nil, nil
	}
	in, out := r.Bitmap(), map[int][]traceql.Attribute{}
	for i := range sets {
		for _, row := range sets[i].rows {
			in.Set(int(row))
		}
	}
	for _, c := range p.has {
		err := c.eachPlace(r, in, func(f storage.Field, rows storage.Bitmap) error {
			name := placeName(f)
			value, err := c.valueReader(r, f)
			if name == "" || err != nil {
				return err
			}
			for row := range rows.Each {
				out[row] = append(out[row], traceql.Attribute{Name: name, Value: value(row)})
			}
			return r.Check.Step(rows.Count())
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// valueReader returns what fits of a field in the rows that have it: for has() as it is stored, for
// tag() as it was asked for.
func (c *hasCondition) valueReader(r *scan.Scan, f storage.Field) (func(row int) traceql.Value, error) {
	if c.sought == nil {
		return func(int) traceql.Value { return traceql.Value{Type: traceql.String, S: c.text} }, nil
	}
	column, err := r.Column(f)
	return func(row int) traceql.Value {
		all := column.Value(column.Number(row))
		switch v := c.sought.In(&all); v.Type {
		case storage.Bytes:
			return traceql.Value{Type: traceql.String, S: hex.EncodeToString([]byte(v.Text))}
		case storage.Text:
			return traceql.Value{Type: traceql.String, S: strings.Clone(v.Text)}
		default:
			return datum.FromAttribute(v)
		}
	}, err
}

// placeName is a field in TraceQL's words, but without quotes. It is empty for those of tag() that
// have another name there.
func placeName(f storage.Field) string {
	for _, s := range scan.Scopes {
		if s.Of == f.Of {
			return s.Scope.String() + "." + f.Key
		}
	}
	return map[storage.FieldOf]string{storage.OfSpanID: "span:id", storage.OfName: "span:name", storage.OfStatusMessage: "span:statusMessage"}[f.Of]
}
