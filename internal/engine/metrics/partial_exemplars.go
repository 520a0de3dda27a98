package metrics

import (
	"sync/atomic"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// partialExemplars holds the best exemplar of each series and point of a Partial. It cannot hold slots,
// because those depend on the query's range. The best exemplar of a slot is the best of its points.
type partialExemplars struct {
	list []partialExemplar // by series and point; several if only the span IDs can break a tie
	from []int32           // each series' offset in list, and finally the length of list
	read atomic.Int64      // the size of the spans read so far
}

// partialExemplar is an exemplar whose span may not have been read. Only a few are ever shown.
type partialExemplar struct {
	start             uint64
	value             float64
	trace             trace.ID
	point, batch, row int32
	more              atomic.Pointer[exemplarDetails] // may be nil
}

// exemplarDetails holds the optional parts of a partialExemplar.
type exemplarDetails struct {
	equal []int32 // as exemplars.Span.EqualRows
	// The rest is set once the span has been read.
	read   bool
	id     trace.SpanID
	labels []traceql.Attribute
}

const (
	partialExemplarBytes = 56
	exemplarDetailsBytes = 300
)

// store keeps the ID and the labels of a span that has been read, so that later queries need not read it.
func (x *partialExemplars) store(e *partialExemplar, read *exemplars.Span) {
	e.more.Store(&exemplarDetails{read: true, id: read.ID, labels: read.Labels})
	x.read.Add(exemplarDetailsBytes)
}

func newPartialExemplars(x *exemplarSlots, numberOf func(storage.Batch) int) *partialExemplars {
	n := 0
	for _, e := range x.bySlot {
		if e != nil {
			n += 1 + len(e.Ties)
		}
	}
	out := &partialExemplars{list: make([]partialExemplar, n)}
	n = 0
	add := func(e *exemplars.Span) {
		own := &out.list[n]
		n++
		own.start, own.value, own.trace, own.point, own.row = e.Start, e.Value, e.Trace, int32(e.Point), int32(e.Row)
		if e.Batch == nil {
			out.store(own, e)
			return
		}
		own.batch = int32(numberOf(e.Batch.Batch))
		if len(e.EqualRows) > 0 {
			own.more.Store(&exemplarDetails{equal: e.EqualRows})
		}
	}
	for i, e := range x.bySlot {
		if i%x.slots == 0 {
			out.from = append(out.from, int32(n))
		}
		if e == nil {
			continue
		}
		add(e)
		for _, tie := range e.Ties {
			add(tie)
		}
	}
	out.from = append(out.from, int32(n))
	return out
}

func (x *partialExemplars) bytes() int64 {
	return partialExemplarBytes*int64(len(x.list)) + 4*int64(len(x.from))
}

// mergePartial merges the exemplars of series from of a Partial into series to.
func (x *exemplarSlots) mergePartial(to int, o *partialExemplars, from int, c pointRange, batch func(int32) *exemplars.Batch) {
	list := o.list[o.from[from]:o.from[from+1]]
	for i := range list {
		e := &list[i]
		if int(e.point) < c.from || int(e.point) >= c.to {
			continue
		}
		point := int(e.point) - c.from + c.at
		if slot := to*x.slots + int(x.slotOf[point]); traceRank(&e.trace) <= x.minRank[slot] {
			x.put(slot, &e.trace, e.start, e.value, func() *exemplars.Span { return o.exemplar(e, point, batch) })
		}
	}
}

// exemplar converts e to an exemplar at a point of the query.
func (x *partialExemplars) exemplar(e *partialExemplar, point int, batch func(int32) *exemplars.Batch) *exemplars.Span {
	out := &exemplars.Span{Trace: e.trace, Start: e.start, Point: point, Value: e.value}
	more := e.more.Load()
	if more != nil && more.read {
		out.ID, out.Labels = more.id, more.labels
		return out
	}
	out.Batch, out.Row = batch(e.batch), int(e.row)
	out.OnRead = func(read *exemplars.Span) { x.store(e, read) }
	if more != nil {
		out.EqualRows = more.equal
	}
	return out
}
