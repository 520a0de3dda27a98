package ruler

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

// PromQL applies limits.metrics.weighted itself, and objectives keep a weighted ledger. TraceQL rules get a hint.

const (
	extrapolateHint = "extrapolate"
	// unweightedLogInterval is how often the log repeats that a tenant's sampled spans count without weights.
	unweightedLogInterval = 24 * time.Hour
)

// choosesWeights reports whether a query says itself whether it counts weights.
func choosesWeights(q *traceql.Query) bool {
	return slices.ContainsFunc(q.Hints, func(h traceql.Hint) bool { return h.Name == extrapolateHint })
}

// withWeights returns a query that counts weights, unless it chooses otherwise.
func withWeights(q *traceql.Query) *traceql.Query {
	if choosesWeights(q) {
		return q
	}
	weighted := *q
	weighted.Hints = append(slices.Clip(q.Hints), traceql.Hint{Name: extrapolateHint, Value: traceql.Value{Type: traceql.Bool, N: 1}})
	return &weighted
}

// countsSampledOnce reports whether a TraceQL rule may count sampled spans without their weights. Its answer
// does not say so, and the tenant's recent spans stand in for those that it matches.
func (w *worker) countsSampledOnce(q *traceql.Query) bool {
	return w.sampled.Load() && !w.o.Limits.Of(w.id).Metrics.Weighted && !choosesWeights(q)
}

// warnUnweighted logs that a rule or an objective counts sampled spans without their weights.
func (w *worker) warnUnweighted(kind, name string) {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	if time.Since(w.warnedUnweighted) >= unweightedLogInterval {
		w.warnedUnweighted = time.Now()
		w.log.Warn("rules or SLOs count each sampled span once, so rates are too low and error shares may be wrong: set limits.metrics.weighted to count their weights", kind, name)
	}
}

// countUnweighted returns how many rules and objectives count sampled spans without their weights.
func (t *tenantRules) countUnweighted(s *state) (n int) {
	for rule := range t.Rules {
		if s.rule(rule.Key).Unweighted {
			n++
		}
	}
	for _, o := range t.Objectives {
		if l := s.Ledgers[o.Key()]; l != nil && l.Unweighted(o.Window) {
			n++
		}
	}
	return n
}
