package traceqltest

import (
	"encoding/hex"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
)

func boolean(b bool) traceql.Value {
	if b {
		return traceql.Value{Type: traceql.Bool, N: 1}
	}
	return traceql.Value{Type: traceql.Bool}
}

func text(s string) traceql.Value { return traceql.Value{Type: traceql.String, S: s} }

func integer(n int64) traceql.Value { return traceql.Value{Type: traceql.Int, N: n} }

func duration(from, to uint64) traceql.Value {
	return traceql.Value{Type: traceql.Duration, N: int64(to - from)}
}

// unless returns v, or nil if none is true.
func unless(none bool, v traceql.Value) traceql.Value {
	if none {
		return traceql.Value{}
	}
	return v
}

// field is the value of a field of a span.
func (s *span) field(f *traceql.Field) traceql.Value {
	if f.Parent {
		if s.parent == nil {
			return traceql.Value{}
		}
		own := *f
		own.Parent = false
		return s.parent.field(&own)
	}
	t := &s.tree.summary
	switch f.Intrinsic {
	case traceql.SpanDuration:
		return duration(s.start, s.end)
	case traceql.SpanName:
		return text(s.name)
	case traceql.SpanOperation:
		return text(s.operation)
	case traceql.SpanEnvironment:
		return text(s.environment())
	case traceql.SpanClass:
		return text(string(derived.ClassOf(s.facts, int32(s.kind), !s.names.IsZero())))
	case traceql.SpanOutcome:
		return text(string(s.facts.Outcome()))
	case traceql.SpanCode:
		if s.facts.Code() == 0 {
			return traceql.Value{}
		}
		return traceql.Value{Type: traceql.Int, N: int64(s.facts.Code())}
	case traceql.SpanWeight:
		return traceql.Value{Type: traceql.Float, F: weightOf(s.traceState)}
	case traceql.SpanStatus:
		return traceql.Value{Type: traceql.Status, N: s.status}
	case traceql.SpanStatusMessage:
		return unless(s.message == "", text(s.message))
	case traceql.SpanKind:
		return traceql.Value{Type: traceql.Kind, N: s.kind}
	case traceql.SpanID:
		return text(hex.EncodeToString(s.id[:]))
	case traceql.SpanParentID:
		return unless(s.names.IsZero(), text(hex.EncodeToString(s.names[:])))
	case traceql.SpanChildCount:
		return integer(int64(len(s.children)))
	case traceql.TraceDuration:
		return duration(t.Start, t.End)
	case traceql.TraceRootName:
		return unless(!t.HasRoot, text(t.RootName))
	case traceql.TraceRootService:
		return unless(!t.HasRoot, text(t.RootService))
	case traceql.TraceID:
		return text(hex.EncodeToString(t.ID[:]))
	case traceql.InstrumentationName:
		return unless(s.scope[0] == "", text(s.scope[0]))
	case traceql.InstrumentationVersion:
		return unless(s.scope[1] == "", text(s.scope[1]))
	case traceql.NestedSetLeft:
		return integer(s.left)
	case traceql.NestedSetRight:
		return integer(s.right)
	case traceql.NestedSetParent:
		switch {
		case s.parent != nil:
			return integer(s.parent.left)
		case s.names.IsZero():
			return integer(-1)
		}
		return integer(0)
	case traceql.NotIntrinsic:
		return s.attribute(f)
	}
	return s.perEvent(f)
}

// The attributes of a resource that name its environment.
const environmentKey, olderEnvironmentKey = "deployment.environment.name", "deployment.environment"

// environment follows docs/environments.md for the values that random spans have.
func (s *span) environment() string {
	for _, key := range []string{environmentKey, olderEnvironmentKey} {
		v := s.attributes[traceql.ScopeResource][key]
		if v.Type == traceql.String && v.S != "" {
			return strings.Replace(v.S, "<none>", "(none)", 1)
		}
	}
	return ""
}

func (s *span) attribute(f *traceql.Field) traceql.Value {
	switch f.Scope {
	case traceql.ScopeNone:
		if v := s.attributes[traceql.ScopeSpan][f.Name]; v.Type != traceql.Nil {
			return v
		}
		return s.attributes[traceql.ScopeResource][f.Name]
	case traceql.ScopeEvent, traceql.ScopeLink:
		return s.perEvent(f)
	case traceql.ScopeTrace:
		return s.ofTrace(f.Name)
	}
	return s.attributes[f.Scope][f.Name]
}

