package errorkind

import "github.com/clewtrace/clew/storage/derived"

var beforeOutcomes = (*derived.Rules)(nil).ForFormat(derived.FirstFormatWithFacts)

// AnyError is the TraceQL condition for all spans that have errors.
var AnyError = beforeOutcomes.OutcomeCondition(derived.OutcomeFailed) + " || " + HasException + " || " + hasErrorLog
