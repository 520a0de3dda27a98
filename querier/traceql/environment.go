package traceql

import "slices"

// InEnvironment returns a query that sees only the spans of one environment. The spans without an environment
// have the empty name. The result shares parts with q, which does not change.
func (q *Query) InEnvironment(name string) *Query {
	return q.restricted(func(f *Filter) *Filter { return f.InEnvironment(name) })
}

// Within is like InEnvironment for the spans that meet any condition.
func (q *Query) Within(condition FieldExpr) *Query {
	return q.restricted(func(f *Filter) *Filter { return f.and(condition) })
}

// restriction returns a filter that selects fewer spans than another, which may be nil.
type restriction func(*Filter) *Filter

func (q *Query) restricted(by restriction) *Query {
	out := *q
	if q.Pipeline != nil {
		out.Pipeline = by.pipeline(q.Pipeline)
	}
	out.Metrics = by.metrics(q.Metrics)
	return &out
}

func (by restriction) metrics(e MetricsExpr) MetricsExpr {
	switch e := e.(type) {
	case *MetricsPipeline:
		out := *e
		out.Pipeline = by.pipeline(e.Pipeline)
		return &out
	case *MetricsOp:
		out := *e
		out.L = by.metrics(e.L)
		out.R = by.metrics(e.R)
		return &out
	}
	return e
}

// pipeline restricts the first stage, because the others get their spans from it. The condition joins its
// filters, so that the engine can still skip batches by what those filters ask for.
func (by restriction) pipeline(p *Pipeline) *Pipeline {
	first, selects := p.Stages[0].(SpansetExpr)
	if !selects {
		return &Pipeline{slices.Concat([]Stage{by(nil)}, p.Stages)}
	}
	return &Pipeline{slices.Concat([]Stage{by.spans(first).(Stage)}, p.Stages[1:])}
}

func (by restriction) spans(e SpansetExpr) SpansetExpr {
	switch e := e.(type) {
	case *Filter:
		return by(e)
	case *SpansetOp:
		return &SpansetOp{e.Op, by.spans(e.L), by.spans(e.R)}
	}
	return by.pipeline(e.(*Pipeline))
}

// InEnvironment returns a filter that also requires an environment. A nil filter selects all spans.
func (f *Filter) InEnvironment(name string) *Filter {
	if f != nil {
		required, ok := requiredEnvironment(f.Expr)
		if ok && required == name {
			return f
		}
	}
	return f.and(&Binary{Op: OpEqual, L: &Field{Intrinsic: SpanEnvironment}, R: &Literal{Value{Type: String, S: name}}})
}

func (f *Filter) and(condition FieldExpr) *Filter {
	if f == nil || f.SelectsAll() {
		return &Filter{condition}
	}
	return &Filter{&Binary{Op: OpAnd, L: f.Expr, R: condition}}
}

// SelectsAll reports whether the filter is `{ }`.
func (f *Filter) SelectsAll() bool {
	l, ok := f.Expr.(*Literal)
	return ok && l.Value.Type == Bool && l.Value.N != 0
}

// Environment returns the environment that a filter of the pipeline requires of all spans, if one plainly does.
func (p *Pipeline) Environment() (name string, ok bool) {
	for _, s := range p.Stages {
		f, isFilter := s.(*Filter)
		if isFilter && !ok {
			name, ok = requiredEnvironment(f.Expr)
		}
	}
	return name, ok
}

func requiredEnvironment(e FieldExpr) (name string, ok bool) {
	b, isBinary := e.(*Binary)
	if !isBinary {
		return "", false
	}
	if b.Op == OpAnd {
		name, ok = requiredEnvironment(b.R)
		if ok {
			return name, true
		}
		return requiredEnvironment(b.L)
	}
	field, isField := b.L.(*Field)
	literal, isLiteral := b.R.(*Literal)
	if b.Op != OpEqual || !isField || !isLiteral || *field != (Field{Intrinsic: SpanEnvironment}) || literal.Value.Type != String {
		return "", false
	}
	return literal.Value.S, true
}
