// Package compare implements TraceQL's compare(). For every attribute it counts how many spans have each
// value, separately for the selection and for the baseline. Package metrics drives it.
package compare

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Query is the state that all counters of one compare() share.
type Query struct {
	steps         traceql.Steps
	topN          int
	wantExemplars bool
	chosen        *engine.Program // selects the spans of side 1
	values        *comparedValues
	roots         *SplitRoots // nil until SplitRoots is called
}

// New compiles a compare(). One counter takes at most about maxBytes.
func New(c *traceql.Compare, steps traceql.Steps, wantExemplars bool, maxBytes int64) (*Query, error) {
	var within storage.TimeRange // the selection excludes its start and includes its end
	if c.End != 0 {
		within = storage.TimeRange{Start: c.Start + 1, End: c.End + 1}
	}
	chosen, err := engine.New(&traceql.Pipeline{Stages: []traceql.Stage{c.Selection}}, within)
	return &Query{steps: steps, topN: c.TopN, wantExemplars: wantExemplars, chosen: chosen, values: newComparedValues(maxBytes)}, err
}

// Counter is compare(): it counts, for every field, how many spans have which
// value, apart for those that the selection holds for (side 1) and all others (side 0).
//
// Where a batch divides its rows into groups that have the same attributes, it counts groups,
// and reads the columns of attributes of which that does not tell enough.
type Counter struct {
	*Query
	points int
	fields map[traceql.Field]*comparedField

	drops int32 // of values, when fields have last let their counts go

	RootsOnly bool // all else is counted elsewhere, see observeWithRoots

	tables map[traceql.Scope]*tableFields
	events map[string]*comparedField // by key

	// Scratch space.
	numbers, cells, places []int32
	hashes                 []uint64
	groups                 groupCells
	sums                   []uint32
	byRow                  [3][]uint32
	best                   []int32
	counters               []storage.ValueCounter
	plain                  []plainValue
	touched                uint32 // see valuePlaces.find
}

// comparedField is what is known of one field. Counts stand by side and point.
type comparedField struct {
	*fieldValues
	full       bool     // it is known here that there are too many values, see keepsValues
	counts     []uint64 // by place of a value; those behind the last one that was met may be missing
	totals     []uint64
	valueBytes int // about what the values take that this counter has met first
	// exemplars has a span of each side that has the field, of the trace with the smallest hash,
	// which is minHash.
	exemplars [2]*exemplars.Span
	minHash   [2]uint64
}

// compareFields are compared beside attributes and roots.
var compareFields = []traceql.Intrinsic{traceql.SpanName, traceql.SpanKind, traceql.SpanStatus, traceql.SpanStatusMessage}

// NewCounter returns an empty counter.
func (q *Query) NewCounter() *Counter {
	return &Counter{Query: q, points: q.steps.Points,
		fields: map[traceql.Field]*comparedField{}, tables: map[traceql.Scope]*tableFields{}, events: map[string]*comparedField{}}
}

func (c *Counter) Count(r *scan.Scan, rows storage.Bitmap) error {
	b, err := c.prepare(r, rows)
	if err != nil {
		return err
	}
	if err := c.countRoots(r, b); err != nil || c.RootsOnly {
		return err
	}
	if b, err = c.countByGroups(r, b); b == nil || err != nil {
		return err // exemplars of files are read when it is known which are wanted
	}
	fields, err := c.comparableFields(r, b.rows)
	if err != nil {
		return err
	}
	for _, f := range fields {
		if err := c.countField(r, f, b); err != nil {
			return err
		}
		if f.Intrinsic == traceql.NotIntrinsic { // there may be thousands
			r.Forget(scan.Reads(&f)[0])
		}
	}
	return exemplars.ReadIfInMemory(r, b.found)
}

// comparedBatch is what all fields of a batch are counted with.
type comparedBatch struct {
	rows   storage.Bitmap
	cells  []int32        // where a row is counted: by side and point
	others storage.Bitmap // rows whose cell is not the first one
	starts []int64        // nil: neither points nor exemplars need them
	hashes []uint64       // of the trace of a row; nil: no exemplars are wanted
	from   *exemplars.Batch
	found  []*exemplars.Span
}

func (c *Counter) prepare(r *scan.Scan, rows storage.Bitmap) (*comparedBatch, error) {
	chosen, err := c.chosen.Rows(r, nil)
	if err != nil {
		return nil, err
	}
	c.cells = scan.Resized(c.cells, r.Rows)
	b := &comparedBatch{rows: rows, cells: c.cells, others: r.Bitmap(), from: &exemplars.Batch{Batch: r.Batch}}
	point := scan.SinglePoint(c.steps, r.Batch.Times())
	if point < 0 || c.wantExemplars {
		start, err := r.Column(storage.Field{Of: storage.OfStart})
		if err != nil {
			return nil, err
		}
		b.starts = start.Ints()
	}
	if err := r.Check.Step(scan.CheckSteps(r.Rows)); err != nil {
		return nil, err
	}
	for row := range rows.Each {
		p := point
		if p < 0 {
			p, _ = c.steps.Of(uint64(b.starts[row]))
		}
		if chosen.Has(row) {
			p += c.points
		}
		if b.cells[row] = int32(p); p != 0 {
			b.others.Set(row)
		}
	}
	if !c.wantExemplars {
		return b, nil
	}
	if cap(c.hashes) < r.Rows {
		c.hashes = make([]uint64, r.Rows)
	}
	b.hashes = c.hashes[:r.Rows]
	return b, r.EachTrace(rows, func(t, from, to int) error {
		hash := exemplars.TraceHash(&r.Traces.IDs[t])
		for row := from; row < to; row++ {
			b.hashes[row] = hash
		}
		return nil
	})
}

