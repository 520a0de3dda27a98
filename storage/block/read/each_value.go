package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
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
			w := b.storageOf(g.group, b.attrPlaces(f.Key))
			if w.rest {
				return false, nil
			}
			cols[i], typ = w.column, w.typ
		default:
			return false, nil
		}
		if cols[i] < 0 || g.group.Chunks[cols[i]].Nulls == g.group.Rows {
			cols[i] = -1
		} else if g.group.Chunks[cols[i]].Dict.Size == 0 || typ != columns.String {
			return false, nil
		}
	}
	var v storage.Value
	check := storage.NewCancelCheck(ctx)
	for i, g := range b.groups {
		if cols[i] < 0 {
			continue
		}
		c := &g.group.Chunks[cols[i]]
		n, value := c.Small.Len(), c.Small.At
		if c.Small == nil {
			r := b.b.Group(b.x, g.number, 0)
			d, err := dictionary(ctx, r, cols[i], c)
			r.release()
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

// dictionary returns the dictionary of a column, which must have one. It uses a cached dictionary but does
// not add one to the cache.
func dictionary(ctx context.Context, r *RowGroupReader, col int, c *index.Chunk) (d *vector.Values, err error) {
	key := r.block.key(partDict, r.number, col)
	if r.block.cache.has(&key) {
		return r.Dict(ctx, col)
	}
	raw := r.have(c.Dict)
	if raw == nil {
		if err := r.fetch(ctx, []page.Place{c.Dict}); err != nil {
			return nil, err
		}
		raw = r.have(c.Dict)
	}
	err = withSlot(ctx, func() (err error) {
		d, err = vector.DecodeDictionary(raw, c.Dict, r.index.Columns[col].Physical, int(c.DictValues))
		return err
	})
	if err != nil {
		return nil, r.ColumnError(col, fmt.Errorf("dictionary: %w", err))
	}
	return d, nil
}
