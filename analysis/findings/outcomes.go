package findings

import (
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// Queries and sampled spans have the outcomes that package traffic gives to rollups.

// badCalls returns the TraceQL condition for the calls that fail an episode's test.
func (fl *fleet) badCalls(e *episode) string {
	if e.test == tally.Failed {
		return fl.failedCalls(e.subject)
	}
	return "duration > " + durationText(float64(e.test.Bound())/1e9)
}

// failedCalls returns the TraceQL condition for the calls that count as the errors of a subject.
func (fl *fleet) failedCalls(s *subject) string {
	profile := fl.profile(s.service)
	switch {
	case s.code != 0:
		return traffic.And(traffic.OfCodeUnder(fl.rules, s.code), profile.Outcome(s.outcome))
	case s.isStatus():
		return profile.Outcome(s.outcome)
	case s.thrown != "":
		return s.thrown
	case s.dependency.Name != "" && fl.service(s.service).cancelsCalls: // edges take such a call for a timeout
		return traffic.Or(profile.Failed(), traffic.And(profile.Outcome(derived.OutcomeCancelled), "parent."+spans.Failed(fl.rules)))
	}
	return traffic.And(s.unopened, profile.Failed())
}

// succeededCalls returns the TraceQL condition for the calls of an episode of a code that are ok.
func (fl *fleet) succeededCalls(e *episode) string {
	coded := traffic.OfCodeUnder(fl.rules, e.code)
	if fl.rules.HasOutcomes() {
		coded = "span:code > 0"
	}
	return traffic.And(fl.profile(e.service).Outcome(derived.OutcomeOK), "!("+coded+")")
}

// outcomeFields returns the fields that readOutcome needs.
func (fl *fleet) outcomeFields() string {
	if fl.rules.HasOutcomes() {
		return spans.OutcomeFields(fl.rules)
	}
	return spans.OutcomeFields(fl.rules) + ", " + semconv.Fields(semconv.RPCStatus)
}

// readOutcome sets how a span has ended, once it has its service and its role.
func (fl *fleet) readOutcome(s *span, of *spans.Span, sender rollups.Node) {
	s.code = of.Code()
	s.outcome = fl.profile(s.service).OutcomeOf(sender, s.operation, of.Outcome(), s.code)
	if !fl.rules.HasOutcomes() {
		s.readSentCode(of)
	}
	// The lack of a code may also be a crash, so it does not show that a client has left.
	s.isUnanswered = of.Outcome() == derived.OutcomeUnknown && s.outcome == derived.OutcomeCancelled
	if s.outcome == derived.OutcomeCancelled && (s.isUnanswered || s.role == derived.RoleWait) {
		s.outcome = derived.OutcomeOK
	}
	s.failed = s.outcome == derived.OutcomeFailed
}

// readSentCode is for rules without outcomes, under which a code of any error means a refusal at least.
func (s *span) readSentCode(of *spans.Span) {
	values := make([]string, len(traffic.StatusKeys))
	for i, key := range traffic.StatusKeys {
		values[i] = of.AsText(key)
	}
	s.code = traffic.SentCode(values)
	if s.outcome == derived.OutcomeOK && s.code.Outcome() != derived.OutcomeOK {
		s.outcome = derived.OutcomeRefused
	}
}

// failIfDropped fails a span without an answer if its caller has got a server's error in place of one.
func (s *span) failIfDropped() {
	if s.isUnanswered && s.parent != nil && s.parent.code.IsServerError() {
		s.outcome = derived.OutcomeFailed
		s.failed = true
	}
}

// wentWrong reports whether a span has failed, or was refused or cancelled. The end of a stream is none of these.
func (s *span) wentWrong() bool { return s.outcome != derived.OutcomeOK }
