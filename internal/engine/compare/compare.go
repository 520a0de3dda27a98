// Package compare implements TraceQL's compare(). For every attribute it counts how many spans have each
// value, separately for the selection and for the baseline. Package metrics drives it.
package compare

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Query is the state that all counters of one compare() share.
type Query struct {
	steps         traceql.Steps
	topN          int
	wantExemplars bool
	weighted      bool            // spans count by their weights; see weighted.go
	rounds        bool            // only numbers count, rounded; see rounded.go
	selection     *engine.Program // selects the spans of side 1
	values        *comparedValues
	roots         *SplitRoots // nil until SplitRoots is called
}

// New compiles a compare(). One counter takes at most about maxBytes.
func New(c *traceql.Compare, hints []traceql.Hint, steps traceql.Steps, wantExemplars, weighted bool, maxBytes int64) (*Query, error) {
	var within storage.TimeRange // the selection excludes its start and includes its end
	if c.End != 0 {
		within = storage.TimeRange{Start: c.Start + 1, End: c.End + 1}
	}
	chosen, err := engine.New(&traceql.Pipeline{Stages: []traceql.Stage{c.Selection}}, within)
	rounds := roundsNumbers(hints) // there are no totals then, which would carry the exemplars
	return &Query{steps: steps, topN: c.TopN, wantExemplars: wantExemplars && !rounds, weighted: weighted, rounds: rounds, selection: chosen, values: newComparedValues(maxBytes)}, err
}

// Counter counts, for every field, how many spans have each value. It counts the selection (side 1)
// separately from the baseline (side 0).
//
// If a batch groups its rows by their attributes (storage.Counted), the Counter counts whole groups, and
// reads a column only where the groups do not determine the values.
type Counter struct {
	*Query
	points int // the cells of one side: the number of points, times words
	fields map[traceql.Field]*comparedField

	overflows int32 // values.overflows at the time when the counts of overflowed fields were last freed

	RootsOnly bool // count only the root fields, because another process counts the rest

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
	touched                uint32 // the meaningless result of valueTable.find
}

// comparedField holds one Counter's counts for a field. Counts are ordered by side, then by point.
type comparedField struct {
	*fieldValues
	overflowSeen bool     // this Counter has seen that the field overflowed; see keepsValues
	counts       []uint64 // by value index; may end after the last value that this Counter saw
	totals       []uint64
	valueBytes   int // estimated size of the values that this Counter was the first to see
	// exemplars has, for each side, a span with the field from the trace with the smallest hash. minHash
	// is that hash.
	exemplars [2]*exemplars.Span
	minHash   [2]uint64
}

// compareFields are the intrinsics that are compared in addition to attributes and root fields.
var compareFields = []traceql.Intrinsic{traceql.SpanName, traceql.SpanKind, traceql.SpanStatus, traceql.SpanStatusMessage}

// NewCounter returns an empty counter.
func (q *Query) NewCounter() *Counter {
	return &Counter{Query: q, points: q.steps.Points * q.words(),
		fields: map[traceql.Field]*comparedField{}, tables: map[traceql.Scope]*tableFields{}, events: map[string]*comparedField{}}
}

// Count adds the spans in rows.
func (c *Counter) Count(r *scan.Scan, rows storage.Bitmap) error {
	b, err := c.prepare(r, rows)
	if err != nil {
		return err
	}
	if !c.rounds {
		err = c.countRoots(r, b)
	}
	if err != nil || c.RootsOnly {
		return err
	}
	if !c.weighted { // the rows of a group can have different weights
		if b, err = c.countByGroups(r, b); b == nil || err != nil {
			return err // exemplars in blocks are read later, once it is known which are needed
		}
	}
	fields, err := c.comparableFields(r, b.rows)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(fields, fieldsAtOnce) {
		if err := c.countFields(r, some, b); err != nil {
			return err
		}
	}
	return exemplars.ReadIfInMemory(r, b.found)
}

// fieldsAtOnce is how many columns one request to an ingester or to the store may fetch.
const fieldsAtOnce = 64

// countFields counts some fields by column, and lets the batch fetch them together.
func (c *Counter) countFields(r *scan.Scan, fields []traceql.Field, b *comparedBatch) error {
	var reads []storage.Field
	for _, f := range fields {
		reads = append(reads, scan.Reads(&f)...)
	}
	outer := r.Ctx
	r.Ctx = storage.WithFields(outer, reads)
	defer func() { r.Ctx = outer }()
	for _, f := range fields {
		if err := c.countField(r, f, b); err != nil {
			return err
		}
		if f.Intrinsic == traceql.NotIntrinsic { // a batch may have thousands of attributes
			r.Forget(scan.Reads(&f)[0])
		}
	}
	return nil
}

