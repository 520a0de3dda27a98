package traceql

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/attrname"
)

// String returns the canonical text of the query. Parsing that text gives an equal tree.

func (q *Query) String() string {
	var b []byte
	if q.Metrics != nil {
		b = appendMetrics(b, q.Metrics)
	} else {
		b = q.Pipeline.append(b)
	}
	for i, h := range q.Hints {
		b = append(b, []string{" with (", ", "}[min(i, 1)]...)
		b = append(append(append(b, h.Name...), '='), h.Value.String()...)
	}
	if len(q.Hints) > 0 {
		b = append(b, ')')
	}
	return string(b)
}

func (p *Pipeline) String() string     { return string(p.append(nil)) }
func (f *Filter) String() string       { return string(appendSpanset(nil, f)) }
func (o *SpansetOp) String() string    { return string(appendSpanset(nil, o)) }
func (f *ScalarFilter) String() string { return string(appendStage(nil, f)) }
func (g *GroupBy) String() string      { return string(appendStage(nil, g)) }
func (c *Coalesce) String() string     { return string(appendStage(nil, c)) }
func (s *Select) String() string       { return string(appendStage(nil, s)) }
func (o *OrderBy) String() string      { return string(appendStage(nil, o)) }
func (a *Aggregate) String() string    { return string(appendScalar(nil, a, 0)) }
func (o *ScalarOp) String() string     { return string(appendScalar(nil, o, 0)) }
func (l *Literal) String() string      { return l.Value.String() }
func (f *Field) String() string        { return string(appendField(nil, f, 0)) }
func (u *Unary) String() string        { return string(appendField(nil, u, 0)) }
func (o *Binary) String() string       { return string(appendField(nil, o, 0)) }

func (m *MetricsPipeline) String() string { return string(appendMetrics(nil, m)) }
func (o *MetricsOp) String() string       { return string(appendMetrics(nil, o)) }

func (p *Pipeline) append(b []byte) []byte {
	for i, s := range p.Stages {
		if i > 0 {
			b = append(b, " | "...)
		}
		b = appendStage(b, s)
	}
	return b
}

func appendStage(b []byte, s Stage) []byte {
	switch s := s.(type) {
	case SpansetExpr:
		return appendSpanset(b, s)
	case *ScalarFilter:
		b = appendScalar(b, s.L, levelCompare+1)
		b = appendOp(b, s.Op)
		return appendScalar(b, s.R, levelCompare+1)
	case *GroupBy:
		return append(appendField(append(b, "by("...), s.Expr, 0), ')')
	case *Coalesce:
		return append(b, "coalesce()"...)
	case *Select:
		return append(appendFields(append(b, "select("...), s.Fields), ')')
	case *OrderBy:
		b = append(append(b, "order by "...), s.Key.String()...)
		if s.Asc {
			b = append(b, " asc"...)
		}
		if s.Limit > 0 {
			b = strconv.AppendInt(append(b, " limit "...), int64(s.Limit), 10)
		}
	}
	return b
}

func appendOp(b []byte, o Op) []byte {
	return append(append(append(b, ' '), symbols[o]...), ' ')
}

func appendSpanset(b []byte, e SpansetExpr) []byte {
	switch e := e.(type) {
	case *Pipeline:
		return append(e.append(append(b, '(')), ')')
	case *Filter:
		if l, ok := e.Expr.(*Literal); ok && l.Value.Type == Bool && l.Value.N == 1 {
			return append(b, "{ }"...)
		}
		return append(appendField(append(b, "{ "...), e.Expr, 0), " }"...)
	case *SpansetOp:
		b = appendOperand(b, e.L, e.Op.level())
		b = appendOp(b, e.Op)
		return appendOperand(b, e.R, e.Op.level()+1)
	}
	return b
}

// appendOperand parenthesizes a spanset operation if its precedence is below level.
func appendOperand(b []byte, e SpansetExpr, level int) []byte {
	if o, ok := e.(*SpansetOp); ok && o.Op.level() < level {
		return append(appendSpanset(append(b, '('), e), ')')
	}
	return appendSpanset(b, e)
}

func appendScalar(b []byte, e ScalarExpr, level int) []byte {
	switch e := e.(type) {
	case *Literal:
		return append(b, e.Value.String()...)
	case *Aggregate:
		b = append(append(b, e.Func.String()...), '(')
		if e.Expr != nil {
			b = appendField(b, e.Expr, 0)
		}
		return append(b, ')')
	case *ScalarOp:
		if e.Op.level() < level {
			return append(appendScalar(append(b, '('), e, 0), ')')
		}
		left, right := e.Op.sides()
		return appendScalar(appendOp(appendScalar(b, e.L, left), e.Op), e.R, right)
	}
	return b
}

// sides returns the minimum precedence that each operand of an operator must have to need no parentheses.
func (o Op) sides() (left, right int) {
	if o == OpPow {
		return o.level() + 1, o.level()
	}
	return o.level(), o.level() + 1
}

func appendField(b []byte, e FieldExpr, level int) []byte {
	own := levelPow + 1
	switch e := e.(type) {
	case *Binary:
		own = e.Op.level()
	case *Unary:
		own = levelUnary
	case *Literal:
		if e.Value.String()[0] == '-' && e.Value.Type != String {
			own = levelUnary
		}
	}
	if own < level {
		return append(appendField(append(b, '('), e, 0), ')')
	}
	switch e := e.(type) {
	case *Literal:
		b = append(b, e.Value.String()...)
	case *Field:
		b = e.append(b)
	case *Has:
		b = append(b, e.String()...)
	case *Unary:
		b = appendField(append(b, symbols[e.Op]...), e.X, levelUnary+1)
	case *Binary:
		left, right := e.Op.sides()
		b = appendField(appendOp(appendField(b, e.L, left), e.Op), e.R, right)
	}
	return b
}

