package engine

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// hasCondition is has() or tag(). It holds if any of several fields has the value.
type hasCondition struct {
	sought       *storage.Sought // for has(), whose fields depend on the batch
	alternatives []*byValue      // for tag()
	text         string
}

func newHas(h *traceql.Has) *hasCondition {
	if h.Key == nil {
		return &hasCondition{sought: storage.NewSought(h.Value), text: h.Value}
	}
	return &hasCondition{alternatives: tagConditions(storage.Tag{Key: *h.Key, Value: h.Value}), text: h.Value}
}

// compileHas compiles tag() to a disjunction, so that it is pruned and ordered like other conditions on
// fields.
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

// reads returns the fields that are read from every batch.
func (c *hasCondition) reads() (out []storage.Field) {
	if c.sought != nil && c.sought.MayBeSpanID() {
		return []storage.Field{{Of: storage.OfSpanID}}
	}
	for _, w := range c.alternatives {
		out = append(out, w.Fields...)
	}
	return out
}

// cost puts has() after all other conditions, so that it reads nothing if they leave no spans.
func (c *hasCondition) cost() int { return 1 << 20 }

func (c *hasCondition) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c *hasCondition) eval(r *scan.Scan, in, out storage.Bitmap) error {
	return c.eachMatch(r, in, func(_ storage.Field, rows storage.Bitmap) error {
		scan.Union(out, rows)
		return nil
	})
}

// eachMatch calls yield for each field in which some rows of in have the value, and passes those rows.
func (c *hasCondition) eachMatch(r *scan.Scan, in storage.Bitmap, yield func(storage.Field, storage.Bitmap) error) error {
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
		if !had { // a batch may have thousands of fields
			r.Forget(f)
		}
	}
	return nil
}

// seekFields returns the fields that may contain a value, sorted. The batch of a namespace-restricted user
// is not a storage.Seeker. All visible fields are then searched, so that the query's duration reveals
// nothing about hidden data.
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

// hasOf returns the has() and tag() conditions of a pipeline.
func hasOf(p *traceql.Pipeline) (out []*hasCondition) {
	eachLeaf(false, func(e traceql.FieldExpr) {
		if h, ok := e.(*traceql.Has); ok {
			out = append(out, newHas(h))
		}
	}, p)
	return out
}

// seekBytes estimates how many bytes has() reads from storage to find the fields that contain its value.
func (p *Program) seekBytes(b storage.Batch) (n int64) {
	by, ok := b.(storage.Seeker)
	for _, c := range p.has {
		if ok && c.sought != nil {
			n += by.SeekBytes(c.sought)
		}
	}
	return n
}

// matchedFields returns, by row, the fields in which the spans matched has() or tag(). The query does not
// name these fields, so their names include the scope, as in `span.user.id`.
func (p *Program) matchedFields(r *scan.Scan, sets []spanset) (map[int][]traceql.Attribute, error) {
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
		err := c.eachMatch(r, in, func(f storage.Field, rows storage.Bitmap) error {
			name := qualifiedName(f)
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

// valueReader returns a function that gives the matching value of a row: the stored value for has(), and
// the requested text for tag().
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

// qualifiedName returns the TraceQL name of a field, without quotes. It returns "" for the fields of tag()
// that have a different name in TraceQL.
func qualifiedName(f storage.Field) string {
	for _, s := range scan.Scopes {
		if s.Of == f.Of {
			return s.Scope.String() + "." + f.Key
		}
	}
	return map[storage.FieldOf]string{storage.OfSpanID: "span:id", storage.OfName: "span:name", storage.OfStatusMessage: "span:statusMessage"}[f.Of]
}
