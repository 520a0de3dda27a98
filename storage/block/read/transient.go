package read

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// If a query scans more columns than fit in the cache, none of them is still cached the next time it runs.
// Such columns are treated as transient: they are decoded into pooled memory that the next batch reuses,
// and they evict nothing from the cache. A column is cached as usual if it is requested again before a
// cache's worth of other columns has been missed.

// missHistory records when each column last missed the cache. Time is measured in total bytes missed.
type missHistory struct {
	mu     sync.Mutex
	missed int64
	last   map[uint64]int64 // by hash of the cache key
}

// maxMissed limits the number of columns in a missHistory, which keeps it to a few MiB.
const maxMissed = 1 << 16

// miss records a cache miss for a column. It reports whether the column also missed within the last window
// bytes of misses.
func (p *missHistory) miss(hash uint64, bytes, window int64) (again bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last, known := p.last[hash]
	again = known && p.missed-last <= window
	if p.last == nil || !known && len(p.last) >= maxMissed {
		p.last = map[uint64]int64{}
	}
	p.missed += bytes
	p.last[hash] = p.missed
	return again
}

// vectors pools the memory of transient columns.
var vectors = sync.Pool{New: func() any { return new(vector.Vector) }}

// maxPooledVector is the size in bytes of the largest vector that is returned to the pool.
const maxPooledVector = 4 << 20

// transientVector decodes a column without caching it. The result is valid until the query's Scratch is
// released. ok is false if the column should be cached instead. That is also the case if reading it again
// would need a request to the store, or if its values may be strings, which other data may alias.
func (r *RowGroupReader) transientVector(ctx context.Context, col int, d *vector.Values) (v *vector.Vector, ok bool, err error) {
	s, c := storage.ScratchOf(ctx), r.block.cache
	if s == nil || c == nil || d == nil && r.index.Columns[col].Physical != page.Int64 {
		return nil, false, nil
	}
	key := r.block.key(partVector, r.number, col)
	bytes := int64(r.group.Rows)
	if d == nil {
		bytes *= 8
	}
	if c.has(&key) || !r.onDisk(ctx, col) || c.misses.miss(c.hash(&key), bytes, c.partitions[partitionColumns].MaxCost()) {
		return nil, false, nil
	}
	c.metrics.misses[partVector].Inc()
	v = vectors.Get().(*vector.Vector)
	if err := r.decodeVector(ctx, v, col, d, allPages); err != nil {
		return nil, true, err
	}
	s.OnRelease(func() { recycle(v) })
	return v, true, nil
}

// recycle returns the memory of a transient vector to the pool.
func recycle(v *vector.Vector) {
	if v.Reset(page.Int64, nil); v.Cost() <= maxPooledVector {
		vectors.Put(v)
	}
}
