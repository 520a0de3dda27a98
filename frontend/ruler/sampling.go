package ruler

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
)

// PromQL applies limits.metrics.weighted itself, and objectives keep a weighted ledger. TraceQL rules get a hint.

const extrapolateHint = "extrapolate"

// withWeights returns a query that counts weights, unless it chooses otherwise.
func withWeights(q *traceql.Query) *traceql.Query {
	if slices.ContainsFunc(q.Hints, func(h traceql.Hint) bool { return h.Name == extrapolateHint }) {
		return q
	}
	weighted := *q
	weighted.Hints = append(slices.Clip(q.Hints), traceql.Hint{Name: extrapolateHint, Value: traceql.Value{Type: traceql.Bool, N: 1}})
	return &weighted
}
