package snapshot

import "github.com/clewtrace/clew/querier/traceql"

// Reported returns the statistics and failures that the user of the query may see. Every TraceQL
// answer, final or intermediate, must pass its Completeness through it. A namespace-restricted user
// learns that something is missing, but not what, nor how much was read: that depends on hidden spans.
// It is safe for concurrent use.
func (s *Snapshot) Reported(c traceql.Completeness) traceql.Completeness {
	if s.reader != nil {
		c.Completeness, c.Spans, c.Traces = s.reader.Completeness(c.Completeness), 0, 0
	}
	return c
}
