package columns

import (
	"sync"

	"github.com/clewtrace/clew/storage"
)

// fields caches per-field lookups of a snapshot, so that they are not repeated for each batch.
type fields struct {
	tables storage.Memo[storage.Field, table]
	attrs  storage.Memo[string, []place]

	mu   sync.Mutex
	keys map[storage.FieldOf][]string
}

// table holds the value of one field for each interned resource, scope or operation.
type table struct {
	values []storage.Value // by entry number
	has    []bool
	all    bool // every entry has a value
}

// table returns the table for a field of resources, scopes or operations.
func (s *snapshot) table(f storage.Field) *table { return s.fields.tables.Of(f, s.makeTable) }

func (s *snapshot) makeTable(f storage.Field) table {
	n, value := s.tableOf(f)
	t := table{values: make([]storage.Value, n), has: make([]bool, n), all: true}
	for i := range t.values {
		t.values[i], t.has[i] = value(uint32(i))
		t.all = t.all && t.has[i]
	}
	return t
}

func (s *snapshot) tableOf(f storage.Field) (n int, value func(i uint32) (storage.Value, bool)) {
	switch f.Of {
	case storage.OfService:
		return s.NumResources(), func(i uint32) (storage.Value, bool) {
			return storage.Value{Type: storage.Text, Text: s.services[i]}, true
		}
	case storage.OfResource:
		return s.NumResources(), func(i uint32) (storage.Value, bool) { return ResourceValue(s.Resource(i), f.Key) }
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		return s.NumScopes(), func(i uint32) (storage.Value, bool) { return ScopeValue(s.Scope(i), f) }
	}
	return s.NumOps(), func(i uint32) (storage.Value, bool) { return s.opValue(f.Of, i), true }
}

// place locates an attribute in the spans of one shape: attr is its column, and slot is 1 + its slot. A
// slot of 0 means that the shape lacks the attribute.
type place struct{ attr, slot uint32 }

// places returns, for each shape, the place of the first attribute with the key. It returns nil if no
// shape has the key.
func (s *snapshot) places(key string) []place { return *s.fields.attrs.Of(key, s.findPlaces) }

func (s *snapshot) findPlaces(key string) (out []place) {
	for _, a := range s.attrs {
		if a.Key != key {
			continue
		}
		if out == nil {
			out = make([]place, len(s.shapes))
		}
		for _, sh := range a.shapes {
			if int(sh) < len(out) && out[sh].slot == 0 {
				out[sh] = s.placeIn(s.shapes[sh], key)
			}
		}
	}
	return out
}

func (s *snapshot) placeIn(sh *Shape, key string) place {
	for _, e := range sh.Attrs {
		if s.attrs[e.Attr].Key == key {
			return place{e.Attr, uint32(e.Slot) + 1}
		}
	}
	return place{}
}
