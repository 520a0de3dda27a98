package columns

import (
	"encoding/binary"
	"strings"
	"unsafe"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// ValueOf returns the value of an attribute as queries see it. bits holds Bool, Int
// and Double, val holds String, Bytes and Any; the result aliases val.
func ValueOf(typ ValueType, bits uint64, val []byte) storage.Value {
	switch typ {
	case String:
		return storage.Value{Type: storage.Text, Text: aliasOf(val)}
	case Bool:
		return storage.Value{Type: storage.Bool, Num: bits}
	case Int:
		return storage.Value{Type: storage.Int, Num: bits}
	case Double:
		return storage.Value{Type: storage.Double, Num: bits}
	case Bytes:
		return storage.Value{Type: storage.Bytes, Text: aliasOf(val)}
	case Any:
		return anyValue(val, 0)
	}
	return storage.Value{}
}

// aliasOf is b as a string, without a copy: b must never change.
func aliasOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// AnyValue decodes an OTLP AnyValue message. The result aliases b. It returns the zero Value if the
// message is malformed or is nested more deeply than a Set accepts.
func AnyValue(b []byte) storage.Value {
	typ, v, ok := parseAnyValue(b)
	if !ok {
		return storage.Value{}
	}
	return ValueOf(typ, v.bits, v.data)
}

// anyValue decodes an AnyValue in any encoding. If several members of the oneof are set, the last wins.
func anyValue(b []byte, depth int) (v storage.Value) {
	if depth > maxDepth {
		return v
	}
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 || f.Num < uint32(len(anyWire)) && f.Wire != anyWire[f.Num] {
			return storage.Value{}
		}
		switch f.Num {
		case 1:
			v = storage.Value{Type: storage.Text, Text: aliasOf(f.Data)}
		case 2:
			v = storage.Value{Type: storage.Bool, Num: min(f.Val, 1)}
		case 3:
			v = storage.Value{Type: storage.Int, Num: f.Val}
		case 4:
			v = storage.Value{Type: storage.Double, Num: f.Val}
		case 5:
			v = storage.Value{Type: storage.List, List: elements(f.Data, depth+1)}
		case 6:
			v = storage.Value{Type: storage.Map, List: mapValues(f.Data, depth+1)}
		case 7:
			v = storage.Value{Type: storage.Bytes, Text: aliasOf(f.Data)}
		}
		i = n
	}
	return v
}

// elements reads an ArrayValue.
func elements(b []byte, depth int) (list []storage.Value) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return list
		}
		if f.Num == 1 && f.Wire == 2 {
			list = append(list, anyValue(f.Data, depth))
		}
		i = n
	}
	return list
}

// mapValues reads the values of a KeyValueList.
func mapValues(b []byte, depth int) (list []storage.Value) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return list
		}
		if f.Num == 1 && f.Wire == 2 {
			list = append(list, anyValue(last(f.Data, 2).Data, depth))
		}
		i = n
	}
	return list
}

// first returns the value of the first KeyValue with the key in field num of b.
func first(b []byte, num uint32, key string) (v storage.Value, ok bool) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return v, false
		}
		if f.Num == num && f.Wire == 2 && !hasOtherKey(f.Data, key) {
			if k, typ, val, sound := parseKeyValue(f.Data); sound && string(k) == key {
				return ValueOf(typ, val.bits, val.data), true
			}
		}
		i = n
	}
	return v, false
}

// hasOtherKey reports whether a KeyValue has the usual form, a short key and then one value, and is not that of key.
func hasOtherKey(b []byte, key string) bool {
	const keyTag = 1<<3 | 2
	const valueTag = 2<<3 | 2
	if len(b) < 2 || b[0] != keyTag || b[1] >= 0x80 {
		return false
	}
	end := 2 + int(b[1])
	if end >= len(b) || b[end] != valueTag || string(b[2:end]) == key {
		return false
	}
	size, n := binary.Uvarint(b[end+1:])
	return n > 0 && size == uint64(len(b)-end-1-n)
}

// ResourceValue returns an attribute of a resource. raw is the wire form of
// ResourceSpans without scope_spans.
func ResourceValue(raw []byte, key string) (storage.Value, bool) { return within(raw, 1, key) }

// ScopeValue returns a field of an instrumentation scope: its name, its version or an
// attribute. raw is the wire form of ScopeSpans without spans.
func ScopeValue(raw []byte, f storage.Field) (v storage.Value, ok bool) {
	if f.Of == storage.OfScope {
		return within(raw, 3, f.Key)
	}
	text, version := ScopeNameVersion(raw)
	if f.Of == storage.OfScopeVersion {
		text = version
	}
	return storage.Value{Type: storage.Text, Text: aliasOf(text)}, len(text) > 0
}

// within calls first on the message in field 1 of raw.
func within(raw []byte, num uint32, key string) (v storage.Value, ok bool) {
	if !strings.Contains(aliasOf(raw), key) { // most keys are absent, and parsing takes longer
		return v, false
	}
	for i := 0; i < len(raw) && !ok; {
		f, n := trace.NextField(raw, i)
		if n < 0 {
			return v, false
		}
		if f.Num == 1 && f.Wire == 2 {
			v, ok = first(f.Data, num, key)
		}
		i = n
	}
	return v, ok
}
