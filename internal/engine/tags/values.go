package tags

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// Values collects the distinct values of a field. It is not safe for concurrent use; other goroutines work
// on a Fork.
type Values struct {
	filter     *engine.Program
	field      *traceql.Field // as requested
	everywhere bool           // as in traceql.TagValuesRequest
	fields     []traceql.Field
	reads      []storage.Field
	texts      textSet
	others     map[string]traceql.Value // values that are not strings, by datum.AppendKey
	maxBytes   int64                    // the limit for all values

	arena   textArena
	numbers []int32 // scratch space
	seen    []uint8 // scratch space
}

// NewValues compiles a query for the values of a field. It looks at the spans that start in within and
// match filter, which may be nil. If limit is not 0, only that many values are kept, the first by type and
// value. The values may take about bytes of memory. everywhere is as in traceql.TagValuesRequest.
func NewValues(f *traceql.Field, everywhere bool, filter *traceql.Filter, within storage.TimeRange, limit int, bytes int64) (*Values, error) {
	p, err := newFilter(filter, within)
	if err != nil {
		return nil, err
	}
	fields := []traceql.Field{*f}
	if f.Intrinsic == traceql.NotIntrinsic && f.Scope == traceql.ScopeNone {
		fields = nil
		for _, s := range scan.Scopes {
			if everywhere || s.Scope == traceql.ScopeSpan || s.Scope == traceql.ScopeResource {
				own := *f
				own.Scope = s.Scope
				fields = append(fields, own)
			}
		}
	}
	reads := p.Columns()
	for i := range fields {
		reads = append(reads, scan.Reads(&fields[i])...)
	}
	return (&Values{filter: p, field: f, everywhere: everywhere, fields: fields, reads: reads, texts: textSet{limit: limit}, maxBytes: bytes}).Fork(), nil
}

// newFilter compiles a filter. A nil filter selects all spans.
func newFilter(f *traceql.Filter, within storage.TimeRange) (*engine.Program, error) {
	if f == nil {
		f = &traceql.Filter{Expr: &traceql.Literal{Value: traceql.Value{Type: traceql.Bool, N: 1}}}
	}
	return engine.New(&traceql.Pipeline{Stages: []traceql.Stage{f}}, within)
}

// Fork returns an empty collector for the same query.
func (v *Values) Fork() *Values {
	return &Values{filter: v.filter, field: v.field, everywhere: v.everywhere, fields: v.fields, reads: v.reads, texts: textSet{limit: v.texts.limit}, others: map[string]traceql.Value{}, maxBytes: v.maxBytes}
}

// PerSpan reports whether the fragments of a split trace can be observed separately.
func (v *Values) PerSpan() bool { return v.filter.PerSpan() && !scan.DependsOnTrace(v.fields[0]) }

// Filter returns the program that selects the spans.
func (v *Values) Filter() *engine.Program { return v.filter }

// IsEmpty reports whether no value was found.
func (v *Values) IsEmpty() bool { return len(v.texts.list)+len(v.others) == 0 }

// MayMatch returns the traces that could contribute together with their spans in other batches; see
// engine.Program.MayMatch.
func (v *Values) MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	return v.filter.MayMatchSet(ctx, b, only)
}

// Bytes returns an upper estimate of the bytes that Observe reads from storage.
func (v *Values) Bytes(b storage.Batch) int64 { return scan.Bytes(b, v.reads) }

// Observe adds the values in a batch. only is as for engine.Program.Match.
func (v *Values) Observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	v.texts.ctx = ctx
	if done, err := v.pushDownObserve(ctx, b, only); done {
		return err
	}
	r, err := scan.Begin(storage.WithFields(ctx, v.reads), b)
	if err != nil {
		return err
	}
	defer r.End()
	rows, err := v.filter.Rows(r, only)
	if err != nil || !rows.Any() {
		return err
	}
	for _, f := range v.fields {
		if from := scan.ColumnsOf(&f); from != nil && !f.Parent {
			if done, err := v.everyValue(r, from, rows); done || err != nil {
				if err != nil {
					return err
				}
				continue
			}
			err = v.addColumn(r, from, rows)
		} else {
			err = v.addRows(r, f, rows)
		}
		if err != nil {
			return err
		}
	}
	return cmp.Or(ctx.Err(), v.checkMemory())
}

