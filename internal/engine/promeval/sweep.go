package promeval

import (
	"context"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/clewtrace/clew/storage/rollups"
)

// sweep computes a table's values from whole histograms. A fine histogram can have hundreds of buckets, so
// a long graph cannot hold one for each step. The responses arrive in time order. A sweep evaluates each
// time as soon as its window is complete, and keeps only the segments that a later window must subtract.
type sweep struct {
	segments []*rollups.Histogram // nil if empty or no longer needed; the last is for windows.before
	window   runningHistogram     // the sum of the segments from first up to end
	first    int32
	end      int32
	buckets  int // the size of segments, for the limit on samples

	// The results by time. A selection with a statistic has values, and any other has natives.
	values  []float64
	natives []*histogram.FloatHistogram
}

// sweepScratch is memory that all sweeps of a query share.
type sweepScratch struct {
	spare []runningCount
	open  runningHistogram
	distribution
}

// histogramOverhead is the fixed size of a histogram, in samples.
const histogramOverhead = 8

// add adds durations to a segment.
func (s *sweep) add(segment int, h *rollups.Histogram) {
	if s.segments[segment] == nil {
		s.segments[segment] = new(rollups.Histogram)
		s.buckets += histogramOverhead
	}
	to := s.segments[segment]
	s.buckets -= len(to.Counts)
	to.Add(h)
	s.buckets += len(to.Counts)
}

func (s *sweep) drop(segment int32) {
	if h := s.segments[segment]; h != nil {
		s.buckets -= histogramOverhead + len(h.Counts)
		s.segments[segment] = nil
	}
}

// slideTo moves the window to that of a time.
func (s *sweep) slideTo(w *windows, time int, spare *[]runningCount) {
	from, to, lastFrom := w.from[time], w.to[time], w.from[len(w.from)-1]
	if from >= s.end {
		s.window, s.end = runningHistogram{counts: s.window.counts[:0]}, from
	}
	for ; s.first < from; s.first++ {
		if h := s.segments[s.first]; h != nil && len(s.window.counts) > 0 {
			s.window.add(h, -1, spare)
		}
		s.drop(s.first)
	}
	for ; s.end < to; s.end++ {
		if h := s.segments[s.end]; h != nil {
			s.window.add(h, 1, spare)
		}
		if s.end >= lastFrom {
			s.drop(s.end)
		}
	}
}

// sweepPart evaluates the times whose windows end no later than a minute.
func (q *query) sweepPart(ctx context.Context, p *part, upTo rollups.Minute) error {
	if !p.sweeps() {
		return nil
	}
	held := 0
	for _, t := range p.tables {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := q.sweepTable(t, upTo); err != nil {
			return err
		}
		held += t.sweep.buckets + len(t.sweep.window.counts)
	}
	more := max(0, held-p.heldSamples)
	p.heldSamples += more
	return q.reserve(0, more)
}

func (q *query) sweepTable(t *table, upTo rollups.Minute) error {
	s, w, d := t.sweep, t.windows, &q.scratch.distribution
	d.naming, d.divisor = t.naming, t.divisor()
	time := len(s.values) + len(s.natives)
	for ; time < t.times.n && w.cuts[w.to[time]] <= upTo; time++ {
		// With a step below a minute, several times have the same window.
		repeats := time > 0 && w.from[time] == w.from[time-1] && w.to[time] == w.to[time-1] && w.isOpen(time) == w.isOpen(time-1)
		if !repeats {
			s.slideTo(w, time, &q.scratch.spare)
			d.set(s.windowAt(w, time, &q.scratch))
		}
		switch {
		case t.statistic != nil && repeats:
			s.values = append(s.values, s.values[time-1])
		case t.statistic != nil:
			s.values = append(s.values, t.statistic.of(d))
		case repeats:
			s.natives = append(s.natives, s.natives[time-1])
		default:
			s.natives = append(s.natives, d.native(t.schema(), t.resetHint()))
		}
		if t.statistic == nil { // the engine copies each histogram
			if err := q.reserve(0, histogramOverhead+len(s.natives[time].PositiveBuckets)); err != nil {
				return err
			}
		}
	}
	if time == t.times.n {
		s.window = runningHistogram{}
	}
	return nil
}

// windowAt returns the durations that count at a time, after slideTo.
func (s *sweep) windowAt(w *windows, time int, scratch *sweepScratch) *runningHistogram {
	before := s.segments[len(s.segments)-1]
	if !w.isOpen(time) || before == nil {
		return &s.window
	}
	open := &scratch.open
	open.counts, open.seconds = append(open.counts[:0], s.window.counts...), s.window.seconds
	open.add(before, w.share, &scratch.spare)
	return open
}

func (s *selection) schema() int32 {
	if s.refined {
		return refinedSchema
	}
	return rollups.NativeSchema
}

func (s *selection) resetHint() histogram.CounterResetHint {
	if s.function.isCall() {
		return histogram.GaugeType
	}
	return histogram.UnknownCounterReset
}
