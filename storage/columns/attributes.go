package columns

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// ResourceAttributes calls yield with the attributes of a resource, of several with the same key
// with the first. raw is that of ResourceValue, which says the same of one key.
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

// EventAttributes calls yield with the attributes of each event of a span. raw is the wire form of
// the events. Of several with the same key on one event it has the first, as Lists has.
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

// attributes calls yield with the KeyValues in field num of a message whose keys are not in seen, to which it
// adds them. num is at most 15.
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
