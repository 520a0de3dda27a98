package metrics

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/storage/trace"
)

// exemplarSlots chooses the exemplars of a counter. The points of each series are divided into slots,
// which spreads the exemplars over time. Each slot takes the trace with the smallest ID among those
// counted there, and its first counted span by start time, value and ID. The choice therefore depends
// neither on the order of batches nor on the trace's other spans.
type exemplarSlots struct {
	slots   int               // per series
	slotOf  []int32           // the slot of each point
	minRank []uint64          // the traceRank of each slot's exemplar
	bySlot  []*exemplars.Span // nil for an empty slot
	count   int64             // the number of slots that are not empty

	// These fields are for the current batch.
	from  *exemplars.Batch
	added []*exemplars.Span
}

// maxEqual limits EqualRows and Ties of an exemplar. If more spans of a trace tie, the choice among them
// is arbitrary.
const maxEqual = 64

// unreadExemplarBytes is the size of an exemplar whose labels are never read.
const unreadExemplarBytes = 180

// slotBytes is the size of a slot without its exemplar.
const slotBytes = 16

// slotsPerSeries limits the slots of each series in a query with by().
const slotsPerSeries = 16

func newExemplarSlots(p *metricsPipeline, wanted int) *exemplarSlots {
	points := p.query.steps.Points
	x := &exemplarSlots{slots: min(points, wanted), slotOf: make([]int32, points)}
	if len(p.By) > 0 {
		x.slots = min(x.slots, slotsPerSeries)
	}
	if p.query.forSource {
		x.slots = points
	}
	if x.slots == 1 || points < 2*x.slots {
		for i := range x.slotOf {
			x.slotOf[i] = int32(i * x.slots / points)
		}
		return x
	}
	// Slots of several points are aligned to absolute time. A refreshed query then picks mostly the same
	// spans, which need not be read again. The first and last slot may be shorter.
	width := (points - 1 + x.slots - 2) / (x.slots - 1)
	first := int(p.query.steps.First / p.query.steps.Step % uint64(width))
	for i := range x.slotOf {
		x.slotOf[i] = int32((first + i) / width)
	}
	return x
}

// grow adds the slots for another series.
func (x *exemplarSlots) grow() {
	for range x.slots {
		x.minRank = append(x.minRank, exemplars.NoHash)
	}
	x.bySlot = append(x.bySlot, make([]*exemplars.Span, x.slots)...)
}

// startBatch prepares for the rows of a batch.
func (x *exemplarSlots) startBatch(r *scan.Scan) error {
	x.from, x.added = &exemplars.Batch{Batch: r.Batch}, x.added[:0]
	return r.FindTraces()
}

// consider replaces exemplars with rows of the chunk that are better.
func (x *exemplarSlots) consider(r *scan.Scan, c *chunk, rows []int32, starts []int64, measured bool) {
	if len(rows) == 0 {
		return
	}
	t := r.TraceOf(int(rows[0]))
	series, points := c.series[:len(rows)], c.points[:len(rows)]
	slots, slotOf, minRank := x.slots, x.slotOf, x.minRank
	for i := 0; i < len(rows); t++ {
		_, end := r.Bounds(t)
		if int(rows[i]) >= end {
			continue
		}
		id := &r.Traces.IDs[t]
		rank := traceRank(id)
		for ; i < len(rows) && int(rows[i]) < end; i++ {
			if slot := int(series[i])*slots + int(slotOf[points[i]]); rank <= minRank[slot] {
				if e := x.bySlot[slot]; e != nil && bytes.Compare(id[:], e.Trace[:]) > 0 {
					continue
				}
				value := math.NaN()
				if measured {
					value = c.values[i].float()
				}
				x.take(slot, rank, exemplars.Span{Batch: x.from, Row: int(rows[i]), Trace: r.Traces.IDs[t], Start: uint64(starts[rows[i]]), Point: int(points[i]), Value: value})
			}
		}
	}
}

// take puts a span into a slot if it is better than the current exemplar. Its trace ID must not be larger
// than the current one.
func (x *exemplarSlots) take(slot int, rank uint64, better exemplars.Span) {
	e := x.bySlot[slot]
	if e != nil && better.Trace == e.Trace {
		order := cmp.Or(cmp.Compare(better.Start, e.Start), cmp.Compare(better.Value, e.Value))
		if order == 0 && e.Batch == x.from && len(e.EqualRows) < maxEqual {
			e.EqualRows = append(e.EqualRows, int32(better.Row))
		} else if order == 0 && e.Batch != x.from && len(e.Ties) < maxEqual {
			tie := better
			e.Ties, x.added = append(e.Ties, &tie), append(x.added, &tie)
		}
		if order >= 0 {
			return
		}
	}
	if e == nil {
		e = new(exemplars.Span)
		x.bySlot[slot] = e
		x.count++
	}
	if e.Batch != x.from {
		x.added = append(x.added, e)
	}
	*e = better
	x.minRank[slot] = rank
}

// traceRank maps trace IDs to integers in the same order. It distinguishes nearly all IDs, including
// 64-bit ones.
func traceRank(id *trace.ID) uint64 {
	if high := binary.BigEndian.Uint64(id[:8]); high != 0 {
		return 1<<63 | high>>1
	}
	return binary.BigEndian.Uint64(id[8:]) >> 1
}

// merge merges the exemplars of series from in o into series to.
func (x *exemplarSlots) merge(to int, o *exemplarSlots, from int) {
	for i := range x.slots {
		a, b := to*x.slots+i, from*x.slots+i
		if other := o.bySlot[b]; other != nil && o.minRank[b] <= x.minRank[a] {
			x.put(a, &other.Trace, other.Start, other.Value, func() *exemplars.Span { return other })
		}
	}
}

// put replaces the exemplar of a slot if the described span is better. It calls another only if it needs
// the span.
func (x *exemplarSlots) put(slot int, id *trace.ID, start uint64, value float64, another func() *exemplars.Span) {
	e, order := x.bySlot[slot], -1
	if e == nil {
		x.count++
	} else {
		order = cmp.Or(bytes.Compare(id[:], e.Trace[:]), cmp.Compare(start, e.Start), cmp.Compare(value, e.Value))
	}
	switch {
	case order < 0:
		x.minRank[slot], x.bySlot[slot] = traceRank(id), another()
	case order == 0 && len(e.Ties) < maxEqual:
		other := another()
		e.Ties = append(append(e.Ties, other), other.Ties...)
		other.Ties = nil
	}
}

// of returns the exemplars of a series whose points satisfy fits.
func (x *exemplarSlots) of(series int, unit func(float64) float64, fits func(point int) bool) (out []exemplars.Candidate) {
	for i := series * x.slots; i < (series+1)*x.slots; i++ {
		if e := x.bySlot[i]; e != nil && fits(e.Point) {
			out = append(out, exemplars.Candidate{Span: e, Hash: exemplars.TraceHash(&e.Trace), Value: unit(e.Value)})
		}
	}
	return out
}
