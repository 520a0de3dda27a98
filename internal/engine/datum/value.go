// Package datum implements the values of TraceQL: conversion from stored values, comparison, arithmetic,
// lists, ordering and map keys. It works on traceql.Value and knows nothing of batches.
package datum

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Opaque is the type of maps and bytes, which TraceQL cannot express. Such a value is not nil, and every
// comparison with it is false.
const Opaque = traceql.Type(255)

// FromAttribute converts a stored attribute to a TraceQL value.
func FromAttribute(v *storage.Value) traceql.Value {
	switch v.Type {
	case storage.None:
		return traceql.Value{}
	case storage.Text:
		return traceql.Value{Type: traceql.String, S: v.Text}
	case storage.Bool:
		return traceql.Value{Type: traceql.Bool, N: int64(v.Num)}
	case storage.Int:
		return traceql.Value{Type: traceql.Int, N: int64(v.Num)}
	case storage.Double:
		return traceql.Value{Type: traceql.Float, F: math.Float64frombits(v.Num)}
	case storage.List:
		return attributeList(v)
	}
	return traceql.Value{Type: Opaque}
}

// attributeList converts a stored list. As in Tempo, a list with a single element becomes that element.
func attributeList(v *storage.Value) traceql.Value {
	out := FromList(v, FromAttribute)
	if len(out.A) == 1 && !IsMissing(&out.A[0]) {
		return out.A[0]
	}
	return out
}

// FromList converts a stored list element by element.
func FromList(v *storage.Value, element func(*storage.Value) traceql.Value) traceql.Value {
	out := traceql.Value{Type: traceql.Array, A: make([]traceql.Value, len(v.List))}
	for i := range v.List {
		out.A[i] = element(&v.List[i])
	}
	return out
}

// FromNumber returns a function that converts a stored integer to a value of type t, such as Duration or
// Kind.
func FromNumber(t traceql.Type) func(*storage.Value) traceql.Value {
	return func(v *storage.Value) traceql.Value { return traceql.Value{Type: t, N: int64(v.Num)} }
}

// FromID converts a stored ID to a hexadecimal string.
func FromID(v *storage.Value) traceql.Value {
	return traceql.Value{Type: traceql.String, S: hex.EncodeToString([]byte(v.Text))}
}

// Expressible returns v with Opaque values replaced by nil.
func Expressible(v *traceql.Value) traceql.Value {
	if v.Type == Opaque {
		return traceql.Value{}
	}
	if v.Type != traceql.Array { // a reused result may still hold an earlier list in A
		return traceql.Value{Type: v.Type, N: v.N, F: v.F, S: v.S}
	}
	if !slices.ContainsFunc(v.A, func(e traceql.Value) bool { return e.Type == Opaque || e.Type == traceql.Array }) {
		return *v
	}
	out := traceql.Value{Type: traceql.Array, A: make([]traceql.Value, len(v.A))}
	for i := range v.A {
		out.A[i] = Expressible(&v.A[i])
	}
	return out
}

// IsNumeric reports whether t is Int, Duration or Float.
func IsNumeric(t traceql.Type) bool {
	return t == traceql.Int || t == traceql.Duration || t == traceql.Float
}

// Float returns a numeric value as a float.
func Float(v *traceql.Value) float64 {
	if v.Type == traceql.Float {
		return v.F
	}
	return float64(v.N)
}

// Compare reports whether `a op b` holds, where op is one of = != < <= > >=. Values of incompatible types
// are neither equal nor unequal.
func Compare(op traceql.Op, a, b *traceql.Value) bool {
	switch {
	case a.Type == traceql.Nil || b.Type == traceql.Nil:
		return false
	case a.Type == traceql.Array || b.Type == traceql.Array:
		return compareLists(op, a, b)
	case a.Type == traceql.String && b.Type == traceql.String:
		return holds(op, strings.Compare(a.S, b.S))
	case a.Type == traceql.Float && IsNumeric(b.Type), b.Type == traceql.Float && IsNumeric(a.Type):
		return HoldsFloat(op, Float(a), Float(b))
	case IsNumeric(a.Type) && IsNumeric(b.Type):
		return holds(op, cmp.Compare(a.N, b.N))
	case a.Type == b.Type && (a.Type == traceql.Bool || a.Type == traceql.Status || a.Type == traceql.Kind):
		return (op == traceql.OpEqual || op == traceql.OpNotEqual) && holds(op, cmp.Compare(a.N, b.N))
	}
	return false
}

func holds(op traceql.Op, order int) bool {
	switch op {
	case traceql.OpEqual:
		return order == 0
	case traceql.OpNotEqual:
		return order != 0
	case traceql.OpLess:
		return order < 0
	case traceql.OpLessEqual:
		return order <= 0
	case traceql.OpGreater:
		return order > 0
	case traceql.OpGreaterEqual:
		return order >= 0
	}
	return false
}

// HoldsFloat reports whether `a op b` holds for floats. With NaN, only != holds.
func HoldsFloat(op traceql.Op, a, b float64) bool {
	if math.IsNaN(a) || math.IsNaN(b) {
		return op == traceql.OpNotEqual
	}
	return holds(op, cmp.Compare(a, b))
}

// Arithmetic sets out to `a op b`, or to nil if that is undefined. out must be zero or an earlier result.
// Two integers give an integer, except with ^. Other numbers give a float.
func Arithmetic(op traceql.Op, a, b, out *traceql.Value) {
	if out.A != nil { // left over from an earlier row that had a list
		out.A = nil
	}
	switch {
	case !IsNumeric(a.Type) || !IsNumeric(b.Type):
		if *out = (traceql.Value{}); a.Type == traceql.Array || b.Type == traceql.Array {
			*out = calculateLists(op, a, b)
		}
	case a.Type == traceql.Int && b.Type == traceql.Int && op != traceql.OpPow:
		integers(op, a.N, b.N, out)
	default:
		out.Type, out.N, out.F = traceql.Float, 0, floats(op, Float(a), Float(b))
	}
}

func floats(op traceql.Op, a, b float64) float64 {
	switch op {
	case traceql.OpAdd:
		return a + b
	case traceql.OpSub:
		return a - b
	case traceql.OpMul:
		return a * b
	case traceql.OpDiv:
		return a / b
	case traceql.OpMod:
		return math.Mod(a, b)
	}
	return math.Pow(a, b)
}

// integers does integer arithmetic, which wraps around on overflow. Division by 0 gives nil.
func integers(op traceql.Op, a, b int64, out *traceql.Value) {
	out.Type, out.F = traceql.Int, 0
	switch op {
	case traceql.OpAdd:
		out.N = a + b
	case traceql.OpSub:
		out.N = a - b
	case traceql.OpMul:
		out.N = a * b
	case traceql.OpDiv, traceql.OpMod:
		switch {
		case b == 0:
			out.Type, out.N = traceql.Nil, 0
		case op == traceql.OpDiv:
			out.N = a / b
		default:
			out.N = a % b
		}
	}
}

// Clone returns a deep copy of a value, which does not refer to the memory of a batch.
func Clone(v traceql.Value) traceql.Value {
	v.S = strings.Clone(v.S)
	if v.A != nil {
		list := make([]traceql.Value, len(v.A))
		for i := range v.A {
			list[i] = Clone(v.A[i])
		}
		v.A = list
	}
	return v
}

// None is the nil value. It must not be modified.
var None = new(traceql.Value)
