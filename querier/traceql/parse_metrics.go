package traceql

import (
	"math"
	"slices"
)

// metrics reads a metrics function that aggregates the spans of pipe.
func (p *parser) metrics(pipe *Pipeline, f MetricsFunc) *MetricsPipeline {
	m := &MetricsPipeline{Pipeline: pipe, Func: f}
	p.advance()
	p.expect("(")
	switch f {
	case Rate, CountOverTime:
	case CompareOverTime:
		m.Compare = p.compare()
	case CountDistinctOverTime:
		m.Attr = p.field()
	default:
		pos := p.tok.pos
		m.Attr = p.field()
		if t := typeOf(m.Attr); t != anyType && !t.number() {
			p.fail(pos, "%s needs a number, and `%s` is %s", f, m.Attr, t.article())
		}
		if f == QuantileOverTime {
			m.Quantiles = p.quantiles()
		}
	}
	p.expect(")")
	if pos := p.tok.pos; p.word("by") {
		p.advance()
		m.By = p.fields()
		if f == CompareOverTime {
			p.fail(pos, "`compare` takes no `by`")
		}
		if len(m.By) > p.limits.By {
			p.fail(pos, "`by` has %d fields, more than the %d that are allowed", len(m.By), p.limits.By)
		}
	}
	return m
}

func (p *parser) quantiles() (list []float64) {
	for p.accept(",") {
		t := p.tok
		q := t.value.float()
		if t.kind != tokenValue || t.value.Type != Int && t.value.Type != Float || q > 1 {
			p.unexpected("a quantile from 0 to 1")
		}
		p.advance()
		list = append(list, q)
	}
	if len(list) == 0 {
		p.unexpected("`,` and a quantile from 0 to 1")
	}
	return list
}

func (p *parser) compare() *Compare {
	c := &Compare{Selection: p.filter(), TopN: 10}
	if p.accept(",") {
		c.TopN = p.count("a number of values", 1, 1000)
		if p.accept(",") {
			pos := p.tok.pos
			c.Start = uint64(p.count("a start in nanoseconds", 0, math.MaxInt64))
			p.expect(",")
			c.End = uint64(p.count("an end in nanoseconds", 0, math.MaxInt64))
			if p.err == nil && c.End <= c.Start && c.End+c.Start > 0 {
				p.fail(pos, "the end of the selection, %d, is not after its start, %d", c.End, c.Start)
			}
		}
	}
	return c
}

// secondStages reads `| topk(3)`, `| bottomk(3)` and comparisons with a number.
func (p *parser) secondStages(e any) MetricsExpr {
	s, ok := e.(series)
	if !ok {
		return nil
	}
	for p.err == nil {
		pos := p.tok.pos
		o := operators[p.tok.text].field
		switch {
		case p.tok.kind == tokenSymbol && o.compares() && o != OpRegex && o != OpNotRegex:
			p.advance()
			l, ok := p.stageExpr(levelCompare + 1).(*Literal)
			if !ok {
				p.fail(pos, "series are compared with a number or a duration")
				return s
			}
			*s.second() = append(*s.second(), SecondStage{Func: KeepPoints, Op: o, Value: l.Value})
		case p.accept("|"):
			f := slices.Index(secondNames[:], p.tok.text)
			if f < 0 {
				p.unexpected("`topk` or `bottomk`: no other stage can follow a metrics function")
				return s
			}
			p.advance()
			p.expect("(")
			n := p.count("a number", 1, 1<<31-1)
			p.expect(")")
			*s.second() = append(*s.second(), SecondStage{Func: SecondFunc(f), N: n})
		default:
			return s
		}
		if m, ok := s.(*MetricsPipeline); ok && m.Func == CompareOverTime {
			p.fail(pos, "nothing can follow `compare`")
		}
	}
	return s
}

// joinSeries builds an arithmetic expression of series and numbers.
func (p *parser) joinSeries(t token, left, right any) any {
	o := operators[t.text].field
	if o != OpAdd && o != OpSub && o != OpMul && o != OpDiv {
		p.fail(t.pos, "series are joined with `+`, `-`, `*` and `/`, not with `%s`", t.text)
	}
	for _, side := range []any{left, right} {
		switch e := side.(type) {
		case *MetricsPipeline:
			if e.Func == CompareOverTime {
				p.fail(t.pos, "`compare` cannot be used in arithmetic")
			}
		case *MetricsOp:
		case *Literal:
			if e.Value.Type == Duration {
				p.fail(t.pos, "arithmetic on series cannot use a duration: write %v for `%s`", float64(e.Value.N)/1e9, e)
			}
		default:
			p.fail(t.pos, "`%s` needs series or a number on both sides", t.text)
		}
	}
	if p.err != nil {
		return left
	}
	return &MetricsOp{Op: o, L: left.(MetricsExpr), R: right.(MetricsExpr)}
}
