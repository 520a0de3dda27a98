package columns

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Keys implements storage.Batch. For events and links it scans the batch. Otherwise it returns the keys of
// the whole Set.
func (b *batch) Keys(ctx context.Context, of storage.FieldOf) ([]string, error) {
	if of == storage.OfEvent || of == storage.OfLink {
		return b.listedKeys(ctx, of)
	}
	s := b.s
	s.fields.mu.Lock()
	defer s.fields.mu.Unlock()
	if keys, ok := s.fields.keys[of]; ok {
		return keys, nil
	}
	set := map[string]struct{}{}
	switch of {
	case storage.OfSpan:
		for _, a := range s.attrs {
			set[a.Key] = struct{}{}
		}
	case storage.OfResource:
		for i := range s.NumResources() {
			trace.AddKeys(set, s.Resource(uint32(i)), 1, 1)
		}
	case storage.OfScope:
		for i := range s.NumScopes() {
			trace.AddKeys(set, s.Scope(uint32(i)), 1, 3)
		}
	}
	if s.fields.keys == nil {
		s.fields.keys = map[storage.FieldOf][]string{}
	}
	keys := slices.Sorted(maps.Keys(set))
	s.fields.keys[of] = keys
	return keys, nil
}

func (b *batch) listedKeys(ctx context.Context, of storage.FieldOf) ([]string, error) {
	set := map[string]struct{}{}
	for i, r := range b.r.rows {
		if i%4096 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		row := b.s.Row(r)
		if row.Extra.Len() == 0 {
			continue
		}
		if extra := b.s.ExtraOf(row); of == storage.OfEvent {
			trace.AddKeys(set, extra, 11, 3)
		} else {
			trace.AddKeys(set, extra, 13, 4)
		}
	}
	return slices.Sorted(maps.Keys(set)), nil
}
