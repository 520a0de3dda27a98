package columns

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// ResourceAttributes calls yield for each attribute of a resource. If a key repeats, only its first value
// is yielded. raw is as for ResourceValue, which looks up a single key.
func ResourceAttributes(raw []byte, yield func(key string, v storage.Value)) {
	attributesWithin(raw, 1, yield)
}

// ScopeAttributes is ResourceAttributes for an instrumentation scope, see ScopeValue.
func ScopeAttributes(raw []byte, yield func(key string, v storage.Value)) {
	attributesWithin(raw, 3, yield)
}

func attributesWithin(raw []byte, num uint32, yield func(key string, v storage.Value)) {
	var seen storage.Seen[string]
	for i := 0; i < len(raw); {
		f, n := trace.NextField(raw, i)
		if n < 0 {
			return
		}
		if f.Num == 1 && f.Wire == 2 {
			attributes(f.Data, num, &seen, yield)
		}
		i = n
	}
}

// EventAttributes calls yield for the attributes of each event of a span. raw is the wire form of the
// events. If an event repeats a key, only the first value is yielded, as in Lists.
func EventAttributes(raw []byte, yield func(key string, v storage.Value)) {
	var seen storage.Seen[string]
	for i := 0; i < len(raw); {
		f, n := trace.NextField(raw, i)
		if n < 0 {
			return
		}
		seen.Clear()
		attributes(f.Data, 3, &seen, yield)
		i = n
	}
}

// attributes calls yield for each KeyValue in field num of a message, unless its key is in seen. It adds
// the yielded keys to seen. num must be at most 15.
func attributes(b []byte, num uint32, seen *storage.Seen[string], yield func(key string, v storage.Value)) {
	for i := 0; i < len(b); {
		var (
			k    []byte
			typ  ValueType
			val  value
			size int
		)
		if b[i] == byte(num<<3|2) {
			k, typ, val, size = usualAttr(b[i:])
		}
		if i += size; size == 0 {
			f, n := trace.NextField(b, i)
			if n < 0 {
				break
			}
			if i = n; f.Num != num || f.Wire != 2 {
				continue
			}
			var sound bool
			if k, typ, val, sound = parseKeyValue(f.Data); !sound {
				continue
			}
		}
		if key := aliasOf(k); !seen.Again(key) {
			yield(key, ValueOf(typ, val.bits, val.data))
		}
	}
}
