package scan

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

var _ storage.Paged = (*batch)(nil)

// pagedColumn returns the column of a field that can be read by page, else -1.
func (r *columnReader) pagedColumn(f storage.Field) (col int, typ columns.ValueType) {
	switch f.Of {
	case storage.OfSpanID, storage.OfService, storage.OfName:
		return r.plainColumn(f.Of)
	}
	return -1, 0
}

// ByPage implements storage.Paged. It returns false for remote data that PrefetchPages has not
// requested, because waiting for several requests takes longer than decoding the whole column.
func (b *batch) ByPage(ctx context.Context, f storage.Field) bool {
	col, _ := b.pagedColumn(f)
	g := b.groups[0]
	return col >= 0 && len(b.groups) == 1 && len(g.Group.Pages) >= 2 && !g.IsCached(col) && (b.hasPages.Load() || g.OnDisk(ctx, col))
}

// PrefetchPages requests what Page needs for some ascending rows, without waiting. It returns false if the whole columns
// are the better choice.
func (b *batch) PrefetchPages(ctx context.Context, fields []storage.Field, rows []int) bool {
	g := b.groups[0]
	pages := g.pagesOf(rows)
	if len(b.groups) > 1 || 2*len(pages) > len(g.Group.Pages) {
		return false
	}
	missing := func() (list []load.Span) {
		r := b.b.Group(b.x, g.Number, 0)
		var places []page.Place
		for _, f := range fields {
			col, _ := b.pagedColumn(f)
			for i := 0; i < len(pages) && col >= 0 && !g.IsCached(col) && !g.OnDisk(ctx, col); i++ {
				places = r.Missing(places, []int{col}, pages[i].page)
			}
		}
		for _, p := range places {
			list = append(list, load.Span{From: p.Offset, To: p.Offset + uint64(p.Size), Wanted: int64(p.Size)})
		}
		return b.b.NotPrefetched(list)
	}
	b.b.Prefetch(ctx, missing, false, func() bool {
		b.hasPages.Store(true)
		return true
	})
	return true
}

// Page implements storage.Paged. ByPage must have returned true for the field.
func (b *batch) Page(ctx context.Context, f storage.Field, row int) (c storage.Column, from, to int, err error) {
	col, typ := b.pagedColumn(f)
	if col < 0 || len(b.groups) > 1 || row >= b.rows {
		return nil, 0, 0, fmt.Errorf("block %s: no page of field %d with row %d", b.b.ID, f.Of, row)
	}
	r, i := b.b.PooledGroup(b.x, b.groups[0].Number), -1
	defer r.Release()
	for to <= row {
		i++
		from, to = to, to+int(r.Group.Pages[i].Rows)
	}
	if err := r.ReadPages(ctx, []int{col}, i); err != nil {
		return nil, 0, 0, err
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, 0, 0, err
	}
	v := new(vector.Vector)
	v.Reset(b.x.Columns[col].Physical, d)
	if err := r.AppendPage(ctx, v, col, i); err != nil {
		return nil, 0, 0, err
	}
	v.Seal()
	return &vectorColumn{v, typ}, from, to, nil
}
