package columns

import (
	"sync"

	"github.com/clewtrace/clew/storage"
)

// fields keeps what a snapshot knows of fields, so that it is found out once and not
// for each batch.
type fields struct {
	tables storage.Memo[storage.Field, table]
	attrs  storage.Memo[string, []place]

	mu   sync.Mutex
	keys map[storage.FieldOf][]string
}

// table has the values that the things of an interned table have of a field: of
// resources, scopes or operations.
type table struct {
	values []storage.Value // by number of the thing
	has    []bool
	all    bool // every thing has one
}

// table returns the table of a field that does not stand on spans themselves.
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
	case storage.OfResource:
		return s.NumResources(), func(i uint32) (storage.Value, bool) { return ResourceValue(s.Resource(i), f.Key) }
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		return s.NumScopes(), func(i uint32) (storage.Value, bool) { return ScopeValue(s.Scope(i), f) }
	case storage.OfService:
		return s.NumOps(), func(i uint32) (storage.Value, bool) {
			return storage.Value{Type: storage.Text, Text: s.ops[i].Service}, true
		}
	case storage.OfKind:
		return s.NumOps(), func(i uint32) (storage.Value, bool) {
			return storage.Value{Type: storage.Int, Num: uint64(s.ops[i].Kind)}, true
		}
	default: // OfName
		return s.NumOps(), func(i uint32) (storage.Value, bool) {
			return storage.Value{Type: storage.Text, Text: s.ops[i].Name}, true
		}
	}
}

// place is where spans of a shape have an attribute: in slot-1 of column attr. Slot 0
// means that they have none.
type place struct{ attr, slot uint32 }

// places returns, by shape, where the first attribute with the key stands; nil if no
// shape has it.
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
