package scan

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// EachValue implements storage.Counted. It reads dictionaries, unless the index has their values.
func (b *batch) EachValue(ctx context.Context, f storage.Field, yield func(v *storage.Value) error) (ok bool, err error) {
	cols := make([]int, len(b.groups)) // by row group; -1: no row has the field
	var typ columns.ValueType
	for i, g := range b.groups {
		cols[i], typ = b.f.Name, columns.String
		switch f.Of {
		case storage.OfName:
		case storage.OfSpan:
			w := b.storageOf(g.Group, b.attrPlaces(f.Key))
			if w.rest {
				return false, nil
			}
			cols[i], typ = w.column, w.typ
		default:
			return false, nil
		}
		if cols[i] < 0 || g.Group.Chunks[cols[i]].Nulls == g.Group.Rows {
			cols[i] = -1
		} else if g.Group.Chunks[cols[i]].Dict.Size == 0 || typ != columns.String {
			return false, nil
		}
	}
	var v storage.Value
	check := storage.NewCancelCheck(ctx)
	for i, g := range b.groups {
		if cols[i] < 0 {
			continue
		}
		c := &g.Group.Chunks[cols[i]]
		n, value := c.Small.Len(), c.Small.At
		if c.Small == nil {
			r := b.b.Group(b.x, g.Number, 0)
			d, err := r.UncachedDict(ctx, cols[i])
			r.Release()
			if err != nil {
				return false, err
			}
			n, value = d.N, d.Bytes
		}
		for i := range n {
			if err := check.Step(1); err != nil {
				return false, err
			}
			v = columns.ValueOf(columns.String, 0, value(i))
			if err := yield(&v); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}
