package spans

import "go.opentelemetry.io/collector/pdata/ptrace"

// Work is what Awaits needs to know of a span. Times are nanoseconds.
type Work struct {
	Kind            ptrace.SpanKind
	Start, Duration int64
	Failed          bool
}

// Awaits reports whether a span waited for its child, so that the child's time or failure can be the cause of
// its own. Between services only durations are compared, because their clocks may differ.
func Awaits(parent, child Work, sameService bool) bool {
	switch {
	case parent.Kind == ptrace.SpanKindProducer && !sameService || child.Kind == ptrace.SpanKindConsumer:
		return false
	case parent.Kind == ptrace.SpanKindClient || parent.Failed: // a parent that gave up has waited too
		return true
	case !sameService:
		return child.Duration-child.Duration/4 <= parent.Duration
	default:
		end := parent.Start + parent.Duration
		return child.Start <= end && child.Start+child.Duration-end <= child.Duration/4+1e6
	}
}
