package engine

import (
	"math"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// mayMatchCondition returns a condition that at least one span of every matching trace satisfies, whatever
// other spans the trace has. If there are several such conditions, it picks the most selective.
func mayMatchCondition(p *traceql.Pipeline) (condition, error) {
	var best condition = constant(true)
	for _, s := range p.Stages {
		e, ok := s.(traceql.SpansetExpr)
		if !ok {
			continue
		}
		c, err := mayMatchSelection(e)
		if err != nil {
			return nil, err
		}
		best = moreSelective(best, c)
	}
	return best, nil
}

func mayMatchSelection(e traceql.SpansetExpr) (condition, error) {
	switch e := e.(type) {
	case *traceql.Filter:
		return compileCondition(e.Expr, true, false)
	case *traceql.Pipeline:
		return mayMatchCondition(e)
	case *traceql.SpansetOp:
		l, err := mayMatchSelection(e.L)
		if err != nil {
			return nil, err
		}
		r, err := mayMatchSelection(e.R)
		if err != nil {
			return nil, err
		}
		if e.Op == traceql.OpOr {
			return either(l, r), nil
		}
		if s := structurals[e.Op]; s.not {
			return r, nil // a negated operator needs no span on its left side
		}
		return moreSelective(l, r), nil
	}
	return nil, unknown(e)
}

// moreSelective returns the condition that probably matches fewer spans.
func moreSelective(a, b condition) condition {
	if selectivity(b) < selectivity(a) {
		return b
	}
	return a
}

// rareValue is the selectivity of a search for a value that may be an ID. It is below that of a name or a
// service, so that value filters are asked for the value.
const rareValue = 0.005

// selectivity estimates the fraction of spans that match a condition.
func selectivity(c condition) float64 {
	switch c := c.(type) {
	case constant:
		if c {
			return 1
		}
		return 0
	case negation:
		return 1 - selectivity(c.x)
	case conjunction:
		s := 1.0
		for _, x := range c {
			s *= selectivity(x)
		}
		return s
	case disjunction:
		s := 0.0
		for _, x := range c {
			s += selectivity(x)
		}
		return min(s, 1)
	case *byValue:
		return c.selectivity
	case *hasCondition:
		return rareValue
	}
	return 0.5
}

// MinSpanDuration returns a duration in nanoseconds that some span reaches in every trace that Match or MayMatch returns.
func (p *Program) MinSpanDuration() uint64 { return minSpanDuration(p.mayMatch) }

func minSpanDuration(c condition) (least uint64) {
	switch c := c.(type) {
	case conjunction:
		for _, x := range c {
			least = max(least, minSpanDuration(x))
		}
	case disjunction:
		least = math.MaxUint64
		for _, x := range c {
			least = min(least, minSpanDuration(x))
		}
	case *byValue:
		if c.ranged && c.Fields[0].Of == storage.OfDuration {
			least = uint64(max(c.lo, 0))
		}
	}
	return least
}

// MinTraceDuration returns a duration in nanoseconds that every matching trace reaches. It is 0 unless the pipeline
// tests trace:duration.
func (p *Program) MinTraceDuration() uint64 { return minTraceDuration(p.parsed) }

func minTraceDuration(part any) (least uint64) {
	switch e := part.(type) {
	case *traceql.Pipeline:
		for _, s := range e.Stages {
			least = max(least, minTraceDuration(s))
		}
	case *traceql.Filter:
		return minTraceDuration(e.Expr)
	case *traceql.SpansetOp:
		if e.Op == traceql.OpOr {
			return min(minTraceDuration(e.L), minTraceDuration(e.R))
		}
		return minTraceDuration(e.R) // a negated operator needs no span on its left side
	case *traceql.Binary:
		return minTraceDurationOf(e)
	}
	return least
}

func minTraceDurationOf(e *traceql.Binary) uint64 {
	switch e.Op {
	case traceql.OpAnd:
		return max(minTraceDuration(e.L), minTraceDuration(e.R))
	case traceql.OpOr:
		return min(minTraceDuration(e.L), minTraceDuration(e.R))
	case traceql.OpGreater, traceql.OpGreaterEqual:
		f, isField := e.L.(*traceql.Field)
		v, isLiteral := e.R.(*traceql.Literal)
		if isField && isLiteral && *f == (traceql.Field{Intrinsic: traceql.TraceDuration}) && v.Value.Type == traceql.Duration {
			return uint64(max(v.Value.N, 0))
		}
	}
	return 0
}

// isPerSpan reports whether a single span is enough for a trace to match. depends identifies the
// expressions that need other spans.
func isPerSpan(p *traceql.Pipeline, depends func(traceql.FieldExpr) bool) bool {
	for _, s := range p.Stages {
		switch s := s.(type) {
		case *traceql.ScalarFilter:
			return false
		case traceql.SpansetExpr:
			if !isPerSpanSelection(s, depends) {
				return false
			}
		}
	}
	return true
}

func isPerSpanSelection(e traceql.SpansetExpr, depends func(traceql.FieldExpr) bool) bool {
	switch e := e.(type) {
	case *traceql.Filter:
		return !depends(e.Expr)
	case *traceql.Pipeline:
		return isPerSpan(e, depends)
	case *traceql.SpansetOp:
		return e.Op == traceql.OpOr && isPerSpanSelection(e.L, depends) && isPerSpanSelection(e.R, depends)
	}
	return false
}

func exprDependsOnTrace(e traceql.FieldExpr) (depends bool) {
	eachField(e, func(f *traceql.Field) { depends = depends || scan.DependsOnTrace(*f) })
	return depends
}

// TrustRoots declares that every span that is a root in its batch is also a root of its whole trace. A
// program that needs whole traces only to find roots then becomes PerSpan. Call it before any other use.
func (p *Program) TrustRoots() { p.perSpan = isPerSpan(p.parsed, dependsOnMoreThanRoots) }

// dependsOnMoreThanRoots is like exprDependsOnTrace, but ignores conditions that only distinguish roots
// from other spans.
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
