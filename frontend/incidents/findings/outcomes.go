package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Queries and sampled spans have the outcomes that package traffic gives to rollups.

// badCalls returns the TraceQL condition for the calls that fail a condition's test.
func (fl *fleet) badCalls(e *condition) string {
	if e.test == tally.Failed {
		return fl.failedCalls(e.subject)
	}
	return "duration > " + words.DurationText(float64(e.test.Bound())/1e9)
}

// failedCalls returns the TraceQL condition for the calls that count as the errors of a subject.
func (fl *fleet) failedCalls(s *subject) string {
	profile := fl.profile(s.service)
	switch {
	case s.code != 0:
		return traffic.And(traffic.OfCode(s.code), profile.Outcome(s.outcome))
	case s.isStatus():
		return profile.Outcome(s.outcome)
	case s.thrown != "":
		return s.thrown
	case s.dependency.Name != "" && fl.service(s.service).cancelsCalls: // edges take such a call for a timeout
		return traffic.Or(profile.Failed(), traffic.And(profile.Outcome(derived.OutcomeCancelled), "parent."+spans.Failed()))
	}
	return traffic.And(s.unopened, profile.Failed())
}

// succeededCalls returns the TraceQL condition for the calls of a condition of a code that are ok.
func (fl *fleet) succeededCalls(e *condition) string {
	return traffic.And(fl.profile(e.service).Outcome(derived.OutcomeOK), "!(span:code > 0)")
}

// readOutcome sets how a span has ended, once it has its service and its role.
func (fl *fleet) readOutcome(s *span, of *spans.Span, sender rollups.Node) {
	s.code = of.Code()
	s.outcome = fl.profile(s.service).OutcomeOf(sender, s.operation, of.Outcome(), s.code)
	// The lack of a code may also be a crash, so it does not show that a client has left.
	s.isUnanswered = of.Outcome() == derived.OutcomeUnknown && s.outcome == derived.OutcomeCancelled
	if s.outcome == derived.OutcomeCancelled && (s.isUnanswered || s.role == derived.RoleWait) {
		s.outcome = derived.OutcomeOK
	}
	s.failed = s.outcome == derived.OutcomeFailed
}

// failIfDropped fails a span without an answer if its caller has got a server's error in place of one.
// Needed by TestKilledWorkerLeavesRequestsWithoutAnAnswer.
func (s *span) failIfDropped() {
	if s.isUnanswered && s.parent != nil && s.parent.code.IsServerError() {
		s.outcome = derived.OutcomeFailed
		s.failed = true
	}
}

// droppedAfter returns the median seconds after which the service of a condition has left its failed requests without an
// answer. ok is false unless most of them end so.
func (e *linked) droppedAfter() (seconds float64, ok bool) {
	var durations []int64
	for _, s := range e.sampled {
		if s.isUnanswered && s.failed {
			durations = append(durations, s.duration)
		}
	}
	if e.what() != Errors || 2*len(durations) <= len(e.sampled) {
		return 0, false
	}
	slices.Sort(durations)
	return float64(durations[len(durations)/2]) / 1e9, true
}

// wentWrong reports whether a span has failed, or was refused or cancelled. The end of a stream is none of these.
func (s *span) wentWrong() bool { return s.outcome != derived.OutcomeOK }