// comparedBatch holds the per-row data that is shared by all fields of a batch.
type comparedBatch struct {
	rows    storage.Bitmap
	cells   []int32        // the cell of each row, which is its side and point
	others  storage.Bitmap // the rows whose cell is not 0
	starts  []int64        // nil if neither points nor exemplars need them
	hashes  []uint64       // the trace hash of each row; nil without exemplars
	weights *scan.Weights  // nil unless the query is weighted
	from    *exemplars.Batch
	found   []*exemplars.Span
}

func (c *Counter) prepare(r *scan.Scan, rows storage.Bitmap) (*comparedBatch, error) {
	chosen, err := c.selection.Rows(r, nil)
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
			p += c.steps.Points
		}
		if b.cells[row] = int32(p); p != 0 {
			b.others.Set(row)
		}
	}
	if c.weighted {
		if b.weights, err = r.Weights(); err != nil {
			return nil, err
		}
		for row := range rows.Each {
			b.cells[row] *= int32(c.words())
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

// comparableFields returns compareFields and all attributes that the rows have. It may return additional
// attributes.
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
			if _, masked := r.Batch.(storage.Masked); masked || c.weighted { // these rows may have far fewer keys than their block
				keys, err = r.Batch.KeysOf(r.Ctx, of, rows)
			} else { // Keys reads no columns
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

// offerExemplar makes a row the exemplar of a field if its trace has a smaller hash than the current
// exemplar's, or if it comes earlier in the same trace.
func (c *Counter) offerExemplar(r *scan.Scan, b *comparedBatch, of *comparedField, row int) {
	side := int(b.cells[row]) / c.points
	if hash, last := b.hashes[row], of.exemplars[side]; hash > of.minHash[side] || hash == of.minHash[side] && (last == nil || last.Batch != b.from || last.Row <= row) {
		return
	}
	e := &exemplars.Span{Batch: b.from, Row: row, Trace: r.Traces.IDs[r.TraceOf(row)], Start: uint64(b.starts[row]), Point: int(b.cells[row]) % c.points / c.words(), Value: math.NaN(), Field: &of.field}
	of.minHash[side], of.exemplars[side], b.found = b.hashes[row], e, append(b.found, e)
}

// countField counts the values of a field by reading its column.
func (c *Counter) countField(r *scan.Scan, f traceql.Field, b *comparedBatch) error {
	if from := scan.ColumnsOf(&f); from != nil && len(from.Fields) == 1 {
		column, err := r.Column(from.Fields[0])
		if err != nil || column.Values() == 0 { // most fields of a block occur in only a few batches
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
	// For each value number n, the indexes to increment are list[places[n][0]:places[n][1]]. An end of 0
	// means that the number has not been looked up yet.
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
				list = append(list, -1) // a placeholder, so that no range ends at 0
			}
			at[0] = int32(len(list))
			if v := read(row); c.countable(v) {
				if to == nil {
					if to, err = c.fieldNamed(f); err != nil {
						return err
					}
				}
				list = c.indexesOf(to, v, list)
			}
			at[1] = int32(len(list))
		}
		if at[0] == at[1] {
			continue
		}
		b.countRow(to.totals, row)
		if b.hashes != nil {
			c.offerExemplar(r, b, to, row)
		}
		if !to.overflowSeen {
			for _, p := range list[at[0]:at[1]] {
				b.countRow(to.counts[int(p)*2*c.points:], row)
			}
		}
	}
	return nil
}

// hasElement reports whether a value is countable, or is a list with a countable element.
func hasElement(v *traceql.Value) bool {
	if v.Type == traceql.Array {
		return slices.ContainsFunc(v.A, func(e traceql.Value) bool { return hasElement(&e) })
	}
	return v.Type != traceql.Nil && v.Type != datum.Opaque
}

// indexesOf appends the indexes under which a value is counted. A list is counted once under each distinct
// element.
func (c *Counter) indexesOf(to *comparedField, v *traceql.Value, out []int32) []int32 {
	switch v.Type {
	case traceql.Nil, datum.Opaque:
		return out
	case traceql.Array:
		n := len(out)
		for i := range v.A {
			out = c.indexesOf(to, &v.A[i], out)
		}
		slices.Sort(out[n:])
		return out[:n+len(slices.Compact(out[n:]))]
	}
	return append(out, c.index(to, plain(v)))
}

// Reads returns the fields that compare() reads from a batch.
func (q *Query) Reads(b storage.Batch) []storage.Field {
	out := q.selection.ReadsIn(b)
	for _, i := range compareFields {
		out = append(out, scan.Reads(&traceql.Field{Intrinsic: i})...)
	}
	return slices.Concat(out, scan.Hints(&rootFields[0], b), scan.AllAttributes)
}
