package datum

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/query/traceql"
)

// AppendKey appends a map key for a value, made of its type and content. Equal values have equal keys. An
// Opaque value has the key of nil.
func AppendKey(dst []byte, v *traceql.Value) []byte {
	if v.Type == Opaque {
		v = None
	}
	dst = append(dst, byte(v.Type))
	switch v.Type {
	case traceql.String:
		dst = binary.AppendUvarint(dst, uint64(len(v.S)))
		return append(dst, v.S...)
	case traceql.Float:
		if v.F != v.F { // NaN has many bit patterns
			return append(dst, 0)
		}
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(v.F))
	case traceql.Array:
		dst = binary.AppendUvarint(dst, uint64(len(v.A)))
		for i := range v.A {
			dst = AppendKey(dst, &v.A[i])
		}
		return dst
	case traceql.Nil:
		return dst
	}
	return binary.BigEndian.AppendUint64(dst, uint64(v.N))
}

// AppendKeys appends the AppendKey of each value.
func AppendKeys(key []byte, values []traceql.Value) []byte {
	for k := range values {
		key = AppendKey(key, &values[k])
	}
	return key
}

// Order is a total order on values: by type, then by value.
func Order(a, b traceql.Value) int {
	// cmp.Or would evaluate every comparison, and this is the inner loop of sorting.
	if a.Type != b.Type {
		return cmp.Compare(a.Type, b.Type)
	}
	if a.N != b.N {
		return cmp.Compare(a.N, b.N)
	}
	if c := cmp.Compare(a.F, b.F); c != 0 {
		return c
	}
	if c := strings.Compare(a.S, b.S); c != 0 || len(a.A)+len(b.A) == 0 {
		return c
	}
	return slices.CompareFunc(a.A, b.A, Order)
}