// perEvent is the value of a field of events or links.
func (s *span) perEvent(f *traceql.Field) traceql.Value {
	a, there := traceql.Value{Type: traceql.Array}, false
	add := func(v traceql.Value) {
		there = there || v.Type != traceql.Nil
		a.A = append(a.A, expressible(v))
	}
	for _, e := range s.events {
		switch {
		case f.Intrinsic == traceql.EventName:
			add(text(e.name))
		case f.Intrinsic == traceql.EventTimeSinceStart:
			add(duration(s.start, e.time))
		case f.Scope == traceql.ScopeEvent:
			add(e.attributes[f.Name])
		}
	}
	for _, l := range s.links {
		switch {
		case f.Intrinsic == traceql.LinkTraceID:
			add(text(l.trace))
		case f.Intrinsic == traceql.LinkSpanID:
			add(text(l.span))
		case f.Scope == traceql.ScopeLink:
			add(l.attributes[f.Name])
		}
	}
	return unless(!there, a)
}

// eval is the value of an expression for a span.
func eval(e traceql.FieldExpr, s *span) traceql.Value {
	switch e := e.(type) {
	case *traceql.Field:
		return s.field(e)
	case *traceql.Literal:
		return e.Value
	case *traceql.Unary:
		x := eval(e.X, s)
		if e.Op == traceql.OpNot {
			return boolean(has(x, false))
		}
		return eachPlace([]traceql.Value{x}, func(v []traceql.Value) traceql.Value {
			if !isNumber(v[0]) {
				return traceql.Value{}
			}
			return traceql.Value{Type: v[0].Type, N: -v[0].N, F: -v[0].F}
		})
	}
	b := e.(*traceql.Binary)
	l, r := eval(b.L, s), eval(b.R, s)
	if b.Joins() {
		return eachPlace([]traceql.Value{l, r}, joinTexts)
	}
	switch b.Op {
	case traceql.OpAnd:
		return boolean(holds(l) && holds(r))
	case traceql.OpOr:
		return boolean(holds(l) || holds(r))
	case traceql.OpAdd, traceql.OpSub, traceql.OpMul, traceql.OpDiv, traceql.OpMod, traceql.OpPow:
		return calculate(b.Op, l, r)
	}
	if isNil(b.L) || isNil(b.R) {
		there := l.Type != traceql.Nil || r.Type != traceql.Nil
		both := isNil(b.L) && isNil(b.R)
		return boolean(!both && there == (b.Op == traceql.OpNotEqual))
	}
	return boolean(compare(b.Op, l, r))
}

func joinTexts(values []traceql.Value) traceql.Value {
	var all strings.Builder
	for _, v := range values {
		if !isNumber(v) && v.Type != traceql.String && v.Type != traceql.Bool {
			return traceql.Value{}
		}
		all.WriteString(v.Text())
	}
	return text(all.String())
}

func isNil(e traceql.FieldExpr) bool {
	l, ok := e.(*traceql.Literal)
	return ok && l.Value.Type == traceql.Nil
}

func holds(v traceql.Value) bool { return has(v, true) }

// has reports whether v is the boolean b, or an array that contains it.
func has(v traceql.Value, b bool) bool {
	return v.Type == traceql.Bool && v.N == boolean(b).N || slices.ContainsFunc(v.A, func(e traceql.Value) bool { return has(e, b) })
}

// inPlaces pairs values element by element. It returns one row per element of the longest array, padding
// shorter arrays with nil and repeating values that are not arrays. Without any array it returns a single
// row.
func inPlaces(values ...traceql.Value) (out [][]traceql.Value) {
	n := -1
	for _, v := range values {
		if v.Type == traceql.Array {
			n = max(n, len(v.A))
		}
	}
	if n < 0 {
		return [][]traceql.Value{values}
	}
	for i := range n {
		row := slices.Clone(values)
		for k, v := range values {
			switch {
			case v.Type == traceql.Array && i < len(v.A):
				row[k] = v.A[i]
			case v.Type == traceql.Array:
				row[k] = traceql.Value{}
			}
		}
		out = append(out, row)
	}
	return out
}

func hasList(values []traceql.Value) bool {
	return slices.ContainsFunc(values, func(v traceql.Value) bool { return v.Type == traceql.Array })
}

