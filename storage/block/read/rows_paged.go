package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

var _ storage.Paged = (*batch)(nil)

// pagedColumn returns the column of a field that can be read by page, else -1.
func (r *columnReader) pagedColumn(f storage.Field) (col int, typ columns.ValueType) {
	switch f.Of {
	case storage.OfSpanID:
		return r.f.SpanID, columns.Bytes
	case storage.OfService:
		return r.f.Service, columns.String
	case storage.OfName:
		return r.f.Name, columns.String
	}
	return -1, 0
}

// ByPage implements storage.Paged. It returns false for remote data, where waiting for several requests
// takes longer than decoding the whole column.
func (b *batch) ByPage(ctx context.Context, f storage.Field) bool {
	col, _ := b.pagedColumn(f)
	g, c := b.groups[0], b.b.cache
	key := b.b.key(partVector, g.number, col)
	return col >= 0 && len(b.groups) == 1 && len(g.group.Pages) >= 2 && !c.has(&key) && g.onDisk(ctx, col)
}

// Page implements storage.Paged. ByPage must have returned true for the field.
func (b *batch) Page(ctx context.Context, f storage.Field, row int) (c storage.Column, from, to int, err error) {
	col, typ := b.pagedColumn(f)
	if col < 0 || len(b.groups) > 1 || row >= b.rows {
		return nil, 0, 0, fmt.Errorf("block %s: no page of field %d with row %d", b.b.id, f.Of, row)
	}
	r, i := b.b.pooledGroup(b.x, b.groups[0].number), -1
	defer r.release()
	for to <= row {
		i++
		from, to = to, to+int(r.group.Pages[i].Rows)
	}
	if err := r.readPages(ctx, []int{col}, i); err != nil {
		return nil, 0, 0, err
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, 0, 0, err
	}
	v := new(vector.Vector)
	v.Reset(b.x.Columns[col].Physical, d)
	if err := r.appendPage(ctx, v, col, i); err != nil {
		return nil, 0, 0, err
	}
	v.Seal()
	return &vectorColumn{v, typ}, from, to, nil
}
