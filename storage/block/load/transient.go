package load

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// If a query scans more columns than fit in the cache, none of them is still cached the next time it runs.
// Such columns are treated as transient: they are decoded into pooled memory that the next batch reuses,
// and they evict nothing from the cache. A column is cached as usual if it is requested again before a
// cache's worth of other columns has been missed.

// VectorPool pools the memory of transient columns.
var VectorPool = sync.Pool{New: func() any { return new(vector.Vector) }}

// maxPooledVector is the size in bytes of the largest vector that is returned to the pool.
const maxPooledVector = 4 << 20

// transientVector decodes a column without caching it. The result is valid until the query's Scratch is
// released. ok is false if the column should be cached instead. That is also the case if reading it again
// would need a request to the store, or if its values may be strings, which other data may alias.
func (r *RowGroupReader) transientVector(ctx context.Context, col int, d *vector.Values) (v *vector.Vector, ok bool, err error) {
	s, c := storage.ScratchOf(ctx), r.Block.Cache
	if s == nil || c == nil || d == nil && r.Index.Columns[col].Physical != page.Int64 {
		return nil, false, nil
	}
	key := r.Block.Key(cache.Vector, r.Number, col)
	bytes := int64(r.Group.Rows)
	if d == nil {
		bytes *= 8
	}
	if c.Has(&key) || !r.OnDisk(ctx, col) || !c.IsTransient(&key, bytes) {
		return nil, false, nil
	}
	v = VectorPool.Get().(*vector.Vector)
	if err := r.DecodeVector(ctx, v, col, d, AllPages); err != nil {
		return nil, true, err
	}
	s.OnRelease(func() { Recycle(v) })
	return v, true, nil
}

// Recycle returns the memory of a transient vector to the pool.
func Recycle(v *vector.Vector) {
	if v.Reset(page.Int64, nil); v.Cost() <= maxPooledVector {
		VectorPool.Put(v)
	}
}
