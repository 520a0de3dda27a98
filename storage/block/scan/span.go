package scan

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
)

// listField returns a field of the events, or links, of each span.
func (r *columnReader) listField(ctx context.Context, g *rowGroup, col int, f storage.Field) (storage.Column, error) {
	if g.Group.Chunks[col].Nulls == g.Group.Rows || !r.named(f) {
		return nullColumn{}, nil
	}
	v, err := r.lists(ctx, g, col)
	if err != nil {
		return nil, err
	}
	start := func(int) uint64 { return 0 }
	if f.Of == storage.OfEventTime {
		starts, err := g.column(ctx, r.f.Start)
		if err != nil {
			return nil, err
		}
		start = func(row int) uint64 {
			i, _ := starts.Index(row)
			return starts.Number(i)
		}
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	out := column.NewSparse(g.rows())
	out.Grow(v.N)
	var lists columns.Lists
	present, i := v.Present, 0
	if present == nil {
		present = storage.NewBitmap(g.rows())
		present.SetRange(0, g.rows())
	}
	for row := range present.Each {
		if i%4096 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if val, ok := lists.Of(f, v.Bytes(i), start(row)); ok {
			out.Add(row, val)
		}
		i++
	}
	return out, nil
}

// lists returns the events or links column. It keeps a weak reference, because a query requests several of
// their fields in a row, before the asynchronous cache insertion completes.
func (r *columnReader) lists(ctx context.Context, g *rowGroup, col int) (*vector.Vector, error) {
	read := func() (*vector.Vector, error) { return g.column(ctx, col) }
	switch {
	case g.Group.Chunks[col].Dict.Size > 0: // the vector may be transient
		return read()
	case col == r.f.Links:
		return whileInMemory(r, &g.links, read)
	}
	return whileInMemory(r, &g.events, read)
}

// weights returns the weight of each span. Before format 4, it computes them from span_rest.
func (r *columnReader) weights(ctx context.Context, g *rowGroup) (storage.Column, error) {
	if r.f.Weight >= 0 {
		return r.whole(ctx, g, r.f.Weight, columns.Double)
	}
	if g.Group.Chunks[r.f.SpanRest].Nulls == g.Group.Rows {
		return nullColumn{}, nil
	}
	v, err := g.column(ctx, r.f.SpanRest)
	if err != nil {
		return nil, err
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	return column.NewWeights(ctx, g.rows(), v.BytesOf)
}

// parentIDs returns the parent ID of each span: the stored parent ID if there is one, and otherwise the
// span ID of its parent in the tree.
func (b *batch) parentIDs(ctx context.Context) (storage.Column, error) {
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	ids, named := make([]*vector.Vector, len(b.groups)), make([]*vector.Vector, len(b.groups))
	for i, g := range b.groups {
		if ids[i], err = g.column(ctx, b.f.SpanID); err != nil {
			return nil, err
		}
		if ids[i].N != ids[i].Rows {
			return nil, g.ColumnError(b.f.SpanID, object.Corruptf("rows without an ID"))
		}
		if named[i], err = g.column(ctx, b.f.ParentSpanID); err != nil {
			return nil, err
		}
	}
	// in returns the row group of a row, and the row there.
	in := func(row int) (int, int) {
		i := 0
		for ; row >= ids[i].Rows; i++ {
			row -= ids[i].Rows
		}
		return i, row
	}
	return column.NewSpanIDs(b.rows, func(row int) []byte {
		i, at := in(row)
		if n, ok := named[i].Index(at); ok {
			if id := named[i].Bytes(n); [8]byte(id) != [8]byte{} {
				return id
			}
			return nil
		}
		up := int(tree.Parent[row])
		if up == 0 {
			return nil
		}
		i, at = in(row - up)
		return ids[i].Bytes(at)
	}, func() storage.Bitmap {
		has, first := storage.NewBitmap(b.rows), 0
		for row, up := range tree.Parent {
			if up != 0 {
				has.Set(row)
			}
		}
		for _, v := range named {
			for row := range v.Rows {
				if n, ok := v.Index(row); ok {
					if at := first + row; [8]byte(v.Bytes(n)) != [8]byte{} {
						has.Set(at)
					} else {
						has[at>>6] &^= 1 << (at & 63)
					}
				}
			}
			first += v.Rows
		}
		return has
	}), nil
}
