package traceqltest

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
)

// shrink removes pushes and spans as long as the case still fails.
func shrink(set Set, fails func(Set) bool) Set {
	for tries, i := 0, 0; i < len(set) && tries < 1000; tries++ {
		if without := slices.Delete(slices.Clone(set), i, i+1); len(without) > 0 && fails(without) {
			set = without
		} else {
			i++
		}
	}
	for i := range set {
		for tries, k := 0, 0; k < len(set[i]) && len(set[i]) > 1 && tries < 1000; tries++ {
			without := slices.Clone(set)
			without[i] = slices.Delete(slices.Clone(set[i]), k, k+1)
			if fails(without) {
				set = without
			} else {
				k++
			}
		}
	}
	return set
}

// simplify replaces a query with simpler parts of it as long as the case still fails.
func simplify(r *traceql.SearchRequest, fails func(*traceql.SearchRequest) bool) *traceql.SearchRequest {
	for again := true; again; {
		again = false
		for _, p := range simplerPipelines(r.Query.Pipeline) {
			q, err := traceql.Parse(p.String())
			if err != nil {
				continue
			}
			next := *r
			next.Query = q
			if fails(&next) {
				r, again = &next, true
				break
			}
		}
	}
	return r
}

func simplerPipelines(p *traceql.Pipeline) (out []*traceql.Pipeline) {
	for i, stage := range p.Stages {
		if len(p.Stages) > 1 {
			out = append(out, &traceql.Pipeline{Stages: slices.Delete(slices.Clone(p.Stages), i, i+1)})
		}
		if e, ok := stage.(traceql.SpansetExpr); ok {
			for _, s := range simplerSpansets(e) {
				stages := slices.Clone(p.Stages)
				stages[i] = s.(traceql.Stage)
				out = append(out, &traceql.Pipeline{Stages: stages})
			}
		}
	}
	return out
}

func simplerSpansets(e traceql.SpansetExpr) (out []traceql.SpansetExpr) {
	switch e := e.(type) {
	case *traceql.Filter:
		for _, x := range simplerFields(e.Expr) {
			out = append(out, &traceql.Filter{Expr: x})
		}
	case *traceql.SpansetOp:
		out = append(out, e.L, e.R)
		for _, l := range simplerSpansets(e.L) {
			out = append(out, &traceql.SpansetOp{Op: e.Op, L: l, R: e.R})
		}
		for _, r := range simplerSpansets(e.R) {
			out = append(out, &traceql.SpansetOp{Op: e.Op, L: e.L, R: r})
		}
	case *traceql.Pipeline:
		for _, p := range simplerPipelines(e) {
			out = append(out, p)
		}
	}
	return out
}

func simplerFields(e traceql.FieldExpr) (out []traceql.FieldExpr) {
	switch e := e.(type) {
	case *traceql.Unary:
		out = append(out, e.X)
		for _, x := range simplerFields(e.X) {
			out = append(out, &traceql.Unary{Op: e.Op, X: x})
		}
	case *traceql.Binary:
		if e.Op == traceql.OpAnd || e.Op == traceql.OpOr {
			out = append(out, e.L, e.R)
		}
		for _, l := range simplerFields(e.L) {
			out = append(out, &traceql.Binary{Op: e.Op, L: l, R: e.R})
		}
		for _, r := range simplerFields(e.R) {
			out = append(out, &traceql.Binary{Op: e.Op, L: e.L, R: r})
		}
	}
	return out
}
