package errorkind

import (
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
)

// TraceQL conditions about refusals.
const (
	// Refused selects the refused spans, without the tenant's rules.
	Refused = `span:outcome = "refused"`
	// Inner selects the spans for which IsInner is true.
	Inner = `(kind = internal || kind = unspecified) && span:code = nil && span:outcome != "cancelled"`
)

// IsInner reports whether a span is a step of a request, which does not show how that was answered. If the nearest other span
// above it was refused, its errors belong to that refusal: frameworks refuse a request by throwing an exception.
func IsInner(kind ptrace.SpanKind, outcome derived.Outcome, code derived.Code) bool {
	isInternal := kind == ptrace.SpanKindInternal || kind == ptrace.SpanKindUnspecified
	return isInternal && code == 0 && outcome != derived.OutcomeCancelled
}

// AnyError returns the TraceQL condition for all spans that have errors: those that have failed, and those with an exception,
// unless that belongs to a refusal or to a client that has left. It can be an operand of &&.
func AnyError() string {
	isNoFault := derived.OutcomeCondition(derived.OutcomeRefused) + " || " + derived.OutcomeCondition(derived.OutcomeCancelled)
	thrown := "((" + HasException + " || " + hasErrorLog + ") && !(" + isNoFault + "))"
	return "(" + derived.OutcomeCondition(derived.OutcomeFailed) + " || " + thrown + ")"
}
