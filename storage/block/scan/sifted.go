package scan

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// Texts without a dictionary are the largest columns, and new memory for them takes as long as decoding them. The first
// search therefore decodes page after page into the same buffer, and keeps only what may match. Like a transient column,
// one that is requested again soon is cached.

// textExpansion is about how many times larger texts are in memory than in their pages.
const textExpansion = 4

// TextsWith returns an attribute of spans, in which only those of some rows that may contain a needle have a value. It
// returns nil if Column is the better choice.
func (b *batch) TextsWith(ctx context.Context, key string, rows storage.Bitmap, n storage.Needle) (storage.Column, error) {
	g := b.groups[0]
	w := b.storageOf(g.Group, b.attrPlaces(key))
	if len(b.groups) > 1 || w.column < 0 || w.rest || w.typ != columns.String {
		return nil, nil
	}
	v, err := g.sifted(ctx, w.column, rows, n)
	if v == nil || err != nil {
		return nil, err
	}
	return columnOf(v, columns.String), nil
}

// sifted returns a column of byte arrays, in which only those of some rows that may contain a needle have a value. It
// returns nil if the column should be read whole.
func (g *rowGroup) sifted(ctx context.Context, col int, rows storage.Bitmap, n storage.Needle) (*vector.Vector, error) {
	if !g.isWorthSifting(ctx, col) {
		return nil, nil
	}
	r := g.Block.PooledGroup(g.Index, g.Number)
	defer r.Release()
	pages := g.pagesWith(rows)
	var missing []page.Place
	for _, p := range pages {
		missing = r.Missing(missing, []int{col}, p.page)
	}
	if err := r.Fetch(ctx, missing); err != nil {
		return nil, err
	}
	v := load.VectorPool.Get().(*vector.Vector)
	defer load.Recycle(v)
	out := new(vector.Vector)
	out.Reset(page.ByteArray, nil)
	for _, p := range pages {
		v.Reset(page.ByteArray, nil)
		if err := r.AppendPage(ctx, v, col, p.page); err != nil {
			return nil, err
		}
		err := load.WithSlot(ctx, func() error {
			v.Seal()
			for i := v.Plain.NextWith(n, 0); i < v.N; i = v.Plain.NextWith(n, i+1) {
				if row := v.Row(i); rows.Has(p.first + row) {
					out.AppendNulls(p.first + row - out.Rows)
					out.AppendRows(v, row, row+1)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	out.AppendNulls(g.rows() - out.Rows)
	out.Seal()
	return out, memory.Of(ctx).Charge(out.Cost())
}

// isWorthSifting counts as a request for the column.
func (g *rowGroup) isWorthSifting(ctx context.Context, col int) bool {
	c := &g.Group.Chunks[col]
	if c.Dict.Size > 0 || c.Empty(g.Group) || g.IsCached(col) || !g.OnDisk(ctx, col) {
		return false
	}
	from, to := c.Extent()
	return !g.Block.Cache.RequestedRecently(g.Block.Key(cache.Vector, g.Number, col), nil, textExpansion*int64(to-from))
}

// pagesWith returns the pages that have a row of a set, without listing those rows.
func (g *rowGroup) pagesWith(rows storage.Bitmap) (pages []pageRows) {
	first := 0
	for i := range g.Group.Pages {
		end := first + int(g.Group.Pages[i].Rows)
		if rows.CountRange(first, end) > 0 {
			pages = append(pages, pageRows{page: i, first: first})
		}
		first = end
	}
	return pages
}
