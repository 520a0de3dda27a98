package datum

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// AppendKey appends a map key for a value, made of its type and content. Equal values have equal keys. An
// Opaque value has the key of nil. Processes exchange keys and their hashes, so the form must not change.
func AppendKey(dst []byte, v *traceql.Value) []byte {
	if v.Type == Opaque {
		v = None
	}
	if v.Type == traceql.String {
		return AppendTextKey(dst, v.S)
	}
	dst = append(dst, byte(v.Type))
	switch v.Type {
	case traceql.Float:
		if v.F != v.F { // NaN has many bit patterns
			return binary.BigEndian.AppendUint64(dst, math.Float64bits(math.NaN()))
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

// AppendTextKey is AppendKey for a string.
func AppendTextKey(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(append(dst, byte(traceql.String)), uint64(len(text)))
	return append(dst, text...)
}

// ReadKey reverses AppendKey, and returns what follows the key. Strings in the value refer to it. ok is false if
// the key is invalid, and rest is then empty.
func ReadKey(key string) (v traceql.Value, rest string, ok bool) {
	const maxDepth = 1 << 16 // far more than a span can have
	return readKey(key, maxDepth)
}

func readKey(key string, depth int) (v traceql.Value, rest string, ok bool) {
	if key == "" || depth == 0 {
		return v, "", false
	}
	v.Type = traceql.Type(key[0])
	rest = key[1:]
	if v.Type == traceql.Nil {
		return v, rest, true
	}
	if v.Type != traceql.String && v.Type != traceql.Array {
		if len(rest) < 8 {
			return v, "", false
		}
		n := binary.BigEndian.Uint64([]byte(rest[:8]))
		if v.Type == traceql.Float {
			v.F = math.Float64frombits(n)
		} else {
			v.N = int64(n)
		}
		return v, rest[8:], true
	}
	length, size := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
	if size <= 0 || length > uint64(len(rest)-size) {
		return v, "", false
	}
	rest = rest[size:]
	if v.Type == traceql.String {
		v.S = rest[:length]
		return v, rest[length:], true
	}
	v.A = []traceql.Value{}
	for range length {
		var element traceql.Value
		if element, rest, ok = readKey(rest, depth-1); !ok {
			return v, "", false
		}
		v.A = append(v.A, element)
	}
	return v, rest, true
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
