package metrics

import (
	"github.com/clewtrace/clew/engine/compare"
	"github.com/clewtrace/clew/engine/scan"
)

// PerSpan reports whether each span counts for itself, whatever else its trace has.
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

// Nearly every query of Grafana's Traces Drilldown begins with nestedSetParent < 0. A span tells that by
// itself, with one exception: the server of a call names no parent, and shares its ID with the client, as in
// Zipkin. If the client lies in another source, the server seems a root in its own.

// TrustingRoots returns the same query, with nothing counted, for spans of which none only seems a root. It
// returns nil unless that is PerSpan, and this one is not.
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

// SplitRoots returns nil unless the query is a compare() that looks at single spans, without
// exemplars: the first span of a trace is known of whole traces alone. Else the query is PerSpan from
// now on, and the root of a trace that is not whole in a batch must be set before that is observed.
func (m *Aggregator) SplitRoots() *compare.SplitRoots {
	p := m.query.pipelines[0]
	if len(m.query.pipelines) == 1 && p.comparison != nil && p.program.PerSpan() && p.roots == nil {
		p.roots = p.comparison.SplitRoots()
	}
	return p.roots
}
