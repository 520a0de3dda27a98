package scan

import (
	"context"
	"slices"
	"weak"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
)

// rowGroup reads the columns of a row group for batches. It is safe for concurrent use.
type rowGroup struct {
	mu load.ReadLock // nil in an excerpt
	*load.RowGroupReader
	holder  cache.Holder
	columns *columnReader
	read    []int       // columns of spans that were decoded
	only    *pickedRows // of an excerpt; nil: all rows

	// fieldColumns are the columns of fields. Finding them takes a pass over the shapes for each attribute.
	fields       []storage.Field
	fieldColumns []int

	events, links weak.Pointer[vector.Vector] // see columnReader.lists
}

func (g *rowGroup) rows() int {
	if g.only != nil {
		return g.only.rows
	}
	return int(g.Group.Rows)
}

// cache returns the cache for data derived from the columns, or nil in an excerpt.
func (g *rowGroup) cache() *cache.Cache {
	if g.only != nil {
		return nil
	}
	return g.Block.Cache
}

// column returns a column. The same read also fetches nearby columns that the query may need: the columns
// in with, and the columns of the fields set by storage.WithFields.
func (g *rowGroup) column(ctx context.Context, col int, with ...int) (*vector.Vector, error) {
	if g.only != nil {
		return g.only.column(ctx, g.RowGroupReader, col, with...)
	}
	v, prefetched, err := g.decode(ctx, col, with)
	if prefetched {
		g.holdBytes(ctx)
	}
	return v, err
}

// dictionary returns the dictionary of a column, or nil if it has none. It reads as column does, and keeps the bytes
// for that.
func (g *rowGroup) dictionary(ctx context.Context, col int) (*vector.Values, error) {
	if err := g.mu.Lock(ctx); err != nil {
		return nil, err
	}
	g.setWanted(ctx, nil)
	d, err := g.Dict(ctx, col)
	prefetched := g.hasPrefetched()
	g.mu.Unlock()
	if prefetched {
		g.holdBytes(ctx)
	}
	return d, err
}

// holdBytes keeps the bytes that were read until the end of the step, unless the cache needs the room.
func (g *rowGroup) holdBytes(ctx context.Context) {
	g.Block.Cache.Hold(&g.holder)
	memory.Of(ctx).AtEnd(g.DropUnlessRead)
}

// decode decodes a column. prefetched reports whether the group now also holds the bytes of other columns.
func (g *rowGroup) decode(ctx context.Context, col int, with []int) (v *vector.Vector, prefetched bool, err error) {
	if err := g.mu.Lock(ctx); err != nil {
		return nil, false, err
	}
	defer g.mu.Unlock()
	if g.IsCached(col) {
		v, err = g.Vector(ctx, col)
		return v, g.hasPrefetched(), err
	}
	g.setWanted(ctx, with)
	v, err = g.Vector(ctx, col)
	g.read = append(g.read, col)
	g.KeepWanted(g.read)
	return v, g.hasPrefetched(), err
}

// setWanted chooses the columns that the next read may fetch too.
func (g *rowGroup) setWanted(ctx context.Context, with []int) {
	if fields := storage.FieldsOf(ctx); !slices.Equal(fields, g.fields) {
		g.fields = fields
		g.fieldColumns = nil
		for _, f := range fields {
			g.fieldColumns = append(g.fieldColumns, g.columns.columnsOf(g.Group, f)...)
		}
	}
	g.Want = append(g.Want[:0], with...)
	g.Want = append(g.Want, g.fieldColumns...)
	g.Want = slices.DeleteFunc(g.Want, func(c int) bool { return slices.Contains(g.read, c) })
}

func (g *rowGroup) hasPrefetched() bool { return g.HasBytes() && g.Block.Cache != nil }

// DropUnlessRead releases the bytes of other columns that were read along. If a step is reading the group,
// that step takes them over instead.
func (g *rowGroup) DropUnlessRead() {
	if g.mu.TryLock() {
		defer g.mu.Unlock()
		g.Release()
		g.read = nil
		g.fields = nil
		g.fieldColumns = nil
	}
}

// references returns a column in which every row has the number of an entry of a table.
func (g *rowGroup) references(ctx context.Context, col, entries int) (*vector.Vector, error) {
	v, err := g.column(ctx, col)
	if err != nil {
		return nil, err
	}
	if v.Present != nil {
		return nil, g.ColumnError(col, object.Corruptf("rows without a number"))
	}
	for _, n := range v.Values().I32 {
		if uint32(n) >= uint32(entries) {
			return nil, g.ColumnError(col, object.Corruptf("number %d in a table of %d", n, entries))
		}
	}
	return v, nil
}
