package fortnight

import (
	"time"
)

// Trace is a generated trace, for checks that go through all spans.
type Trace struct {
	ID string
	// Weight is the number of traces that it stands for.
	Weight int64
	// User is the user.id of its root span.
	User int
	// Spans are in depth-first order. Those that have not arrived by the end of the data are not Stored.
	Spans []Span
}

// Span is a span of a Trace. Times are Unix nanoseconds.
type Span struct {
	ID      uint64
	Service int
	// Parent is the index of the parent, or -1. The descendants are the following spans up to the index After.
	Parent, After          int
	Start, End             int64
	Server, Failed, Stored bool
}

// In reports whether the span is stored and starts in [from, to).
func (s *Span) In(from, to time.Time) bool {
	return s.Stored && s.Start >= from.UnixNano() && s.Start < to.UnixNano()
}

// Extent returns the time from the first start to the last end of the stored spans.
func (t *Trace) Extent() time.Duration {
	var first, last int64
	for i := range t.Spans {
		if s := &t.Spans[i]; s.Stored {
			if last = max(last, s.End); first == 0 || s.Start < first {
				first = s.Start
			}
		}
	}
	return time.Duration(last - first)
}

// SpansIn returns about how many spans start in a time range of some length.
func (d *Data) SpansIn(length time.Duration) float64 {
	return float64(d.g.Spans) * min(length.Seconds()/Length.Seconds(), 1)
}

// EachTrace generates the traces again that have a stored span that starts in [from, to). With onlyPaused it
// generates only those that pause, which are a thousandth. The Trace is valid during the call.
func (d *Data) EachTrace(from, to time.Time, onlyPaused bool, visit func(*Trace)) {
	var made trace
	var out Trace
	periodOf := func(t time.Time) int { return max(0, int(t.Sub(d.From)/d.g.Period)) }
	recently := from.Add(-time.Minute) // only a trace that pauses lasts longer
	for period := periodOf(recently.Add(-maxPause)); period <= periodOf(to) && d.g.startOf(period).Before(d.To); period++ {
		every := 1
		if onlyPaused || period < periodOf(recently) {
			every = pausedEvery
		}
		for number := 0; number < d.g.traces; number += every {
			if start, _ := d.g.begin(period, number); start >= to.UnixNano() || !paused(number) && start < recently.UnixNano() {
				continue
			}
			d.g.makeTrace(&made, period, number)
			out.Spans = out.Spans[:0]
			wanted := false
			for i, s := range made.spans {
				st := &made.tree.steps[i]
				out.Spans = append(out.Spans, Span{s.id, st.service, st.parent, st.end, s.start, s.end, st.op == opServe, s.failed, s.arrives < d.To.UnixNano()})
				wanted = wanted || out.Spans[i].In(from, to)
			}
			if wanted {
				out.ID, out.Weight, out.User = made.hexID(), made.weight, made.user
				visit(&out)
			}
		}
	}
}