// AddTexts adds string values that are known without reading spans.
func (v *Values) AddTexts(ctx context.Context, texts []string) error {
	v.texts.ctx = ctx
	for _, s := range texts {
		v.texts.add(s)
	}
	return cmp.Or(ctx.Err(), v.checkMemory())
}

// otherBytes is the estimated size of a value that is not a string.
const otherBytes = 150

// checkMemory returns an error if the values exceed the memory limit.
func (v *Values) checkMemory() error {
	others := otherBytes * int64(len(v.others))
	if v.texts.bytes+others <= v.maxBytes {
		return nil
	}
	if v.texts.sort(); v.texts.bytes+others <= v.maxBytes {
		return nil
	}
	return &traceql.RequestError{Field: "limit", Reason: fmt.Sprintf("there are more values than fit into the query's memory budget (querier.max_memory_bytes), %d so far; request fewer, or use a shorter time range", len(v.texts.list)+len(v.others))}
}

// everyValue adds all values of a column if every row is selected and the batch can list the values
// without visiting the rows.
func (v *Values) everyValue(r *scan.Scan, from *scan.Columns, rows storage.Bitmap) (done bool, err error) {
	b, ok := r.Batch.(storage.Counted)
	if !ok || rows.Count() < r.Rows || scan.IsDerived(from.Fields[0]) || scan.HasRepairedKey(from.Fields[0]) {
		return false, nil
	}
	err = r.WhileReading(func() (err error) {
		done, err = b.EachValue(r.Ctx, from.Fields[0], func(val *storage.Value) error {
			v.addStored(val, from)
			return nil
		})
		return err
	})
	return done, err
}

// addColumn adds the values of the rows, and converts each distinct value of the column once.
func (v *Values) addColumn(r *scan.Scan, from *scan.Columns, rows storage.Bitmap) error {
	c, err := r.Column(from.Fields[0])
	if err != nil || c.Values() == 0 {
		return err
	}
	v.numbers = scan.Resized(v.numbers, r.Rows)
	c.Numbers(v.numbers)
	v.seen = scan.Zeroed(v.seen, 1+c.Values()) // the first is for no value, which saves an unpredictable branch
	seen := v.seen
	numbers := v.numbers
	for row := range rows.Each {
		seen[1+numbers[row]] = 1
	}
	var val storage.Value // declared outside the loop, so that it is allocated once
	for n, has := range seen[1:] {
		if has == 0 {
			continue
		}
		if err := r.Check.Step(1); err != nil {
			return err
		}
		val = c.Value(n)
		v.addStored(&val, from)
	}
	return nil
}

// addStored adds a value of a column.
func (v *Values) addStored(val *storage.Value, from *scan.Columns) {
	if val.Type == storage.Text && from.Fields[0].Key != "" { // converting an attribute does not change its text
		v.addText(val.Text)
		return
	}
	out := from.Convert(val)
	v.add(&out)
}

// addRows adds the value of each row.
func (v *Values) addRows(r *scan.Scan, f traceql.Field, rows storage.Bitmap) error {
	read, err := r.Reader(f)
	if err != nil {
		return err
	}
	for row := range rows.Each {
		if err := r.Check.Step(1); err != nil {
			return err
		}
		v.add(read(row))
	}
	return nil
}

func (v *Values) add(val *traceql.Value) {
	switch val.Type {
	case traceql.Nil, datum.Opaque:
	case traceql.String:
		v.addText(val.S)
	case traceql.Array:
		for i := range val.A {
			v.add(&val.A[i])
		}
	default:
		v.others[string(datum.AppendKey(nil, val))] = *val
	}
}

