package engine

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// compareCounter is compare(): it counts, for every field, how many spans have which
// value, apart for those that the selection holds for (side 1) and all others (side 0).
//
// Where a batch divides its rows into groups that have the same attributes, it counts groups,
// and reads the columns of attributes of which that does not tell enough.
type compareCounter struct {
	*metricsPipeline
	points int
	fields map[traceql.Field]*comparedField

	drops int32 // of values, when fields have last let their counts go

	wantExemplars bool // some are wanted
	rootsAlone    bool // all else is counted elsewhere, see observeWithRoots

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
	exemplars [2]*exemplar
	minHash   [2]uint64
}

// compareFields are compared beside attributes and roots.
var compareFields = []traceql.Intrinsic{traceql.SpanName, traceql.SpanKind, traceql.SpanStatus, traceql.SpanStatusMessage}

func newCompareCounter(p *metricsPipeline) *compareCounter {
	return &compareCounter{metricsPipeline: p, points: p.query.steps.Points, wantExemplars: p.query.maxExemplars > 0,
		fields: map[traceql.Field]*comparedField{}, tables: map[traceql.Scope]*tableFields{}, events: map[string]*comparedField{}}
}

func (c *compareCounter) count(r *run, rows storage.Bitmap) error {
	b, err := c.prepare(r, rows)
	if err != nil {
		return err
	}
	if err := c.countRoots(r, b); err != nil || c.rootsAlone {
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
			delete(r.columns, columnsOf(&f).columns[0])
		}
	}
	return readInMemory(r, b.found)
}

// comparedBatch is what all fields of a batch are counted with.
type comparedBatch struct {
	rows   storage.Bitmap
	cells  []int32        // where a row is counted: by side and point
	others storage.Bitmap // rows whose cell is not the first one
	starts []int64        // nil: neither points nor exemplars need them
	hashes []uint64       // of the trace of a row; nil: no exemplars are wanted
	from   *exemplarBatch
	found  []*exemplar
}

func (c *compareCounter) prepare(r *run, rows storage.Bitmap) (*comparedBatch, error) {
	chosen, err := c.chosen.rows(r, nil)
	if err != nil {
		return nil, err
	}
	c.cells = int32s(c.cells, r.rows)
	b := &comparedBatch{rows: rows, cells: c.cells, others: r.bitmap(), from: &exemplarBatch{r.batch}}
	point := c.pointOf(r.batch)
	if point < 0 || c.wantExemplars {
		start, err := r.column(storage.Field{Of: storage.OfStart})
		if err != nil {
			return nil, err
		}
		b.starts = start.Ints()
	}
	if err := r.check.Step(passes(r.rows)); err != nil {
		return nil, err
	}
	for row := range rows.Each {
		p := point
		if p < 0 {
			p, _ = c.query.steps.Of(uint64(b.starts[row]))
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
	if cap(c.hashes) < r.rows {
		c.hashes = make([]uint64, r.rows)
	}
	b.hashes = c.hashes[:r.rows]
	return b, r.eachTrace(rows, func(t, from, to int) error {
		hash := traceHash(&r.traces.IDs[t])
		for row := from; row < to; row++ {
			b.hashes[row] = hash
		}
		return nil
	})
}

// pointOf returns the point of all spans of a batch that may be selected, -1 if there are several.
func (c *compareCounter) pointOf(b storage.Batch) int {
	if c.points == 1 {
		return 0
	}
	return singlePoint(c.query.steps, b.Times())
}

// comparableFields are compareFields and the attributes that some spans of the batch have, and maybe more.
func (c *compareCounter) comparableFields(r *run, rows storage.Bitmap) (out []traceql.Field, err error) {
	for _, i := range compareFields {
		out = append(out, traceql.Field{Intrinsic: i})
	}
	for of, scope := range map[storage.FieldOf]traceql.Scope{
		storage.OfSpan: traceql.ScopeSpan, storage.OfResource: traceql.ScopeResource,
		storage.OfScope: traceql.ScopeInstrumentation, storage.OfEvent: traceql.ScopeEvent,
	} {
		var keys []string
		err := r.whileReading(func() (err error) {
			if _, masked := r.batch.(storage.Masked); masked { // the rows that are left have few
				keys, err = r.batch.KeysOf(r.ctx, of, rows)
			} else { // which reads nothing
				keys, err = r.batch.Keys(r.ctx, of)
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
func (c *compareCounter) show(r *run, b *comparedBatch, of *comparedField, row int) {
	side := int(b.cells[row]) / c.points
	if hash, last := b.hashes[row], of.exemplars[side]; hash > of.minHash[side] || hash == of.minHash[side] && (last == nil || last.from != b.from || last.row <= row) {
		return
	}
	e := &exemplar{from: b.from, row: row, trace: r.traces.IDs[r.traceOf(row)], start: uint64(b.starts[row]), point: int(b.cells[row]) % c.points, value: math.NaN(), compared: &of.field}
	of.minHash[side], of.exemplars[side], b.found = b.hashes[row], e, append(b.found, e)
}

// readField reads what the span has in the field that it is shown for.
func (e *exemplar) readField(ctx context.Context) {
	r, err := newRun(ctx, e.from.Batch)
	if err != nil {
		return
	}
	defer r.done()
	if read, err := r.reader(*e.compared); err == nil {
		e.field = &traceql.Attribute{Name: e.compared.String(), Value: owned(expressible(read(e.row)))}
	}
}

// countField counts the values of a field by its column.
func (c *compareCounter) countField(r *run, f traceql.Field, b *comparedBatch) error {
	if from := columnsOf(&f); from != nil && len(from.columns) == 1 {
		column, err := r.column(from.columns[0])
		if err != nil || column.Values() == 0 { // most fields of a block are in few batches
			return err
		}
	}
	c.numbers = int32s(c.numbers, r.rows)
	n, err := r.numbers(&f, b.rows, c.numbers)
	if err != nil || n == 0 {
		return err
	}
	read, err := r.reader(f)
	if err != nil {
		return err
	}
	to := c.fields[f]
	// Where numbers are counted: at places [from, to) of a list. to == 0: not looked up.
	var list []int32
	places := make([][2]int32, n)
	if err := r.check.Step(passes(r.rows)); err != nil {
		return err
	}
	for row := range b.rows.Each {
		number := c.numbers[row]
		if number < 0 {
			continue
		}
		at := &places[number]
		if at[1] == 0 {
			if err := r.check.Step(1); err != nil {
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
	return v.Type != traceql.Nil && v.Type != opaque
}

// placesOf appends where a value is counted: a list at each of its distinct elements.
func (c *compareCounter) placesOf(to *comparedField, v *traceql.Value, out []int32) []int32 {
	switch v.Type {
	case traceql.Nil, opaque:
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
