package columns

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

// maxDomain limits the number of values that Domain returns.
const maxDomain = 1024

// Domain implements storage.Batch. For fields of resources and scopes, and for span attributes that occur
// in the batch, it returns the values of the whole Set.
func (b *batch) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	switch f.Of {
	case storage.OfService, storage.OfName, storage.OfKind:
		if len(b.r.opsIn) > maxDomain {
			return nil, false, false
		}
		values = make([]storage.Value, 0, len(b.r.opsIn))
		for _, op := range b.r.opsIn {
			values = append(values, b.s.opValue(f.Of, op))
		}
		return values, false, true
	case storage.OfResource, storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		t := b.s.table(f)
		if len(t.values) > maxDomain {
			return nil, false, false
		}
		if t.all {
			return slices.Clip(t.values), false, true
		}
		for i, v := range t.values {
			if t.has[i] {
				values = append(values, v)
			}
		}
		return values, true, true
	case storage.OfSpan:
		if b.placesIn(f.Key) == nil {
			return nil, true, true
		}
		for _, a := range b.s.attrs {
			if a.Key != f.Key {
				continue
			}
			switch {
			case a.Type == Empty:
				values = append(values, storage.Value{})
			case a.Type == Bool:
				values = append(values, ValueOf(Bool, 0, nil), ValueOf(Bool, 1, nil))
			case !a.Type.HasDict() || len(values)+a.Dict.Len() > maxDomain:
				return nil, false, false
			default:
				values = slices.Grow(values, a.Dict.Len())
				for c := range uint32(a.Dict.Len()) {
					values = append(values, ValueOf(a.Type, 0, a.Dict.Value(c)))
				}
			}
		}
		return values, true, true
	}
	return nil, false, false
}