func appendFields(b []byte, fields []*Field) []byte {
	for i, f := range fields {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = f.append(b)
	}
	return b
}

func (f *Field) append(b []byte) []byte {
	if f.Intrinsic != NotIntrinsic {
		if f.Parent {
			return append(append(b, "parent."...), f.Intrinsic.scoped()...)
		}
		return append(b, f.Intrinsic.String()...)
	}
	if f.Parent {
		b = append(b, "parent"...)
	}
	if f.Scope != ScopeNone {
		if f.Parent {
			b = append(b, '.')
		}
		b = append(b, f.Scope.String()...)
	}
	b = append(b, '.')
	if !f.needsQuotes() {
		return append(b, f.Name...)
	}
	b = append(b, '"')
	for i := range len(f.Name) {
		if f.Name[i] == '"' || f.Name[i] == '\\' {
			b = append(b, '\\')
		}
		b = append(b, f.Name[i])
	}
	return append(b, '"')
}

// needsQuotes reports whether the name would be parsed as something else without quotes.
func (f *Field) needsQuotes() bool {
	if strings.IndexFunc(f.Name, attrname.EndsKey) >= 0 || strings.IndexByte(f.Name, '"') >= 0 || f.Name == "" {
		return true
	}
	if f.Scope != ScopeNone {
		return false
	}
	if !f.Parent {
		return isDigit(f.Name[0])
	}
	end := strings.IndexAny(f.Name, ".:")
	return end >= 0 && (f.Name[end] == ':' || scopeOf(f.Name[:end]) != ScopeNone)
}

func appendMetrics(b []byte, e MetricsExpr) []byte {
	switch e := e.(type) {
	case *Literal:
		return append(b, e.Value.String()...)
	case *MetricsPipeline:
		b = append(e.Pipeline.append(b), " | "...)
		b = append(append(b, e.Func.String()...), '(')
		if e.Attr != nil {
			b = e.Attr.append(b)
		}
		for _, q := range e.Quantiles {
			b = append(append(b, ", "...), floatText(q)...)
		}
		if c := e.Compare; c != nil {
			b = strconv.AppendInt(append(appendSpanset(b, c.Selection), ", "...), int64(c.TopN), 10)
			if c.End > 0 {
				b = strconv.AppendUint(append(b, ", "...), c.Start, 10)
				b = strconv.AppendUint(append(b, ", "...), c.End, 10)
			}
		}
		b = append(b, ')')
		if len(e.By) > 0 {
			b = append(appendFields(append(b, " by ("...), e.By), ')')
		}
		return appendSecond(b, e.Second)
	case *MetricsOp:
		b = appendSeries(b, e.L)
		b = appendOp(b, e.Op)
		return appendSecond(appendSeries(b, e.R), e.Second)
	}
	return b
}

func appendSeries(b []byte, e MetricsExpr) []byte {
	if _, ok := e.(*Literal); ok {
		return appendMetrics(b, e)
	}
	return append(appendMetrics(append(b, '('), e), ')')
}

func appendSecond(b []byte, stages []SecondStage) []byte {
	for _, s := range stages {
		if s.Func == KeepPoints {
			b = append(appendOp(b, s.Op), s.Value.String()...)
			continue
		}
		b = append(append(b, " | "...), secondNames[s.Func]...)
		b = append(strconv.AppendInt(append(b, '('), int64(s.N), 10), ')')
	}
	return b
}

// Text formats the value for labels and lists. It is like String, but does not quote strings and always
// writes numbers in plain digits.
func (v Value) Text() string {
	switch v.Type {
	case String:
		return v.S
	case Int:
		return strconv.FormatInt(v.N, 10)
	case Float:
		return strconv.FormatFloat(v.F, 'f', -1, 64)
	}
	return v.String()
}

// String formats the value as it is written in a query: strings in quotes, durations with units. Arrays,
// which queries cannot contain, are written in brackets.
func (v Value) String() string {
	switch v.Type {
	case Int:
		if v.N == math.MinInt64 {
			return "minInt"
		}
		return strconv.FormatInt(v.N, 10)
	case Float:
		return floatText(v.F)
	case String:
		return strconv.Quote(v.S)
	case Bool:
		return strconv.FormatBool(v.N != 0)
	case Duration:
		return durationText(v.N)
	case Status:
		return nameOf(statusNames[:], v.N)
	case Kind:
		return nameOf(kindNames[:], v.N)
	case Array:
		var parts []string
		for _, e := range v.A {
			parts = append(parts, e.String())
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return "nil"
}

// nameOf returns the name of a status or a kind, or its number if OTLP does not define it.
func nameOf(names []string, n int64) string {
	if n >= 0 && n < int64(len(names)) {
		return names[n]
	}
	return strconv.FormatInt(n, 10)
}

func floatText(f float64) string {
	s := strconv.FormatFloat(f, 'g', -1, 64)
	if strings.Trim(s, "-0123456789") == "" {
		s += ".0"
	}
	return s
}

// durationText is like time.Duration.String, but omits trailing zero units: 1h instead of 1h0m0s.
func durationText(n int64) string {
	s := time.Duration(n).String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}
