package deletions

import (
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// includeUnnamed makes each comparison of the service with trace.UnknownService also select the spans without a service
// name. Pages show those spans under that name, so whoever deletes the service means them. part is a stage of a query,
// or a spanset expression, and is changed in place.
func includeUnnamed(part any) {
	switch p := part.(type) {
	case *traceql.Pipeline:
		for _, stage := range p.Stages {
			includeUnnamed(stage)
		}
	case *traceql.SpansetOp:
		includeUnnamed(p.L)
		includeUnnamed(p.R)
	case *traceql.Filter:
		p.Expr = withUnnamed(p.Expr)
	}
}

func withUnnamed(condition traceql.FieldExpr) traceql.FieldExpr {
	switch e := condition.(type) {
	case *traceql.Unary:
		e.X = withUnnamed(e.X)
	case *traceql.Binary:
		if comparesWithUnknown(e) {
			// Without a scope, an attribute of the span would stand in for the name of its service.
			service := &traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}
			empty := &traceql.Literal{Value: traceql.Value{Type: traceql.String}}
			unnamed := &traceql.Unary{Op: traceql.OpNot, X: &traceql.Binary{Op: traceql.OpNotEqual, L: service, R: empty}}
			return &traceql.Binary{Op: traceql.OpOr, L: e, R: unnamed}
		}
		e.L, e.R = withUnnamed(e.L), withUnnamed(e.R)
	}
	return condition
}

// comparesWithUnknown reports whether e says that the span's service equals trace.UnknownService. The service of the
// parent does not count, because every root span lacks it too.
func comparesWithUnknown(e *traceql.Binary) bool {
	if e.Op != traceql.OpEqual {
		return false
	}
	for _, sides := range [...][2]traceql.FieldExpr{{e.L, e.R}, {e.R, e.L}} {
		f, isField := sides[0].(*traceql.Field)
		l, isLiteral := sides[1].(*traceql.Literal)
		isService := isField && !f.Parent && f.Name == "service.name" && (f.Scope == traceql.ScopeResource || f.Scope == traceql.ScopeNone)
		if isService && isLiteral && l.Value.Type == traceql.String && l.Value.S == trace.UnknownService {
			return true
		}
	}
	return false
}
