package engine

import "github.com/clewtrace/clew/querier/traceql"

// Nearly every query of Grafana's Traces Drilldown begins with nestedSetParent < 0. A span tells that by
// itself, with one exception: the server of a call names no parent, and shares its ID with the client, as in
// Zipkin. If the client lies in another source, the server seems a root in its own.

// TrustingRoots returns the same query, with nothing counted, for spans of which none only seems a root. It
// returns nil unless that is PerSpan, and this one is not.
func (m *Metrics) TrustingRoots() *Metrics {
	if m.SplitRoots(); m.PerSpan() {
		return nil
	}
	out, err := NewMetrics(m.query.request, m.query.options)
	if err != nil {
		return nil
	}
	for _, p := range out.query.pipelines {
		p.program.perSpan = isPerSpan(p.Pipeline, dependsOnMoreThanRoots)
	}
	if out.SplitRoots(); !out.PerSpan() {
		return nil
	}
	return out
}

// dependsOnMoreThanRoots is exprDependsOnTrace, but for conditions that tell roots from all other spans.
func dependsOnMoreThanRoots(e traceql.FieldExpr) bool {
	switch x := e.(type) {
	case *traceql.Binary:
		if x.Op == traceql.OpAnd || x.Op == traceql.OpOr {
			return dependsOnMoreThanRoots(x.L) || dependsOnMoreThanRoots(x.R)
		}
		if c, err := compileLeaf(x, false, false); err == nil {
			if c, ok := c.(*byParent); ok && c.orphan == c.child {
				return false
			}
		}
	case *traceql.Unary:
		if x.Op == traceql.OpNot && isBoolean(x.X) {
			return dependsOnMoreThanRoots(x.X)
		}
	}
	return exprDependsOnTrace(e)
}