// eachPlace applies result to the values. If any value is an array, it does so element by element and
// returns an array.
func eachPlace(values []traceql.Value, result func([]traceql.Value) traceql.Value) traceql.Value {
	if !hasList(values) {
		return result(values)
	}
	a, there := traceql.Value{Type: traceql.Array}, false
	for _, row := range inPlaces(values...) {
		v := eachPlace(row, result)
		there = there || v.Type != traceql.Nil
		a.A = append(a.A, v)
	}
	return unless(!there, a)
}

func isNumber(v traceql.Value) bool {
	return v.Type == traceql.Int || v.Type == traceql.Float || v.Type == traceql.Duration
}

func float(v traceql.Value) float64 {
	if v.Type == traceql.Float {
		return v.F
	}
	return float64(v.N)
}

func calculate(op traceql.Op, l, r traceql.Value) traceql.Value {
	return eachPlace([]traceql.Value{l, r}, func(v []traceql.Value) traceql.Value { return calculateTwo(op, v[0], v[1]) })
}

func calculateTwo(op traceql.Op, l, r traceql.Value) traceql.Value {
	if !isNumber(l) || !isNumber(r) {
		return traceql.Value{}
	}
	if l.Type == traceql.Int && r.Type == traceql.Int {
		switch {
		case op == traceql.OpAdd:
			return integer(l.N + r.N)
		case op == traceql.OpSub:
			return integer(l.N - r.N)
		case op == traceql.OpMul:
			return integer(l.N * r.N)
		case op != traceql.OpPow && r.N == 0:
			return traceql.Value{}
		case op == traceql.OpDiv:
			return integer(l.N / r.N)
		case op == traceql.OpMod:
			return integer(l.N % r.N)
		}
	}
	x, y := float(l), float(r)
	v := traceql.Value{Type: traceql.Float}
	switch op {
	case traceql.OpAdd:
		v.F = x + y
	case traceql.OpSub:
		v.F = x - y
	case traceql.OpMul:
		v.F = x * y
	case traceql.OpDiv:
		v.F = x / y
	case traceql.OpMod:
		v.F = math.Mod(x, y)
	case traceql.OpPow:
		v.F = math.Pow(x, y)
	}
	return v
}

func compare(op traceql.Op, l, r traceql.Value) bool {
	switch {
	case l.Type == traceql.Nil || r.Type == traceql.Nil:
		return false
	case l.Type == traceql.Array || r.Type == traceql.Array:
		pairs, holds := 0, 0
		for _, p := range inPlaces(l, r) {
			if expressible(p[0]).Type == traceql.Nil || expressible(p[1]).Type == traceql.Nil {
				continue
			}
			if pairs++; compare(op, p[0], p[1]) {
				holds++
			}
		}
		if op == traceql.OpNotEqual || op == traceql.OpNotRegex {
			return pairs > 0 && holds == pairs
		}
		return holds > 0
	case l.Type == traceql.String && r.Type == traceql.String:
		switch op {
		case traceql.OpRegex, traceql.OpNotRegex:
			matches := regexp.MustCompile(`(?s)^(?:` + r.S + `)$`).MatchString(l.S)
			return matches == (op == traceql.OpRegex)
		}
		return ordered(op, strings.Compare(l.S, r.S))
	case isNumber(l) && isNumber(r):
		if l.Type != traceql.Float && r.Type != traceql.Float {
			if l.N < r.N {
				return ordered(op, -1)
			} else if l.N > r.N {
				return ordered(op, 1)
			}
			return ordered(op, 0)
		}
		x, y := float(l), float(r)
		switch {
		case x != x || y != y:
			return op == traceql.OpNotEqual
		case x < y:
			return ordered(op, -1)
		case x > y:
			return ordered(op, 1)
		}
		return ordered(op, 0)
	case l.Type == r.Type && (l.Type == traceql.Bool || l.Type == traceql.Status || l.Type == traceql.Kind):
		return op == traceql.OpEqual && l.N == r.N || op == traceql.OpNotEqual && l.N != r.N
	}
	return false
}

// ordered reports whether a comparison operator holds for the sign of a three-way comparison.
func ordered(op traceql.Op, sign int) bool {
	switch op {
	case traceql.OpEqual:
		return sign == 0
	case traceql.OpNotEqual:
		return sign != 0
	case traceql.OpGreater:
		return sign > 0
	case traceql.OpGreaterEqual:
		return sign >= 0
	case traceql.OpLess:
		return sign < 0
	case traceql.OpLessEqual:
		return sign <= 0
	}
	return false // a regular expression on numbers
}
