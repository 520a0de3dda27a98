package read

import (
	"context"
	"slices"
	"sync"
	"weak"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/vector"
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

// cache returns the cache for data derived from the columns, or nil in an excerpt.
func (g *rowGroup) cache() *Cache {
	if g.only != nil {
		return nil
	}
	return g.block.cache
}

// column returns a column. The same read also fetches nearby columns that the query may need: the columns
// in with, and the columns of the fields set by storage.WithFields.
func (g *rowGroup) column(ctx context.Context, col int, with ...int) (*vector.Vector, error) {
	if g.only != nil {
		return g.only.column(ctx, g.RowGroupReader, col, with...)
	}
	v, prefetched, err := g.decode(ctx, col, with)
	if prefetched {
		g.block.cache.prefetched.add(g)
		memory.Of(ctx).AtEnd(g.dropUnlessRead)
	}
	return v, err
}

// decode decodes a column. prefetched reports whether the group now also holds the bytes of other columns.
func (g *rowGroup) decode(ctx context.Context, col int, with []int) (v *vector.Vector, prefetched bool, err error) {
	if err := g.mu.lock(ctx); err != nil {
		return nil, false, err
	}
	defer g.mu.unlock()
	if key := g.block.key(partVector, g.number, col); g.block.cache.has(&key) {
		v, err = g.Vector(ctx, col)
		return v, g.hasPrefetched(), err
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
	return v, g.hasPrefetched(), err
}

func (g *rowGroup) hasPrefetched() bool { return len(g.ranges) > 0 && g.block.cache != nil }

// dropUnlessRead releases the bytes of other columns that were read along. If a step is reading the group,
// that step takes them over instead.
func (g *rowGroup) dropUnlessRead() {
	if g.mu.tryLock() {
		defer g.mu.unlock()
		g.release()
		g.read = nil
	}
}

// prefetchedGroups tracks the row groups that hold the bytes of columns that were not requested yet. The
// bytes are released when the step that read them ends or, if the step scans many row groups, when newer
// row groups displace them from the list.
type prefetchedGroups struct {
	mu    sync.Mutex
	list  [64]weak.Pointer[rowGroup]
	place int
}

func (a *prefetchedGroups) add(g *rowGroup) {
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
