package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// exemplars are spans to show beside series. The points of a series are divided into
// slots, and each has a span of the trace with the smallest ID of those that count
// there: the first one, by start, value and ID. So they are spread over time, and neither the
// order of batches nor what else the trace has changes them.
type exemplars struct {
	slots   int         // of a series
	slotOf  []int32     // by point
	minRank []uint64    // see traceRank
	bySlot  []*exemplar // nil where there is none
	count   int64       // how many are not nil

	// Of the batch that is counted.
	from  *exemplarBatch
	added []*exemplar
}

// noHash is not below the hash, or the rank, of any trace.
const noHash = math.MaxUint64

// withLabels adds to the labels of a span what those of its series say of it: the values of
// by(), but neither a function nor a bucket.
func withLabels(span, series []traceql.Attribute) []traceql.Attribute {
	out := slices.Clip(span)
	for _, l := range series {
		switch l.Name {
		case traceql.LabelName, traceql.LabelQuantile, traceql.LabelBucket, traceql.LabelMeta, traceql.LabelError:
			continue
		}
		if l.Value.Type != traceql.Nil && !slices.ContainsFunc(span, func(a traceql.Attribute) bool { return a.Name == l.Name }) {
			out = append(out, l)
		}
	}
	return out
}

// exemplar is a span. If it lies in a file, it is read when it is known to be wanted.
type exemplar struct {
	from  *exemplarBatch // nil once span and labels are known
	row   int
	equal []int32     // rows that differ in their IDs at most, some of them
	ties  []*exemplar // the same in other batches
	trace trace.ID
	start uint64
	point int
	value float64 // nanoseconds for durations; NaN: that of the point

	span   trace.SpanID
	labels []traceql.Attribute
	// Of compare(): the field that the span is shown for, and what it has there once that is read.
	compared *traceql.Field
	field    *traceql.Attribute
	// remembered, if not nil, wants to know what is read.
	remembered *rememberedExemplar
}

// maxEqual bounds exemplar.equal. A trace with more spans that start at once may be shown by
// another of them.
const maxEqual = 64

// exemplarBytes is what an exemplar takes, with the texts of its labels.
const exemplarBytes = 350

// unreadExemplarBytes is what one takes whose labels are never read.
const unreadExemplarBytes = 180

type exemplarBatch struct{ storage.Batch }

// slotsPerSeries is how many slots a series has where by() makes several.
const slotsPerSeries = 16

func newExemplars(p *metricsPipeline, wanted int) *exemplars {
	points := p.query.steps.Points
	x := &exemplars{slots: min(points, wanted), slotOf: make([]int32, points)}
	if len(p.By) > 0 {
		x.slots = min(x.slots, slotsPerSeries)
	}
	if p.query.ofSource {
		x.slots = points
	}
	if x.slots == 1 || points < 2*x.slots {
		for i := range x.slotOf {
			x.slotOf[i] = int32(i * x.slots / points)
		}
		return x
	}
	// Slots of several points begin at the same ones whatever the time of the query, so that one that
	// is asked again later shows mostly the same spans, which need not be read again. The first and
	// the last may be short.
	width := (points - 1 + x.slots - 2) / (x.slots - 1)
	first := int(p.query.steps.First / p.query.steps.Step % uint64(width))
	for i := range x.slotOf {
		x.slotOf[i] = int32((first + i) / width)
	}
	return x
}

// grow makes room for another series.
func (x *exemplars) grow() {
	for range x.slots {
		x.minRank = append(x.minRank, noHash)
	}
	x.bySlot = append(x.bySlot, make([]*exemplar, x.slots)...)
}

// startBatch makes ready for the rows of a batch.
func (x *exemplars) startBatch(r *run) error {
	x.from, x.added = &exemplarBatch{r.batch}, x.added[:0]
	return r.findTraces()
}

