package formats

import (
	"cmp"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Zipkin allows spans without a time, but no search would find them at time 0. They get a time of their request if
// possible, because a retry is a copy only if it has the same start.

// noStart marks spans that came without a time, as the Collector does.
const noStart = "otel.zipkin.absentField.startTime"

// dateSpans moves the spans that start at 0 to their first annotation, or else to the start of their parent, or else to
// the first start of their trace, or else to now.
func dateSpans(td ptrace.Traces) {
	var undated []ptrace.Span
	eachSpan(td, func(s ptrace.Span) {
		if s.StartTimestamp() != 0 {
			return
		}
		if _, marked := s.Attributes().Get(noStart); !marked {
			s.Attributes().PutBool(noStart, true)
		}
		if moveTo(s, firstAnnotation(s)); s.StartTimestamp() == 0 {
			undated = append(undated, s)
		}
	})
	if len(undated) == 0 {
		return
	}
	type relative struct {
		trace pcommon.TraceID
		id    pcommon.SpanID // empty for any span
	}
	starts := map[relative]pcommon.Timestamp{}
	eachSpan(td, func(s ptrace.Span) {
		for _, r := range [...]relative{{s.TraceID(), s.SpanID()}, {trace: s.TraceID()}} {
			starts[r] = earlier(starts[r], s.StartTimestamp())
		}
	})
	now := pcommon.NewTimestampFromTime(time.Now().Truncate(time.Microsecond)) // an import knows the format by that
	for _, s := range undated {
		moveTo(s, cmp.Or(starts[relative{s.TraceID(), s.ParentSpanID()}], starts[relative{trace: s.TraceID()}], now))
	}
}

// moveTo gives a start to a span that starts at 0, and keeps its duration.
func moveTo(s ptrace.Span, start pcommon.Timestamp) {
	s.SetStartTimestamp(start)
	s.SetEndTimestamp(start + s.EndTimestamp())
}

// firstAnnotation returns the earliest time of a span's events, or 0.
func firstAnnotation(s ptrace.Span) (first pcommon.Timestamp) {
	for _, e := range s.Events().All() {
		first = earlier(first, e.Timestamp())
	}
	return first
}

// earlier returns the earlier of two times, of which 0 is none.
func earlier(a, b pcommon.Timestamp) pcommon.Timestamp { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func eachSpan(td ptrace.Traces, visit func(ptrace.Span)) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				visit(s)
			}
		}
	}
}
