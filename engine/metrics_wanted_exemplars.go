package engine

import (
	"bytes"
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Nearly every block has a point with few spans, such as late ones, and to find an exemplar for each point takes all
// of its traces. An answer hardly ever shows those: a slot has several points, and other blocks have spans there too.
// So a source is searched up to some trace ID, and further only if an exemplar behind that could be shown.

// searchedPart is how far a source was searched for exemplars.
type searchedPart struct {
	batches int      // 0: wholly
	upTo    trace.ID // the last trace of these
}

// PauseExemplars notes that FindExemplars has had only so many batches of a source, with the traces up to an ID.
func (m *Metrics) PauseExemplars(batches int, upTo trace.ID) {
	m.searched = searchedPart{batches, upTo}
}

// EndExemplars notes that FindExemplars has had all batches that it needs.
func (m *Metrics) EndExemplars() { m.searched = searchedPart{} }

// PausedAt returns the batch with which FindExemplars may go on, 0 if there is nothing more to find.
func (c *SourceCounts) PausedAt() int { return c.searched.batches }

// Resume returns a Metrics like that of OfSource which has counted c. batch is as for AddSourceCounts.
func (m *Metrics) Resume(ctx context.Context, c *SourceCounts, maxBytes int64, batch func(n int) storage.Batch) (*Metrics, error) {
	out := m.ofPoints(c.steps, maxBytes)
	out.query.inOnePoint, out.searched = c.inOnePoint, c.searched
	return out, out.AddSourceCounts(ctx, c, batch)
}

// WantedExemplars tells which sources may have better exemplars than a Metrics that has counted all of them. It is safe
// for concurrent use, but for Add.
type WantedExemplars struct {
	total *Metrics
	shown []storage.Bitmap // by pipeline: the slots that an answer may show; nil: all
}

// WantedExemplars is called when nothing more is counted.
func (m *Metrics) WantedExemplars(ctx context.Context) (_ *WantedExemplars, err error) {
	w := &WantedExemplars{m, make([]storage.Bitmap, len(m.counts))}
	for i, c := range m.counts {
		if w.shown[i], err = c.(*seriesCounter).shownSlots(ctx); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// shownSlots returns those in whose bucket a quantile lies at some point. It returns nil for other functions, and
// near the limit of memory: which groups are dropped there depends on how many exemplars they have.
func (t *seriesCounter) shownSlots(ctx context.Context) (storage.Bitmap, error) {
	x := t.exemplars
	if t.Func != traceql.QuantileOverTime || t.droppedFrom != nil || t.bytes+int64(len(x.bySlot))*exemplarBytes > t.query.maxBytes {
		return nil, nil
	}
	check, shown := storage.NewCancelCheck(ctx), storage.NewBitmap(len(x.bySlot))
	for g := range t.groups {
		buckets := t.bucketsOf(g)
		for _, q := range t.Quantiles {
			for p, slot := range x.slotOf {
				if _, series := t.quantile(q, buckets, p); series >= 0 {
					shown.Set(series*x.slots + int(slot))
				}
			}
			if err := check.Step(t.points); err != nil {
				return nil, err
			}
		}
	}
	return shown, nil
}

// In reports whether some may lie in the rest of a source that was added to the total.
func (w *WantedExemplars) In(c *SourceCounts) bool {
	for i, o := range c.counters {
		if c.PausedAt() > 0 && w.behind(i, o.seriesCounter, c.cells(w.total.query.steps), &c.searched.upTo) {
			return true
		}
	}
	return false
}

// StillIn is In of what Resume has returned, since PauseExemplars.
func (w *WantedExemplars) StillIn(source *Metrics) bool {
	at := sourceCells(source.query.steps, source.query.inOnePoint, w.total.query.steps)
	for i, o := range source.counts {
		if w.behind(i, o.(*seriesCounter), at, &source.searched.upTo) {
			return true
		}
	}
	return false
}

// behind reports whether a source has spans in a slot of a pipeline that may be shown, and neither it nor the total
// has an exemplar there up to a trace ID.
func (w *WantedExemplars) behind(pipeline int, o *seriesCounter, c cells, upTo *trace.ID) bool {
	t, shown := w.total.counts[pipeline].(*seriesCounter), w.shown[pipeline]
	x := t.exemplars
	for from, to := range t.sameSeries(o) {
		for p := c.from; p < c.to; {
			slot, first := x.slotOf[p-c.from+c.at], p
			for p < c.to && x.slotOf[p-c.from+c.at] == slot {
				p++
			}
			at := to*x.slots + int(slot)
			if e := x.bySlot[at]; e != nil && bytes.Compare(e.trace[:], upTo[:]) <= 0 || shown != nil && !shown.Has(at) {
				continue
			}
			if !o.isEmpty(from, cells{from: first, to: p}) && !o.hasExemplar(from, first, p) {
				return true
			}
		}
	}
	return false
}

// hasExemplar reports whether the counter of a source has one at the points [from, to) of a series.
func (t *seriesCounter) hasExemplar(series, from, to int) bool {
	return t.exemplars != nil && slices.ContainsFunc(t.exemplars.bySlot[series*t.points:][from:to], func(e *exemplar) bool { return e != nil })
}

// Add gives the total the exemplars that were found in a source since before. batch is as for AddSourceCounts.
func (w *WantedExemplars) Add(before, now *SourceCounts, batch func(n int) storage.Batch) {
	at, open := now.cells(w.total.query.steps), exemplarBatches(batch)
	for i, o := range now.counters {
		t := w.total.counts[i].(*seriesCounter)
		for from, to := range t.sameSeries(o.seriesCounter) {
			t.exemplars.mergeSource(to, o.exemplars, from, at, &before.searched.upTo, open)
		}
	}
}
