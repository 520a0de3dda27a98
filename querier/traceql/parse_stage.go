package traceql

import (
	"slices"
	"strconv"

	"github.com/clewtrace/clew/internal/shorten"
)

// pipeline reads stages up to a closing parenthesis or the end. It returns
//
//   - *Pipeline,
//   - a MetricsExpr, if there is a function over time,
//   - a ScalarExpr, if there is nothing but a number.
func (p *parser) pipeline(inner bool) any {
	pipe := &Pipeline{}
	for {
		pos := p.tok.pos
		if p.tok.kind == tokenWord {
			if i := slices.Index(metricsNames[:], p.tok.text); i >= 0 {
				if len(pipe.Stages) == 0 {
					p.fail(pos, "`%s` needs spans: put `{ } |` before it", p.tok.text)
				}
				return p.secondStages(p.metrics(pipe, MetricsFunc(i)))
			}
		}
		stage := p.stageExpr(0)
		if p.err != nil {
			return pipe
		}
		switch s := stage.(type) {
		case *Literal, *Aggregate, *ScalarOp:
			if len(pipe.Stages) == 0 && !p.symbol("|") {
				return s
			}
			if inner {
				p.fail(pos, "`%s` must be compared within its parentheses, as in `%s > 1`", s, s)
			}
			p.fail(pos, "`%s` is a number: compare it, as in `%s > 1`", s, s)
		case MetricsExpr:
			if len(pipe.Stages) > 0 {
				p.fail(pos, "series cannot follow `|`")
			}
			return p.secondStages(s)
		case *Pipeline:
			pipe.Stages = append(pipe.Stages, s.Stages...)
		case Stage:
			pipe.Stages = append(pipe.Stages, s)
		}
		if _, ok := stage.(*Coalesce); ok && len(pipe.Stages) == 1 {
			p.fail(pos, "`coalesce()` needs spansets: it cannot be the first stage")
		}
		if _, ok := stage.(*OrderBy); ok && (inner || p.symbol("|")) {
			p.fail(pos, "`order by` can only be the last stage of a query")
		}
		if !p.accept("|") {
			return pipe
		}
	}
}

// stageExpr reads operands and the operators between them, and stops at the first operator with a
// precedence below level.
func (p *parser) stageExpr(level int) any {
	p.enter()
	defer p.leave()
	left := p.stageOperand()
	for p.tok.kind == tokenSymbol && p.err == nil {
		o, known := operators[p.tok.text]
		if !known || o.level < level {
			break
		}
		if _, ok := left.(series); ok && o.field.compares() {
			break // a comparison of series is a second stage
		}
		t := p.tok
		p.advance()
		_, next := o.field.sides()
		if o.field == OpNone {
			next = o.level + 1
		}
		right := p.stageExpr(next)
		if p.err == nil {
			left = p.join(t, left, right)
		}
	}
	return left
}

// series is a MetricsExpr that is not a number.
type series interface {
	MetricsExpr
	second() *[]SecondStage
}

func (m *MetricsPipeline) second() *[]SecondStage { return &m.Second }
func (o *MetricsOp) second() *[]SecondStage       { return &o.Second }

func (p *parser) join(t token, left, right any) any {
	o := operators[t.text]
	_, leftSeries := left.(series)
	_, rightSeries := right.(series)
	if leftSeries || rightSeries {
		return p.joinSeries(t, left, right)
	}
	ls, lok := left.(SpansetExpr)
	rs, rok := right.(SpansetExpr)
	if lok && rok {
		if o.spanset == OpNone {
			p.fail(t.pos, "`%s` cannot be used between spansets: use `&&`, `||`, or a structural operator such as `>>`", t.text)
		}
		return &SpansetOp{Op: o.spanset, L: ls, R: rs}
	}
	l, lok := left.(ScalarExpr)
	r, rok := right.(ScalarExpr)
	switch {
	case !lok || !rok:
		p.fail(t.pos, "`%s` cannot be used here: put `|` between stages", t.text)
	case o.field.calculates():
		a, aok := l.(*Literal)
		b, bok := r.(*Literal)
		if aok && bok {
			return p.fold(t, a.Value, b.Value)
		}
		return &ScalarOp{Op: o.field, L: l, R: r}
	case !o.field.compares() || o.field == OpRegex || o.field == OpNotRegex:
		p.fail(t.pos, "`%s` cannot be used between numbers", t.text)
	default:
		_, aok := l.(*Literal)
		_, bok := r.(*Literal)
		if aok && bok {
			p.fail(t.pos, "two constants are compared: one side must be an aggregate such as `count()`")
		}
		return &ScalarFilter{Op: o.field, L: l, R: r}
	}
	return left
}

func (p *parser) stageOperand() any {
	t := p.tok
	switch {
	case p.symbol("{"):
		return p.filter()
	case p.accept("("):
		return p.parenthesis(t.pos)
	case p.accept("-"):
		p.enter()
		defer p.leave()
		l, ok := p.stageOperand().(*Literal)
		if !ok || p.err != nil {
			p.fail(t.pos, "`-` applies to a number")
			return nil
		}
		return &Literal{p.negative(t.pos, l.Value)}
	case t.kind == tokenValue:
		if !t.value.Type.number() {
			p.fail(t.pos, "found %s, expected `{`, an aggregate or a number", t.value)
		}
		p.advance()
		return &Literal{t.value}
	case t.kind == tokenWord:
		return p.stageWord()
	}
	p.unexpected("`{`")
	return nil
}

