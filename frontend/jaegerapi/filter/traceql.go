package filter

import (
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/querier/traceql"
)

// operators maps the comparison operators of filters to those of TraceQL.
var operators = map[string]traceql.Op{"eq": traceql.OpEqual, "gt": traceql.OpGreater, "lt": traceql.OpLess, "gte": traceql.OpGreaterEqual, "lte": traceql.OpLessEqual}

func literal(v traceql.Value) *traceql.Literal { return &traceql.Literal{Value: v} }

func boolLiteral(b bool) *traceql.Literal {
	v := traceql.Value{Type: traceql.Bool}
	if b {
		v.N = 1
	}
	return literal(v)
}

// constant returns the value of a condition that does not depend on the span; known is false for others.
func constant(e traceql.FieldExpr) (is, known bool) {
	l, ok := e.(*traceql.Literal)
	return ok && l.Value.N != 0, ok
}

func and(l, r traceql.FieldExpr) traceql.FieldExpr {
	if is, known := constant(l); known {
		if is {
			return r
		}
		return l
	}
	if is, known := constant(r); known {
		if is {
			return l
		}
		return r
	}
	return &traceql.Binary{Op: traceql.OpAnd, L: l, R: r}
}

func or(l, r traceql.FieldExpr) traceql.FieldExpr {
	if is, known := constant(l); known {
		if is {
			return l
		}
		return r
	}
	if is, known := constant(r); known {
		if is {
			return r
		}
		return l
	}
	return &traceql.Binary{Op: traceql.OpOr, L: l, R: r}
}

func negated(e traceql.FieldExpr) traceql.FieldExpr {
	if is, known := constant(e); known {
		return boolLiteral(!is)
	}
	return &traceql.Unary{Op: traceql.OpNot, X: e}
}

func isSet(f *traceql.Field) traceql.FieldExpr {
	return &traceql.Binary{Op: traceql.OpNotEqual, L: f, R: literal(traceql.Value{})}
}

func anyOf(in []*traceql.Field, say func(*traceql.Field) traceql.FieldExpr) traceql.FieldExpr {
	e := traceql.FieldExpr(boolLiteral(false))
	for _, f := range in {
		e = or(e, say(f))
	}
	return e
}

// validText reports whether a string can be written in a TraceQL query.
func validText(s string) bool { return utf8.ValidString(s) }

// traceQLComparison translates the comparison `f op v`. wide is true for every span that satisfies it, and
// narrow is true only for such spans.
func traceQLComparison(f *traceql.Field, op string, v value) (wide, narrow traceql.FieldExpr) {
	compared := func(v traceql.Value) traceql.FieldExpr {
		return &traceql.Binary{Op: operators[op], L: f, R: literal(v)}
	}
	switch v.kind {
	case untyped:
		if !validText(v.text) {
			return boolLiteral(true), boolLiteral(false)
		}
		narrow = compared(traceql.Value{Type: traceql.String, S: v.text})
		if n, ok := number(v.text); ok {
			narrow = or(narrow, compared(numeric(n)))
		}
		if b, ok := v.as(boolean); ok && op == "eq" {
			narrow = or(narrow, compared(traceql.Value{Type: traceql.Bool, N: b.n}))
		}
		if op == "eq" && strings.HasPrefix(v.text, "[") { // may be the text of a list
			return isSet(f), narrow
		}
		return narrow, narrow
	case text:
		if !validText(v.text) {
			return boolLiteral(true), boolLiteral(false)
		}
		is := traceql.Value{Type: traceql.String, S: v.text}
		if of := enumValues[f.Intrinsic]; of != nil {
			is = of(v.text)
		}
		return compared(is), compared(is)
	case boolean:
		e := compared(traceql.Value{Type: traceql.Bool, N: v.n})
		return e, e
	case duration:
		e := compared(traceql.Value{Type: traceql.Duration, N: v.n})
		return e, e
	case integer, double: // a typed constant; TraceQL compares integers and floats with each other
		if v.f-v.f == 0 {
			return compared(numeric(v)), boolLiteral(false)
		}
	}
	return boolLiteral(true), boolLiteral(false)
}

func numeric(v value) traceql.Value {
	if v.kind == integer {
		return traceql.Value{Type: traceql.Int, N: v.n}
	}
	return traceql.Value{Type: traceql.Float, F: v.f}
}