// consider takes rows of a chunk as exemplars that are better than those found.
func (x *exemplars) consider(r *run, c *chunk, rows []int32, starts []int64, measured bool) {
	if len(rows) == 0 {
		return
	}
	t := r.traceOf(int(rows[0]))
	series, points := c.series[:len(rows)], c.points[:len(rows)]
	slots, slotOf, minRank := x.slots, x.slotOf, x.minRank
	for i := 0; i < len(rows); t++ {
		_, end := r.bounds(t)
		if int(rows[i]) >= end {
			continue
		}
		id := &r.traces.IDs[t]
		rank := traceRank(id)
		for ; i < len(rows) && int(rows[i]) < end; i++ {
			if slot := int(series[i])*slots + int(slotOf[points[i]]); rank <= minRank[slot] {
				if e := x.bySlot[slot]; e != nil && bytes.Compare(id[:], e.trace[:]) > 0 {
					continue
				}
				value := math.NaN()
				if measured {
					value = c.values[i].float()
				}
				x.take(slot, rank, exemplar{from: x.from, row: int(rows[i]), trace: r.traces.IDs[t], start: uint64(starts[rows[i]]), point: int(points[i]), value: value})
			}
		}
	}
}

// take puts a span into its slot if it is better than the one there. The ID of its trace is not larger.
func (x *exemplars) take(slot int, rank uint64, better exemplar) {
	e := x.bySlot[slot]
	if e != nil && better.trace == e.trace {
		order := cmp.Or(cmp.Compare(better.start, e.start), cmp.Compare(better.value, e.value))
		if order == 0 && e.from == x.from && len(e.equal) < maxEqual {
			e.equal = append(e.equal, int32(better.row))
		} else if order == 0 && e.from != x.from && len(e.ties) < maxEqual {
			tie := better
			e.ties, x.added = append(e.ties, &tie), append(x.added, &tie)
		}
		if order >= 0 {
			return
		}
	}
	if e == nil {
		e = new(exemplar)
		x.bySlot[slot] = e
		x.count++
	}
	if e.from != x.from {
		x.added = append(x.added, e)
	}
	*e = better
	x.minRank[slot] = rank
}

// traceRank does not fall as IDs rise, and tells nearly all apart, also those of 64 bits.
func traceRank(id *trace.ID) uint64 {
	if high := binary.BigEndian.Uint64(id[:8]); high != 0 {
		return 1<<63 | high>>1
	}
	return binary.BigEndian.Uint64(id[8:]) >> 1
}

func traceHash(id *trace.ID) uint64 {
	h := binary.LittleEndian.Uint64(id[:8]) ^ bits.RotateLeft64(binary.LittleEndian.Uint64(id[8:]), 29)
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	h = (h ^ h>>29) * 0xbf58476d1ce4e5b9
	return h ^ h>>32
}

// readInMemory reads those found in a batch that is in memory, so that they do not keep it
// there.
func (x *exemplars) readInMemory(r *run) error { return readInMemory(r, x.added) }

func readInMemory(r *run, found []*exemplar) error {
	// A block has no bytes to read where its IDs are in the cache, but names and services may not be.
	if _, inFile := r.batch.(storage.Paged); inFile || r.batch.Bytes(storage.Field{Of: storage.OfSpanID}) > 0 {
		return nil
	}
	return r.whileReading(func() error { return readExemplars(r.ctx, found) })
}

// byOrigin puts exemplars of the same batch next to each other.
func byOrigin(list []*exemplar) []*exemplar {
	places := map[*exemplarBatch]int{}
	var of [][]*exemplar
	for _, e := range list {
		n, ok := places[e.from]
		if !ok {
			n = len(of)
			places[e.from], of = n, append(of, nil)
		}
		of[n] = append(of[n], e)
	}
	return slices.Concat(of...)
}

// readExemplars reads the spans. Those of the same batch should come one after the
// other. Those that cannot be read stay as they are: there are others, and what was
// counted is right.
func readExemplars(ctx context.Context, list []*exemplar) error {
	if err := readSpans(ctx, list); err != nil {
		return err
	}
	var ties []*exemplar
	for _, e := range list {
		ties = append(ties, e.ties...)
	}
	if err := readSpans(ctx, byOrigin(ties)); err != nil {
		return err
	}
	for _, e := range list {
		for _, o := range e.ties {
			if o.from == nil && (e.from != nil || compareSpans(o, e) < 0) {
				e.from, e.span, e.labels, e.point = nil, o.span, o.labels, o.point
			}
		}
		e.ties = nil
	}
	return nil
}