// comparableFields are compareFields and the attributes that some spans of the batch have, and maybe more.
func (c *Counter) comparableFields(r *scan.Scan, rows storage.Bitmap) (out []traceql.Field, err error) {
	for _, i := range compareFields {
		out = append(out, traceql.Field{Intrinsic: i})
	}
	for of, scope := range map[storage.FieldOf]traceql.Scope{
		storage.OfSpan: traceql.ScopeSpan, storage.OfResource: traceql.ScopeResource,
		storage.OfScope: traceql.ScopeInstrumentation, storage.OfEvent: traceql.ScopeEvent,
	} {
		var keys []string
		err := r.WhileReading(func() (err error) {
			if _, masked := r.Batch.(storage.Masked); masked { // the rows that are left have few
				keys, err = r.Batch.KeysOf(r.Ctx, of, rows)
			} else { // which reads nothing
				keys, err = r.Batch.Keys(r.Ctx, of)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			out = append(out, traceql.Field{Scope: scope, Name: key})
		}
	}
	return out, nil
}

// show takes the span in a row as the exemplar of a field if its trace has a smaller hash, or if it
// comes earlier in the same trace.
func (c *Counter) show(r *scan.Scan, b *comparedBatch, of *comparedField, row int) {
	side := int(b.cells[row]) / c.points
	if hash, last := b.hashes[row], of.exemplars[side]; hash > of.minHash[side] || hash == of.minHash[side] && (last == nil || last.Batch != b.from || last.Row <= row) {
		return
	}
	e := &exemplars.Span{Batch: b.from, Row: row, Trace: r.Traces.IDs[r.TraceOf(row)], Start: uint64(b.starts[row]), Point: int(b.cells[row]) % c.points, Value: math.NaN(), Field: &of.field}
	of.minHash[side], of.exemplars[side], b.found = b.hashes[row], e, append(b.found, e)
}

// countField counts the values of a field by its column.
func (c *Counter) countField(r *scan.Scan, f traceql.Field, b *comparedBatch) error {
	if from := scan.ColumnsOf(&f); from != nil && len(from.Fields) == 1 {
		column, err := r.Column(from.Fields[0])
		if err != nil || column.Values() == 0 { // most fields of a block are in few batches
			return err
		}
	}
	c.numbers = scan.Resized(c.numbers, r.Rows)
	n, err := r.Numbers(&f, b.rows, c.numbers)
	if err != nil || n == 0 {
		return err
	}
	read, err := r.Reader(f)
	if err != nil {
		return err
	}
	to := c.fields[f]
	// Where numbers are counted: at places [from, to) of a list. to == 0: not looked up.
	var list []int32
	places := make([][2]int32, n)
	if err := r.Check.Step(scan.CheckSteps(r.Rows)); err != nil {
		return err
	}
	for row := range b.rows.Each {
		number := c.numbers[row]
		if number < 0 {
			continue
		}
		at := &places[number]
		if at[1] == 0 {
			if err := r.Check.Step(1); err != nil {
				return err
			}
			if len(list) == 0 {
				list = append(list, -1) // so that no list ends at 0
			}
			at[0] = int32(len(list))
			if v := read(row); hasElement(v) {
				if to == nil {
					if to, err = c.fieldNamed(f); err != nil {
						return err
					}
				}
				list = c.placesOf(to, v, list)
			}
			at[1] = int32(len(list))
		}
		if at[0] == at[1] {
			continue
		}
		to.totals[b.cells[row]]++
		if b.hashes != nil {
			c.show(r, b, to, row)
		}
		if !to.full {
			for _, p := range list[at[0]:at[1]] {
				to.counts[int(p)*2*c.points+int(b.cells[row])]++
			}
		}
	}
	return nil
}

// hasElement reports whether a value has something that is counted.
func hasElement(v *traceql.Value) bool {
	if v.Type == traceql.Array {
		return slices.ContainsFunc(v.A, func(e traceql.Value) bool { return hasElement(&e) })
	}
	return v.Type != traceql.Nil && v.Type != datum.Opaque
}

// placesOf appends where a value is counted: a list at each of its distinct elements.
func (c *Counter) placesOf(to *comparedField, v *traceql.Value, out []int32) []int32 {
	switch v.Type {
	case traceql.Nil, datum.Opaque:
		return out
	case traceql.Array:
		n := len(out)
		for i := range v.A {
			out = c.placesOf(to, &v.A[i], out)
		}
		slices.Sort(out[n:])
		return out[:n+len(slices.Compact(out[n:]))]
	}
	return append(out, c.place(to, plain(v)))
}

// compared are the fields that compare() reads of a batch.
func (q *Query) Reads(b storage.Batch) []storage.Field {
	out := q.chosen.ReadsIn(b)
	for _, i := range compareFields {
		out = append(out, scan.Reads(&traceql.Field{Intrinsic: i})...)
	}
	return slices.Concat(out, scan.Hints(&rootFields[0], b), scan.AllAttributes)
}
