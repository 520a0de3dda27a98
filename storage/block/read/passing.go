package read

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// A query that goes through more columns than the cache has room for finds none of them there the
// next time. Its columns are only passing: they are decoded into memory that the next batch gets,
// and the cache keeps what it has. Columns that are asked for again before so much else has come
// go to the cache, as always.

// passing remembers when columns were missed last, in bytes missed since then.
type passing struct {
	mu     sync.Mutex
	missed int64
	last   map[uint64]int64 // by hash of the cache key
}

// maxMissed bounds the columns that passing remembers, to some MiB.
const maxMissed = 1 << 16

// miss notes that a column is not in the cache, and reports whether it was missed before, not
// more than room bytes ago.
func (p *passing) miss(hash uint64, bytes, room int64) (again bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last, known := p.last[hash]
	again = known && p.missed-last <= room
	if p.last == nil || !known && len(p.last) >= maxMissed {
		p.last = map[uint64]int64{}
	}
	p.missed += bytes
	p.last[hash] = p.missed
	return again
}

// vectors is memory for columns that are passing.
var vectors = sync.Pool{New: func() any { return new(vector.Vector) }}

// maxPassing bounds the memory of a vector that waits for the next batch.
const maxPassing = 4 << 20

// passingVector returns a column that is not for the cache, valid until the Scratch of the query
// is released. ok is false if it is for the cache: also where reading it again would take a
// request to a store, and where values may be texts, which others refer to.
func (r *RowGroupReader) passingVector(ctx context.Context, col int, d *vector.Values) (v *vector.Vector, ok bool, err error) {
	s, c := storage.ScratchOf(ctx), r.block.cache
	if s == nil || c == nil || d == nil && r.index.Columns[col].Physical != page.Int64 {
		return nil, false, nil
	}
	key := r.block.key(partVector, r.number, col)
	bytes := int64(r.group.Rows)
	if d == nil {
		bytes *= 8
	}
	if c.has(&key) || !r.onDisk(ctx, col) || c.passing.miss(c.hash(&key), bytes, c.partitions[partitionColumns].MaxCost()) {
		return nil, false, nil
	}
	c.metrics.misses[partVector].Inc()
	v = vectors.Get().(*vector.Vector)
	if err := r.decodeVector(ctx, v, col, d, allPages); err != nil {
		return nil, true, err
	}
	s.OnRelease(func() { giveBack(v) })
	return v, true, nil
}

// giveBack leaves the memory of a vector to the next one that passes.
func giveBack(v *vector.Vector) {
	if v.Reset(page.Int64, nil); v.Cost() <= maxPassing {
		vectors.Put(v)
	}
}
