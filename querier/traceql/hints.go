package traceql

import "slices"

// extrapolateHint is the hint with which a metrics query counts each sampled span for the number of spans
// that it stands for.
const extrapolateHint = "extrapolate"

// Extrapolates reports whether the query has the hint extrapolate=true.
func (q *Query) Extrapolates() bool {
	return slices.ContainsFunc(q.Hints, func(h Hint) bool {
		return h.Name == extrapolateHint && h.Value.Type == Bool && h.Value.N != 0
	})
}

// CountsDistinct reports whether the query has count_distinct_over_time().
func (q *Query) CountsDistinct() bool { return countsDistinct(q.Metrics) }

func countsDistinct(e MetricsExpr) bool {
	switch e := e.(type) {
	case *MetricsOp:
		return countsDistinct(e.L) || countsDistinct(e.R)
	case *MetricsPipeline:
		return e.Func == CountDistinctOverTime
	}
	return false
}

// ReadsWeights reports whether the answer to a metrics query depends on the weights of its spans.
func (q *Query) ReadsWeights() bool { return q.Extrapolates() || q.CountsDistinct() }

// CheckHints returns a *RequestError if a hint that changes the numbers of a metrics query is ambiguous.
func (q *Query) CheckHints() error {
	on := q.Extrapolates()
	for _, h := range q.Hints {
		switch {
		case h.Name != extrapolateHint:
		case h.Value.Type != Bool:
			return &RequestError{Field: "q", Reason: "the hint extrapolate must be true or false, without quotes"}
		case on && h.Value.N == 0:
			return &RequestError{Field: "q", Reason: "the hint extrapolate is both true and false; remove one of them"}
		}
	}
	return nil
}
