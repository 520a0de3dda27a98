package metrics

import (
	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/scan"
)

// PerSpan reports whether each span can be counted without the other spans of its trace.
func (m *Aggregator) PerSpan() bool {
	for _, p := range m.query.pipelines {
		if !p.program.PerSpan() || p.comparison != nil && p.roots == nil || p.Attr != nil && scan.DependsOnTrace(*p.Attr) { // compare() counts root names
			return false
		}
		for _, f := range p.By {
			if scan.DependsOnTrace(*f) {
				return false
			}
		}
	}
	return true
}

// Nearly every query of Grafana's Traces Drilldown starts with nestedSetParent < 0. A span alone usually
// shows whether it is a root. The exception is a Zipkin-style server span, which has no parent ID and
// shares its ID with the client span. If the client span is in another source, the server span looks like
// a root in its own source.

// TrustingRoots returns an empty Aggregator for the same query, which assumes that every apparent root is
// a real one. It returns nil unless that assumption is what makes the query PerSpan.
func (m *Aggregator) TrustingRoots() *Aggregator {
	if m.SplitRoots(); m.PerSpan() {
		return nil
	}
	out, err := New(m.query.request, m.query.options)
	if err != nil {
		return nil
	}
	for _, p := range out.query.pipelines {
		p.program.TrustRoots()
	}
	if out.SplitRoots(); !out.PerSpan() {
		return nil
	}
	return out
}

// SplitRoots makes a compare() PerSpan, and returns the set in which the caller must record the root of
// each split trace before that trace is observed. It returns nil for other queries, and for a compare()
// that needs whole traces anyway: because it relates spans, or because its exemplars are the first spans
// of their traces.
func (m *Aggregator) SplitRoots() *compare.SplitRoots {
	p := m.query.pipelines[0]
	if len(m.query.pipelines) == 1 && p.comparison != nil && p.program.PerSpan() && p.roots == nil {
		p.roots = p.comparison.SplitRoots()
	}
	return p.roots
}
