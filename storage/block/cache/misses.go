package cache

import "sync"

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

// IsTransient records a miss of a column of the given size, and reports whether the column would be evicted
// before it is used again.
func (c *Cache) IsTransient(k *Key, bytes int64) bool {
	if c.misses.miss(c.hash(k), bytes, c.partitions[partitionColumns].MaxCost()) {
		return false
	}
	c.metrics.misses[Vector].Inc()
	return true
}

// RequestedRecently records a request for some columns of the row group of k, and reports whether the same
// columns were requested so recently that they should be cached. c may be nil.
func (c *Cache) RequestedRecently(k Key, cols []int, bytes int64) bool {
	if c == nil {
		return false
	}
	hash := c.hash(&k)
	for _, col := range cols {
		hash = 31*hash + uint64(col) + 1
	}
	return c.misses.miss(hash, bytes, c.partitions[partitionColumns].MaxCost())
}

// IndexBytes returns the share of the budget for indexes and trace tables.
func (c *Cache) IndexBytes() int64 { return c.partitions[partitionIndex].MaxCost() }
