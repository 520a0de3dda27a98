package errorkind

import "github.com/clewtrace/clew/storage/derived"

// AnyError returns the TraceQL condition for all spans that have errors: those that have failed, and those with an exception,
// unless that belongs to a refusal or to a client that has left. It can be an operand of &&.
func AnyError(r *derived.Rules) string {
	thrown := HasException + " || " + hasErrorLog
	if r.HasOutcomes() {
		isNoFault := r.OutcomeCondition(derived.OutcomeRefused) + " || " + r.OutcomeCondition(derived.OutcomeCancelled)
		thrown = "((" + thrown + ") && !(" + isNoFault + "))"
	}
	return "(" + r.OutcomeCondition(derived.OutcomeFailed) + " || " + thrown + ")"
}
