package spans

import (
	"regexp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
)

// Failed returns the TraceQL condition for the spans whose own outcome is a failure. For requests, see traffic.Profile.Failed,
// which also knows the tenant's rules.
func Failed() string { return derived.OutcomeCondition(derived.OutcomeFailed) }

// OutcomeFields are the fields that a query must select for Span.Outcome, Span.Failed and Span.Code.
const OutcomeFields = "span:outcome, span:code"

// Outcome returns the span's own outcome. The query must select OutcomeFields.
func (s *Span) Outcome() derived.Outcome {
	if v := s.Value("span:outcome"); v.S != "" {
		return derived.Outcome(v.S)
	}
	if s.Status == ptrace.StatusCodeError || derived.FailedByHTTPStatus(s.Kind, s.Status, s.AsText) != "" {
		return derived.OutcomeFailed
	}
	return derived.OutcomeOK
}

// Failed reports whether Outcome is a failure.
func (s *Span) Failed() bool { return s.Outcome() == derived.OutcomeFailed }

// Code returns span:code, or 0. The query must select OutcomeFields.
func (s *Span) Code() derived.Code { return derived.Code(s.Value("span:code").N) }

// "Aborted" and "interrupted" count only for the call itself: transactions and connections end so for other reasons.
var givingUp = regexp.MustCompile(`(?i)time[ d_-]*out|deadline|cancel|abort_?e(rr|xception)|interrupted(io)?exception|` +
	`(operation|request|execution) (was )?(aborted|interrupted)`)

// Each match of givingUp has one of givingUpStems, which are far quicker to look for.
var givingUpStems = []string{"time", "deadline", "cancel", "abort", "interrupted"}

// SaysGivingUp reports whether the type or the message of an error is that of a timeout or a cancellation.
func SaysGivingUp(text string) bool {
	lower := strings.ToLower(text)
	return slices.ContainsFunc(givingUpStems, func(stem string) bool { return strings.Contains(lower, stem) }) && givingUp.MatchString(text)
}

var timingOut = regexp.MustCompile(`(?i)time[ d_-]*out|deadline`)

// SaysCancelled is SaysGivingUp without timeouts.
func SaysCancelled(text string) bool { return SaysGivingUp(text) && !timingOut.MatchString(text) }
