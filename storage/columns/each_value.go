package columns

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// EachValueOnWire calls yield for every attribute value that any query can find in the wire form of a
// resource, a scope, or a span's events or links. That includes the values of repeated keys. The arguments
// of yield are as for ValueOf. It may yield a value twice.
func EachValueOnWire(of storage.FieldOf, raw []byte, yield func(typ ValueType, bits uint64, val []byte)) {
	at := attributesOnWire[of]
	for i := 0; i < len(raw); {
		f, n := trace.NextField(raw, i)
		if n < 0 {
			return
		}
		if f.Num == at[0] && f.Wire == 2 && !eachValueIn(f.Data, at[1], yield) {
			// Searches read a KeyValue with repeated fields differently than columns do.
			trace.EachAttribute(raw[i:n], at[0], at[1], func(_, value []byte) bool {
				if typ, v, ok := parseAnyValue(value); ok {
					yield(typ, v.bits, v.data)
				}
				return true
			})
		}
		i = n
	}
}

// eachValueIn calls yield for each KeyValue in field num of a message. usual is false if one of them needed
// parseKeyValue.
func eachValueIn(b []byte, num uint32, yield func(ValueType, uint64, []byte)) (usual bool) {
	usual = true
	for i := 0; i < len(b); {
		if b[i] == byte(num<<3|2) {
			if _, typ, v, size := usualAttr(b[i:]); size > 0 {
				yield(typ, v.bits, v.data)
				i += size
				continue
			}
		}
		f, n := trace.NextField(b, i)
		if n < 0 {
			break
		}
		if i = n; f.Num == num && f.Wire == 2 {
			usual = false
			if _, typ, v, ok := parseKeyValue(f.Data); ok {
				yield(typ, v.bits, v.data)
			}
		}
	}
	return usual
}
