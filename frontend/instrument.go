package frontend

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/call"
)

// Instrument wraps a querier so that the cost of each result is added to the query in the context, for metrics and
// the slow query log. The querier needs only the methods that are called.
func Instrument(querier any) call.Methods {
	next := call.To(querier)
	run := func(ctx context.Context, c call.Call) (any, error) {
		answer, err := next.Run(ctx, c)
		b := c.Kind.BasisOf(answer)
		if b.Sources != nil {
			addQueryStats(ctx, b.Sources, b.Spans)
		}
		return answer, err
	}
	return call.Methods{Runner: call.RunnerFunc(run)}
}
