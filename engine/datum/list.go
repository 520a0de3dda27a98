package datum

import "github.com/clewtrace/clew/querier/traceql"

// A span has a field of its events or links several times, and so it has attributes that
// are lists. Fields of events have a place for each event, and those of links for each
// link; what an event lacks is nil there. An operation on several lists goes
// element by element, so that it combines fields of the same event; a single value is combined
// with every element.

// IsMissing is true of what no element of a list has in its place.
func IsMissing(v *traceql.Value) bool { return v.Type == traceql.Nil || v.Type == Opaque }

// ElementAt returns what a value has in a place. A value that is no list has itself everywhere.
func ElementAt(v *traceql.Value, place int) *traceql.Value {
	switch {
	case v.Type != traceql.Array:
		return v
	case place < len(v.A):
		return &v.A[place]
	}
	return None
}

// Len is how many places a value has; 0 if it is no list.
func Len(v *traceql.Value) int {
	if v.Type != traceql.Array {
		return 0
	}
	return len(v.A)
}

// AnyElement reports whether an element fits; if all is true, whether all do that are
// there, and there is one.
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

// compareLists is compare where one side or both are lists.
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

// calculateLists is arithmetic where one side or both are lists. It stays
// out of arithmetic, which mostly has none, and would take longer.
//
//go:noinline
func calculateLists(op traceql.Op, a, b *traceql.Value) traceql.Value {
	return listOfResults(max(Len(a), Len(b)), func(i int, out *traceql.Value) { Arithmetic(op, ElementAt(a, i), ElementAt(b, i), out) })
}

// Negate is -v, nil if that has no value.
func Negate(v *traceql.Value) traceql.Value {
	switch {
	case v.Type == traceql.Array:
		return listOfResults(len(v.A), func(i int, out *traceql.Value) { *out = Negate(&v.A[i]) })
	case !IsNumeric(v.Type):
		return traceql.Value{}
	}
	return traceql.Value{Type: v.Type, N: -v.N, F: -v.F}
}

// listOfResults returns a list of n results, or nil if all are.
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
