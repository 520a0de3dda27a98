package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// pageRows are some rows of a row group that lie in one page.
type pageRows struct {
	page  int
	first int // row of the page
	rows  []int
}

// columnAt is like column, but only some ascending rows need their values. If these lie in at most half of the pages,
// it decodes only those. Otherwise the whole column costs little more, and serves any later query.
func (g *rowGroup) columnAt(ctx context.Context, col int, rows []int) (*vector.Vector, error) {
	pages := g.pagesOf(rows)
	if 2*len(pages) > len(g.Group.Pages) || g.Group.Chunks[col].Empty(g.Group) || g.IsCached(col) || !g.OnDisk(ctx, col) {
		return g.column(ctx, col)
	}
	r := g.Block.PooledGroup(g.Index, g.Number)
	defer r.Release()
	var missing []page.Place
	for _, p := range pages {
		if !g.Block.Cached(cache.Vector, g.Number, pageKey(r, col, p.page)) {
			missing = r.Missing(missing, []int{col}, p.page)
		}
	}
	if err := r.Fetch(ctx, missing); err != nil {
		return nil, err
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	out := new(vector.Vector)
	out.Reset(g.Index.Columns[col].Physical, d)
	out.Reserve(g.rows(), len(rows), true)
	for _, p := range pages {
		v, err := cachedPage(ctx, r, col, p.page, d)
		if err != nil {
			return nil, err
		}
		for _, row := range p.rows {
			out.AppendNulls(row - out.Rows)
			out.AppendRows(v, row-p.first, row-p.first+1)
		}
	}
	out.AppendNulls(g.rows() - out.Rows)
	out.Seal()
	return out, nil
}

// pagesOf divides ascending rows by their pages.
func (g *rowGroup) pagesOf(rows []int) (pages []pageRows) {
	first := 0
	for i := range g.Group.Pages {
		end := first + int(g.Group.Pages[i].Rows)
		if n, _ := slices.BinarySearch(rows, end); n > 0 {
			pages = append(pages, pageRows{i, first, rows[:n]})
			rows = rows[n:]
		}
		first = end
	}
	return pages
}

// pageKey numbers the pages of a row group in the cache. They follow its whole columns.
func pageKey(r *load.RowGroupReader, col, i int) int { return (1+i)*len(r.Index.Columns) + col }

// cachedPage returns page i of a column with the dictionary d. The result is only good for Vector.AppendRows.
// Like a whole column, a page may be transient: valid only until the query's Scratch is released.
func cachedPage(ctx context.Context, r *load.RowGroupReader, col, i int, d *vector.Values) (*vector.Vector, error) {
	key := r.Block.Key(cache.Vector, r.Number, pageKey(r, col, i))
	decode := func(v *vector.Vector) error {
		v.Reset(r.Index.Columns[col].Physical, d)
		defer v.Seal()
		return r.AppendPage(ctx, v, col, i)
	}
	c := r.Block.Cache
	bytes := int64(r.Group.Pages[i].Rows)
	if d == nil {
		bytes *= 8
	}
	hasFixedSize := d != nil || r.Index.Columns[col].Physical != page.ByteArray // others must be charged to the query
	if s := storage.ScratchOf(ctx); s != nil && c != nil && hasFixedSize && !c.Has(&key) && c.IsTransient(&key, bytes) {
		v := load.VectorPool.Get().(*vector.Vector)
		s.OnRelease(func() { load.Recycle(v) })
		return v, decode(v)
	}
	return cache.Load(ctx, c, key, func() (*vector.Vector, int64, error) {
		v := new(vector.Vector)
		if err := decode(v); err != nil {
			return nil, 0, err
		}
		v.Shrink()
		v.Dict = nil // a small page must not keep a large dictionary from being freed
		return v, v.Cost(), nil
	})
}
