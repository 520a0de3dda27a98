package scan

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// KeysOf implements storage.Batch.
func (b *batch) KeysOf(ctx context.Context, of storage.FieldOf, rows storage.Bitmap) ([]string, error) {
	set := map[string]struct{}{}
	col := map[storage.FieldOf]int{storage.OfSpan: b.f.Shape, storage.OfResource: b.f.Resource, storage.OfScope: b.f.Scope,
		storage.OfEvent: b.f.Events, storage.OfLink: b.f.Links}[of]
	tables, seen := &b.x.Tables, map[uint64]bool{}
	first := 0 // first row of the group
	for _, g := range b.groups {
		v, err := g.column(ctx, col)
		if err != nil {
			return nil, err
		}
		for row := range rows.Each {
			if row < first {
				continue
			}
			if row >= first+int(g.Group.Rows) {
				break
			}
			i, ok := v.Index(row - first)
			switch {
			case !ok:
				continue
			case of == storage.OfEvent:
				trace.AddKeys(set, v.Bytes(i), 11, 3)
				continue
			case of == storage.OfLink:
				trace.AddKeys(set, v.Bytes(i), 13, 4)
				continue
			}
			n := v.Number(i)
			if seen[n] {
				continue
			}
			seen[n] = true
			switch {
			case of == storage.OfSpan && n < uint64(len(tables.Shapes)):
				for _, a := range tables.Shapes[n].Attrs {
					set[a.Key] = struct{}{}
				}
			case of == storage.OfResource && n < uint64(len(tables.Resources)):
				trace.AddKeys(set, tables.Resources[n].Raw, 1, 1)
			case of == storage.OfScope && n < uint64(len(tables.Scopes)):
				trace.AddKeys(set, tables.Scopes[n], 1, 3)
			default:
				return nil, g.ColumnError(col, object.Corruptf("number %d is not in its table", n))
			}
		}
		first += int(g.Group.Rows)
	}
	return slices.Sorted(maps.Keys(set)), nil
}
