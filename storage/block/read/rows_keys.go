package read

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// placeOf maps an attribute scope of the index to its storage.FieldOf.
var placeOf = [...]storage.FieldOf{index.ScopeSpan: storage.OfSpan, index.ScopeResource: storage.OfResource, index.ScopeInstrumentation: storage.OfScope,
	index.ScopeEvent: storage.OfEvent, index.ScopeLink: storage.OfLink}

// Names implements storage.Namer. It reads only SectionNames and does not cache it. Both parts of a block
// report the names of the whole block.
func (p *Part) Names(ctx context.Context) (out []storage.Field, err error) {
	raw, err := p.b.Sections(ctx, 1<<index.SectionNames)
	if err != nil {
		return nil, p.b.IndexError(err)
	}
	x, err := raw.Decode(1 << index.SectionNames)
	if err != nil {
		return nil, p.b.IndexError(err)
	}
	for i := range x.Names { // sorted by scope and key
		if n := &x.Names[i]; int(n.Scope) < len(placeOf) {
			if f := (storage.Field{Of: placeOf[n.Scope], Key: n.Key}); len(out) == 0 || out[len(out)-1] != f {
				out = append(out, f)
			}
		}
	}
	return out, nil
}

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
			if row >= first+int(g.group.Rows) {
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
		first += int(g.group.Rows)
	}
	return slices.Sorted(maps.Keys(set)), nil
}