// parenthesis reads what follows `(`, including the closing parenthesis. It drops redundant parentheses
// around a single spanset expression.
func (p *parser) parenthesis(pos int) any {
	p.enter()
	defer p.leave()
	e := p.pipeline(true)
	p.expect(")")
	if pipe, ok := e.(*Pipeline); ok && len(pipe.Stages) == 1 {
		if s, ok := pipe.Stages[0].(SpansetExpr); ok {
			return s
		}
	}
	return e
}

// filter reads `{ … }`.
func (p *parser) filter() *Filter {
	if p.filters++; p.filters > p.limits.Selections {
		p.fail(p.tok.pos, "the query has more than %d spanset filters", p.limits.Selections)
	}
	p.expect("{")
	if p.accept("}") {
		return &Filter{&Literal{constants["true"]}}
	}
	pos := p.tok.pos
	p.inFilter = true
	e := p.fieldExpr(0)
	p.inFilter = false
	if !p.symbol("}") {
		p.unexpected("an operator or `}`")
	}
	if t := typeOf(e); p.err == nil && t != Bool && t != anyType {
		p.fail(pos, "`%s` is %s, not a condition: compare it with something", shorten.Runes(e.String(), maxShown), t.article())
	}
	p.advance()
	return &Filter{e}
}

func (p *parser) stageWord() any {
	word, pos := p.tok.text, p.tok.pos
	if i := slices.Index(aggregateNames[:], word); i >= 0 {
		p.advance()
		return p.aggregate(pos, AggregateFunc(i))
	}
	switch word {
	case "by":
		p.advance()
		p.expect("(")
		e := p.fieldExpr(0)
		if p.symbol(",") {
			p.fail(p.tok.pos, "by() of a search takes one expression: put another `| by(…)` after it")
		}
		p.expect(")")
		if p.err == nil && !refersToSpan(e) {
			p.fail(pos, "by() needs a field of the span: `%s` is the same for all spans", shorten.Runes(e.String(), maxShown))
		}
		return &GroupBy{e}
	case "coalesce":
		p.advance()
		p.expect("(")
		p.expect(")")
		return &Coalesce{}
	case "select":
		p.advance()
		return &Select{p.fields()}
	case "order":
		p.advance()
		return p.orderBy()
	}
	if slices.Index(secondNames[:], word) >= 0 {
		p.fail(pos, "`%s` needs series: put a function such as `rate()` before it", word)
	} else if fix := mistakes[word]; fix != "" {
		p.fail(pos, "unknown stage %q: %s", word, fix)
	} else if near := nearest(word, stageWords); near != "" {
		p.fail(pos, "unknown stage %q: did you mean %q?", word, near)
	} else {
		p.fail(pos, "found `%s`, expected `{`: conditions go in braces, as in `{ name = \"GET /\" }`", shorten.Runes(word, maxShown))
	}
	return nil
}

func (p *parser) aggregate(pos int, f AggregateFunc) *Aggregate {
	a := &Aggregate{Func: f}
	p.expect("(")
	if f != Count {
		if p.symbol(")") {
			p.fail(p.tok.pos, "`%s` needs a field, as in `%s(duration)`", f, f)
		}
		a.Expr = p.fieldExpr(0)
		t := typeOf(a.Expr)
		if p.err == nil && !refersToSpan(a.Expr) {
			p.fail(pos, "%s() needs a field of the span: `%s` is the same for all spans", f, shorten.Runes(a.Expr.String(), maxShown))
		}
		if f != CountDistinct && t != anyType && !t.number() {
			p.fail(pos, "%s() needs a number, and `%s` is %s", f, shorten.Runes(a.Expr.String(), maxShown), t.article())
		}
	}
	p.expect(")")
	return a
}

// orderBy reads what follows `order`.
func (p *parser) orderBy() *OrderBy {
	o := &OrderBy{}
	if !p.word("by") {
		p.unexpected("`by`")
	}
	p.advance()
	key := slices.Index(orderNames[:], p.tok.text)
	if key < 0 {
		p.unexpected("`start`, `duration` or `errors`")
		return o
	}
	o.Key = OrderKey(key)
	p.advance()
	if o.Asc = p.word("asc"); o.Asc || p.word("desc") {
		p.advance()
	}
	if p.word("limit") {
		p.advance()
		o.Limit = p.count("a limit", 1, 1<<31-1)
	}
	return o
}

// count reads an integer in [low, high].
func (p *parser) count(what string, low, high int64) int {
	t := p.tok
	if t.kind != tokenValue || t.value.Type != Int || t.value.N < low || t.value.N > high {
		p.unexpected(what + " from " + strconv.FormatInt(low, 10) + " to " + strconv.FormatInt(high, 10))
	}
	p.advance()
	return int(t.value.N)
}