// addText adds a string that may refer to a batch.
func (v *Values) addText(s string) {
	if !v.texts.wants(s) {
		return
	}
	if own, isNew := v.arena.copyOf(s); isNew {
		v.texts.add(own)
	}
}

// Merge adds the values of a fork, which must not be used again.
func (v *Values) Merge(ctx context.Context, fork *Values) error {
	v.texts.ctx = ctx
	v.texts.merge(&fork.texts)
	check := storage.NewCancelCheck(ctx)
	for key, o := range fork.others {
		if err := check.Step(1); err != nil {
			return err
		}
		v.others[key] = o
	}
	return cmp.Or(ctx.Err(), v.checkMemory())
}

// Answer returns the values, sorted by type and value. If ctx is canceled, the result is invalid.
func (v *Values) Answer(ctx context.Context) []traceql.Value {
	v.texts.ctx = ctx
	v.texts.sort()
	check := storage.NewCancelCheck(ctx)
	out := make([]traceql.Value, 0, len(v.others)+len(v.texts.list))
	for _, o := range v.others {
		out = append(out, o)
	}
	if ctxsort.Func(ctx, out, datum.Order) != nil {
		return nil
	}
	at, _ := slices.BinarySearchFunc(out, traceql.Value{Type: traceql.String}, datum.Order)
	behind := slices.Clone(out[at:])
	out = out[:at]
	for _, s := range v.texts.strings() {
		if check.Step(1) != nil {
			return nil
		}
		out = append(out, traceql.Value{Type: traceql.String, S: s})
	}
	out = append(out, behind...)
	if limit := v.texts.limit; limit > 0 && limit < len(out) {
		out = out[:limit]
	}
	return out
}

// Reads returns the fields that Observe may read from a batch; see engine.Program.Reads.
func (v *Values) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if v.filter.Excludes(ctx, b) {
		return nil
	}
	out := v.filter.ReadsIn(b)
	_, listed := b.(storage.Counted)
	listed = listed && len(out) == 0 && scan.DerivedIn(v.field) == derived.Parts{} // see everyValue
	for _, f := range v.reads {
		values, _, known := b.Domain(f)
		inIndex := known && (len(values) == 0 || listed && values[0].Type == storage.Text && (f.Of == storage.OfName || f.Of == storage.OfSpan))
		if !inIndex {
			out = append(out, f)
		}
	}
	return append(out, scan.Hints(v.field, b)...)
}

// MemoryUsed estimates the size of the values.
func (v *Values) MemoryUsed() int64 {
	return v.texts.bytes + int64(len(v.others))*int64(unsafe.Sizeof(traceql.Value{}))
}

// pushDownObserve runs Observe in the process that holds the batch.
func (v *Values) pushDownObserve(ctx context.Context, b storage.Batch, only storage.Bitmap) (done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request {
		req := v.filter.Request(wire.Values, only)
		req.Field, req.Everywhere, req.Limit, req.Options.MaxBytes = *v.field, v.everywhere, v.texts.limit, v.maxBytes
		return req
	})
	if !done || err != nil {
		return done, err
	}
	for i := range r.Values {
		v.add(&r.Values[i])
	}
	return true, cmp.Or(ctx.Err(), v.checkMemory())
}

// JoinValues merges the answers of several queriers. It returns the first limit distinct values by type
// and value, or all if limit is 0. Each list must hold the first values of its querier. If ctx is
// canceled, the result is invalid.
func JoinValues(ctx context.Context, lists [][]traceql.Value, limit int) []traceql.Value {
	out := slices.Concat(lists...)
	if ctxsort.Func(ctx, out, datum.Order) != nil {
		return nil
	}
	out = slices.CompactFunc(out, func(a, b traceql.Value) bool { return datum.Order(a, b) == 0 })
	if limit > 0 && limit < len(out) {
		out = out[:limit]
	}
	return out
}
