package read

import (
	"context"
	"slices"
	"sync"
	"weak"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/memory"
)

// rowGroup reads the columns of a row group for batches. It is safe for concurrent use.
type rowGroup struct {
	mu readLock // nil in an excerpt
	*RowGroupReader
	columns *columnReader
	read    []int       // columns of spans that were decoded
	only    *pickedRows // of an excerpt; nil: all rows

	events, links weak.Pointer[vector.Vector] // see columnReader.lists
}

func (g *rowGroup) rows() int {
	if g.only != nil {
		return g.only.rows
	}
	return int(g.group.Rows)
}

// cache returns where to keep what is made of the columns.
func (g *rowGroup) cache() *Cache {
	if g.only != nil {
		return nil
	}
	return g.block.cache
}

// column returns a column. Others that the query may need are read along if they are
// near: with, and what storage.WithFields says.
func (g *rowGroup) column(ctx context.Context, col int, with ...int) (*vector.Vector, error) {
	if g.only != nil {
		return g.only.column(ctx, g.RowGroupReader, col, with...)
	}
	v, ahead, err := g.decode(ctx, col, with)
	if ahead {
		g.block.cache.ahead.add(g)
		memory.Of(ctx).AtEnd(g.dropUnlessRead)
	}
	return v, err
}

// decode reports whether the group holds bytes of other columns too.
func (g *rowGroup) decode(ctx context.Context, col int, with []int) (v *vector.Vector, ahead bool, err error) {
	if err := g.mu.lock(ctx); err != nil {
		return nil, false, err
	}
	defer g.mu.unlock()
	if key := g.block.key(partVector, g.number, col); g.block.cache.has(&key) {
		v, err = g.Vector(ctx, col)
		return v, g.readsAhead(), err
	}
	g.want = append(g.want[:0], with...)
	for _, f := range storage.FieldsOf(ctx) {
		g.want = append(g.want, g.columns.columnsOf(g.group, f)...)
	}
	g.want = slices.DeleteFunc(g.want, func(c int) bool { return slices.Contains(g.read, c) })
	v, err = g.Vector(ctx, col)
	g.read = append(g.read, col)
	g.ranges = slices.DeleteFunc(g.ranges, func(s ByteRange) bool {
		return !slices.ContainsFunc(g.want, func(c int) bool {
			from, to := g.group.Chunks[c].Extent()
			return from < to && from >= s.Off && to <= s.Off+uint64(len(s.Data)) && !slices.Contains(g.read, c)
		})
	})
	g.releaseUnused()
	return v, g.readsAhead(), err
}

func (g *rowGroup) readsAhead() bool { return len(g.ranges) > 0 && g.block.cache != nil }

// dropUnlessRead lets go what was read along. A step that is reading the group takes it over.
func (g *rowGroup) dropUnlessRead() {
	if g.mu.tryLock() {
		defer g.mu.unlock()
		g.release()
		g.read = nil
	}
}

// aheadList has the row groups that hold columns which nobody has asked for yet. They are let go
// with the step that has read them, or, if that goes through many row groups, when many others have come.
type aheadList struct {
	mu    sync.Mutex
	list  [64]weak.Pointer[rowGroup]
	place int
}

func (a *aheadList) add(g *rowGroup) {
	p := weak.Make(g)
	a.mu.Lock()
	if slices.Contains(a.list[:], p) {
		a.mu.Unlock()
		return
	}
	old := a.list[a.place]
	a.list[a.place] = p
	a.place = (a.place + 1) % len(a.list)
	a.mu.Unlock()
	if g := old.Value(); g != nil {
		g.dropUnlessRead()
	}
}
