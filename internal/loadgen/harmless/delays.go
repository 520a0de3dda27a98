package harmless

import (
	"errors"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// A few requests of a function always start cold, and more do while the platform replaces its instances.
const (
	usualColdShare = 0.005
	burstColdShare = 0.08
	burstLength    = 3 * time.Minute
	coldStartTime  = 900 * time.Millisecond
)

var errNoRequests = errors.New("the traffic has no server spans of an application")

// addColdStarts marks spans as the instrumentation of AWS Lambda does: each invocation has faas.coldstart, which is true
// for the first one of an instance.
func addColdStarts(t *traffic, d dice) error {
	services := t.requestsByService()
	if len(services) == 0 {
		return errNoRequests
	}
	requests := services[d.IntN(min(len(services), 5))] // a quiet service might get no cold start
	burst := d.moment(t, 0.5, 0.7)
	firstOfBurst := slices.IndexFunc(requests, func(s *span) bool { return !s.start().Before(burst) })
	cold := map[pcommon.TraceID]*span{} // at most one in a trace
	for _, s := range requests {
		share := usualColdShare
		if age := s.start().Sub(burst); age >= 0 && age < burstLength {
			share = burstColdShare
		}
		isFirst := firstOfBurst >= 0 && s == requests[firstOfBurst]
		if isFirst || d.ofSpan(s).Float64() < share {
			cold[s.TraceID()] = s
		}
	}
	for _, s := range requests {
		isCold := cold[s.TraceID()] != nil && cold[s.TraceID()].key() == s.key()
		attributes{"faas.coldstart": isCold, "faas.trigger": "http"}.putInto(s.Attributes())
		s.process.Attributes().PutStr("faas.name", s.process.name())
	}
	t.lengthen(cold, d)
	return nil
}

// lengthen inserts time at the start of one span of each trace. It moves what came before into the past, so that no span
// ends after it has arrived. Calls that run beside the span move as a whole, and take no longer.
func (t *traffic) lengthen(spans map[pcommon.TraceID]*span, d dice) {
	beside := map[spanKey]bool{}
	starts := map[pcommon.TraceID]time.Time{}
	for id, s := range spans {
		starts[id] = s.start()
	}
	for _, s := range t.spans {
		if long := spans[s.TraceID()]; long != nil {
			beside[s.key()] = s.beganBeside(long)
		}
	}
	stretch := func(trace pcommon.TraceID, id pcommon.SpanID) func(time.Time) time.Time {
		delay := d.ofTrace(trace).about(coldStartTime)
		return func(at time.Time) time.Time {
			if at.After(starts[trace]) && !beside[spanKey{trace, id}] {
				return at
			}
			return at.Add(-delay)
		}
	}
	for _, s := range t.spans {
		if spans[s.TraceID()] != nil {
			s.retime(stretch(s.TraceID(), s.SpanID()))
		}
	}
	for _, r := range t.records {
		if spans[r.TraceID()] != nil {
			r.retime(stretch(r.TraceID(), r.SpanID()))
		}
	}
}

// beganBeside reports whether a span is in another branch of the trace than o, and that branch began no later.
func (s *span) beganBeside(o *span) bool {
	path := map[spanKey]bool{o.key(): true}
	for above := range o.ancestors() {
		path[above.key()] = true
	}
	branch := s
	for above := range s.ancestors() {
		if path[above.key()] {
			break
		}
		branch = above
	}
	return !path[s.key()] && branch.ParentSpanID() != o.SpanID() && !branch.start().After(o.start())
}

// shift moves the traffic against the minutes of the clock, by which it is counted.
func shift(t *traffic, d dice) error {
	t.result.Shift = time.Duration(1+d.IntN(59)) * time.Second
	shifted := func(at time.Time) time.Time { return at.Add(t.result.Shift) }
	for _, s := range t.spans {
		s.retime(shifted)
	}
	for _, r := range t.records {
		r.retime(shifted)
	}
	for _, p := range t.pushes {
		p.received = shifted(p.received)
	}
	return nil
}
