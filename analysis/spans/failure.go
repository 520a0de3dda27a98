package spans

import (
	"regexp"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage/semconv"
)

// failure is the rule for a failed call: its status is error, or it is a SERVER span with an HTTP status of 500
// to 599 and no span status. by is the attribute with that HTTP status. Rollups count the same calls for
// rollups.Request.HTTPErrors.
func failure(kind ptrace.SpanKind, status ptrace.StatusCode, asText func(name string) string) (failed bool, by string) {
	if status != ptrace.StatusCodeUnset || kind != ptrace.SpanKindServer {
		return status == ptrace.StatusCodeError, ""
	}
	code, name := firstNumber(semconv.HTTPStatus, asText)
	if code >= 500 && code < 600 {
		return true, name
	}
	return false, ""
}

// Failure reports whether a call has failed. If only its HTTP status says so, by is that attribute. The query
// must select kind, status and semconv.HTTPStatus.
func (s *Span) Failure() (failed bool, by string) { return failure(s.Kind, s.Status, s.AsText) }

// Failed is the first result of Failure.
func (s *Span) Failed() bool {
	failed, _ := s.Failure()
	return failed
}

// HasFailed is Span.Failed for a decoded span.
func HasFailed(s ptrace.Span) bool {
	failed, _ := failure(s.Kind(), s.Status().Code(), func(name string) string {
		v, ok := s.Attributes().Get(name)
		if !ok || v.Type() == pcommon.ValueTypeBytes {
			return ""
		}
		return v.AsString()
	})
	return failed
}

// The same rule as TraceQL conditions. The web app has a copy of HTTPFailed in model/traceql.ts.
var (
	HTTPFailed = errorkind.HTTPFailed
	Failed     = errorkind.Failed
)

// "Aborted" and "interrupted" count only for the call itself: transactions and connections end so for other reasons.
var givingUp = regexp.MustCompile(`(?i)time[ d_-]*out|deadline|cancel|abort_?e(rr|xception)|interrupted(io)?exception|` +
	`(operation|request|execution) (was )?(aborted|interrupted)`)

// SaysGivingUp reports whether the type or the message of an error is that of a timeout or a cancellation.
func SaysGivingUp(text string) bool { return givingUp.MatchString(text) }