// compareSpans orders exemplars that were read by ID, service and name.
func compareSpans(a, b *exemplar) int {
	return cmp.Or(bytes.Compare(a.span[:], b.span[:]), strings.Compare(a.labels[0].Value.S, b.labels[0].Value.S), strings.Compare(a.labels[1].Value.S, b.labels[1].Value.S))
}

func readSpans(ctx context.Context, list []*exemplar) error {
	var from *exemplarBatch
	var fields [3]fieldTexts // exemplarReads
	check := storage.NewCancelCheck(ctx)
	ahead := exemplarsAhead{list: list}
	for _, e := range list {
		if err := check.Step(1); err != nil {
			return err
		}
		if e.from == nil {
			continue
		}
		if e.from != from {
			ahead.next(ctx)
			from = e.from
			for i, f := range exemplarReads {
				fields[i] = fieldTexts{batch: from.Batch, field: f}
			}
		}
		shown := e.row
		for _, row := range e.equal {
			for i := range fields {
				if order := strings.Compare(fields[i].at(ctx, int(row)), fields[i].at(ctx, shown)); order != 0 {
					if order < 0 {
						shown = int(row)
					}
					break
				}
			}
		}
		id, service, name := fields[0].at(ctx, shown), fields[1].at(ctx, shown), fields[2].at(ctx, shown)
		if cmp.Or(fields[0].err, fields[1].err, fields[2].err) != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			continue
		}
		e.row = shown
		copy(e.span[:], id)
		e.labels = []traceql.Attribute{
			{Name: "resource.service.name", Value: owned(traceql.Value{Type: traceql.String, S: service})},
			{Name: "name", Value: owned(traceql.Value{Type: traceql.String, S: name})},
		}
		if e.remembered != nil {
			e.remembered.note(e)
		}
		if e.compared != nil {
			e.readField(ctx)
		}
		if e.field != nil && !slices.ContainsFunc(e.labels, func(a traceql.Attribute) bool { return a.Name == e.field.Name }) {
			e.labels = append(e.labels, *e.field)
		}
		e.from, e.equal = nil, nil
	}
	return nil
}

// merge takes what is better in series from of o.
func (x *exemplars) merge(to int, o *exemplars, from int) {
	for i := range x.slots {
		a, b := to*x.slots+i, from*x.slots+i
		if other := o.bySlot[b]; other != nil && o.minRank[b] <= x.minRank[a] {
			x.put(a, &other.trace, other.start, other.value, func() *exemplar { return other })
		}
	}
}

// put takes another exemplar for a slot if it is better than the one there.
func (x *exemplars) put(slot int, id *trace.ID, start uint64, value float64, another func() *exemplar) {
	e, order := x.bySlot[slot], -1
	if e == nil {
		x.count++
	} else {
		order = cmp.Or(bytes.Compare(id[:], e.trace[:]), cmp.Compare(start, e.start), cmp.Compare(value, e.value))
	}
	switch {
	case order < 0:
		x.minRank[slot], x.bySlot[slot] = traceRank(id), another()
	case order == 0 && len(e.ties) < maxEqual:
		other := another()
		e.ties = append(append(e.ties, other), other.ties...)
		other.ties = nil
	}
}

// shownExemplar is an exemplar beside a series.
type shownExemplar struct {
	*exemplar
	hash  uint64
	value float64 // NaN: that of the point
}

// of returns the exemplars of a series for which fits is true of the point.
func (x *exemplars) of(series int, unit func(float64) float64, fits func(point int) bool) (out []shownExemplar) {
	for i := series * x.slots; i < (series+1)*x.slots; i++ {
		if e := x.bySlot[i]; e != nil && fits(e.point) {
			out = append(out, shownExemplar{e, traceHash(&e.trace), unit(e.value)})
		}
	}
	return out
}
