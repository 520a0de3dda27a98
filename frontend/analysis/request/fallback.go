package request

import (
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// MakesGood reports whether the request of a trace has succeeded in spite of a failed span. The answer of a carrier proves
// nothing by itself. The request must be a later attempt, or that of another service, which has handled the failure or
// has stepped in. list is that of InMatches.
func (c *Choice) MakesGood(list []spans.Span, failed *spans.Span) bool {
	root, answer := &list[c.Root], &list[c.Span]
	isAwaited := root.Kind == ptrace.SpanKindServer && root.Start <= failed.Start && root.End >= failed.End
	if !isSuccess(c.Outcome) || c.Code != 0 || !isAwaited {
		return false
	}
	// A gateway of GraphQL sends several operations for one request, and none stands in for another.
	isBelow := answer.Left < failed.Left && failed.Left < answer.Right
	if classOf(failed) == derived.ClassGraphQL && !isBelow && answer.Operation != failed.Operation {
		return false
	}
	return answer.Service != failed.Service || answer.Start > failed.Start
}
