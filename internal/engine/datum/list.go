package datum

import "github.com/clewtrace/clew/querier/traceql"

// Event fields, link fields and array attributes have several values per span. An event field is a list
// with one element per event, which is nil if the event lacks the field. Link fields work the same way. An
// operation on two lists works element by element, so that it combines fields of the same event. A single
// value is combined with every element.

// IsMissing reports whether a list element is nil or Opaque.
func IsMissing(v *traceql.Value) bool { return v.Type == traceql.Nil || v.Type == Opaque }

// ElementAt returns an element of a list, or nil past its end. A value that is not a list is returned for
// every index.
func ElementAt(v *traceql.Value, place int) *traceql.Value {
	switch {
	case v.Type != traceql.Array:
		return v
	case place < len(v.A):
		return &v.A[place]
	}
	return None
}

// Len returns the length of a list, or 0 if v is not a list.
func Len(v *traceql.Value) int {
	if v.Type != traceql.Array {
		return 0
	}
	return len(v.A)
}

// AnyElement reports whether any element fits. If all is true, it reports instead whether there is an
// element and all elements fit. Missing elements are skipped.
func AnyElement(all bool, list []traceql.Value, fits func(*traceql.Value) bool) bool {
	some := false
	for i := range list {
		if IsMissing(&list[i]) {
			continue
		}
		if some = true; fits(&list[i]) != all {
			return !all
		}
	}
	return all && some
}

// compareLists is Compare for the case that one or both operands are lists.
func compareLists(op traceql.Op, a, b *traceql.Value) bool {
	all, some := op == traceql.OpNotEqual, false
	for i := range max(Len(a), Len(b)) {
		x, y := ElementAt(a, i), ElementAt(b, i)
		if IsMissing(x) || IsMissing(y) {
			continue
		}
		if some = true; Compare(op, x, y) != all {
			return !all
		}
	}
	return all && some
}

// calculateLists is Arithmetic for the case that one or both operands are lists. Lists are rare, and
// inlining this function would slow down the common case.
//
//go:noinline
func calculateLists(op traceql.Op, a, b *traceql.Value) traceql.Value {
	return listOfResults(max(Len(a), Len(b)), func(i int, out *traceql.Value) { Arithmetic(op, ElementAt(a, i), ElementAt(b, i), out) })
}

// Join returns the texts of two values as one string, or nil if one is no string, number or boolean.
func Join(a, b *traceql.Value) traceql.Value {
	hasText := func(t traceql.Type) bool { return t == traceql.String || t == traceql.Bool || IsNumeric(t) }
	switch {
	case a.Type == traceql.Array || b.Type == traceql.Array:
		return listOfResults(max(Len(a), Len(b)), func(i int, out *traceql.Value) { *out = Join(ElementAt(a, i), ElementAt(b, i)) })
	case !hasText(a.Type) || !hasText(b.Type):
		return traceql.Value{}
	}
	return traceql.Value{Type: traceql.String, S: a.Text() + b.Text()}
}

// Negate returns -v, or nil if v is not numeric.
func Negate(v *traceql.Value) traceql.Value {
	switch {
	case v.Type == traceql.Array:
		return listOfResults(len(v.A), func(i int, out *traceql.Value) { *out = Negate(&v.A[i]) })
	case !IsNumeric(v.Type):
		return traceql.Value{}
	}
	return traceql.Value{Type: v.Type, N: -v.N, F: -v.F}
}

// listOfResults returns a list of n results, or nil if all results are nil.
func listOfResults(n int, result func(i int, out *traceql.Value)) traceql.Value {
	out, some := traceql.Value{Type: traceql.Array, A: make([]traceql.Value, n)}, false
	for i := range out.A {
		result(i, &out.A[i])
		some = some || out.A[i].Type != traceql.Nil
	}
	if !some {
		return traceql.Value{}
	}
	return out
}

// EachNumber calls yield for a number, or for each number in a list.
func EachNumber(v *traceql.Value, yield func(*traceql.Value)) {
	switch {
	case IsNumeric(v.Type):
		yield(v)
	case v.Type == traceql.Array:
		for i := range v.A {
			EachNumber(&v.A[i], yield)
		}
	}
}
