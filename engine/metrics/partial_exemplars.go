package metrics

import (
	"sync/atomic"

	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// sourceExemplars are those of a source: the best one of each series and point, as the slots of
// exemplars move with the time of a query. The best one of a slot is the best of its points.
type sourceExemplars struct {
	list []sourceExemplar // by series and point; more than one where it takes the IDs of spans to tell which is better
	from []int32          // by series, and behind the last one
	read atomic.Int64     // bytes of what was read since
}

// sourceExemplar is an exemplar whose span may not be read yet: only few are ever shown.
type sourceExemplar struct {
	start             uint64
	value             float64
	trace             trace.ID
	point, batch, row int32
	more              atomic.Pointer[sourceSpan] // nil: nothing
}

// sourceSpan is what else is known of an exemplar.
type sourceSpan struct {
	equal []int32 // as in exemplar
	// Once the span is read.
	read   bool
	id     trace.SpanID
	labels []traceql.Attribute
}

const (
	sourceExemplarBytes = 56
	sourceSpanBytes     = 300
)

// store keeps the ID and the labels of a span that has been read, so that later queries need not read it.
func (x *sourceExemplars) store(e *sourceExemplar, read *exemplars.Span) {
	e.more.Store(&sourceSpan{read: true, id: read.ID, labels: read.Labels})
	x.read.Add(sourceSpanBytes)
}

func newSourceExemplars(x *exemplarSlots, numberOf func(storage.Batch) int) *sourceExemplars {
	n := 0
	for _, e := range x.bySlot {
		if e != nil {
			n += 1 + len(e.Ties)
		}
	}
	out := &sourceExemplars{list: make([]sourceExemplar, n)}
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
			own.more.Store(&sourceSpan{equal: e.EqualRows})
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

func (x *sourceExemplars) bytes() int64 {
	return sourceExemplarBytes*int64(len(x.list)) + 4*int64(len(x.from))
}

// mergeSource takes what is better in series from of a source.
func (x *exemplarSlots) mergeSource(to int, o *sourceExemplars, from int, c cells, batch func(int32) *exemplars.Batch) {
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

// exemplar returns one at a point of a query.
func (x *sourceExemplars) exemplar(e *sourceExemplar, point int, batch func(int32) *exemplars.Batch) *exemplars.Span {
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
