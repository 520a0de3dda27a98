// Package cache holds results that queries derive from immutable inputs, such as the partial
// aggregate of a block or the duplicates that two blocks share. It also holds the indexes across
// blocks and the trace rows of remote batches. Only the parts of blocks have a cache of their own.
//
// All entries follow one contract:
//
//   - The key contains a digest of every input of the value. An entry therefore never goes stale
//     and is never invalidated: when an input changes, queries look for another key. A value
//     that can become incomplete but never wrong may be replaced by a more complete one.
//   - Values are immutable, so that many queries can use one at the same time.
//   - A result is stored only if every input could be read.
//   - All kinds of entries share one budget and one eviction policy.
//
// Eviction picks two entries at random and drops the one that was used less recently. Strict LRU
// would give no hits at all to a dashboard that cycles through slightly more than fits.
package cache

import (
	"math/rand/v2"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/tenant"
)

// Key identifies an entry among those of its Kind.
type Key struct {
	Tenant tenant.ID
	Query  Digest // what was asked; zero if the value serves all queries
	Inputs Digest // what the value was computed from
}

// Kind is one type of entry. Declare each as a package variable.
type Kind[V any] struct {
	// Name is the label of the kind in metrics.
	Name string
	// Size estimates the memory of a value in bytes. It is called at every hit and must be cheap.
	Size func(V) int64
}

// Get returns the value of a key. c may be nil.
func (k *Kind[V]) Get(c *Cache, key Key) (value V, ok bool) {
	if c == nil {
		return value, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[entryKey{k.Name, key}]
	if e == nil {
		c.statsOf(k.Name).misses.Inc()
		return value, false
	}
	e.stats.hits.Inc()
	value = e.value.(V)
	c.touch(e, k.Size(value)) // a value may memoize, and so grow
	return value, true
}

// Put stores a value, unless it is larger than MaxValueBytes. c may be nil.
func (k *Kind[V]) Put(c *Cache, key Key, value V) {
	size := k.Size(value)
	if c == nil || size > c.MaxValueBytes() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &entry{key: entryKey{k.Name, key}, value: value, stats: c.statsOf(k.Name)}
	if old := c.entries[e.key]; old != nil {
		c.remove(old)
	}
	e.index = len(c.list)
	c.entries[e.key], c.list = e, append(c.list, e)
	c.touch(e, size)
}

// Cache is safe for concurrent use. A nil Cache stores nothing.
type Cache struct {
	budget  int64
	metrics metrics

	mu      sync.Mutex
	entries map[entryKey]*entry
	list    []*entry // the same entries, for random choice
	bytes   int64
	clock   uint64
	stats   map[string]*kindStats
}

type entryKey struct {
	kind string
	Key
}

type entry struct {
	key      entryKey
	value    any
	stats    *kindStats
	bytes    int64
	lastUsed uint64
	index    int // in Cache.list
}

// entryBytes is the memory that an entry takes in addition to its value.
const entryBytes = 256

// New returns a cache that holds at most budget bytes. reg may be nil.
func New(budget int64, reg prometheus.Registerer) *Cache {
	return &Cache{budget: budget, metrics: newMetrics(reg), entries: map[entryKey]*entry{}, stats: map[string]*kindStats{}}
}

// MaxValueBytes is the size of the largest value, half of the budget. A larger one would evict
// most of what other queries need.
func (c *Cache) MaxValueBytes() int64 { return c.budget / 2 }

// Retain evicts the entries for which keep returns false. keep must not use the cache.
func (c *Cache) Retain(keep func(id tenant.ID, bytes int64) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := len(c.list) - 1; i >= 0; i-- { // remove moves the last entry
		if e := c.list[i]; !keep(e.key.Tenant, e.bytes) {
			c.remove(e)
		}
	}
}

// touch marks an entry as used, updates its size, and evicts others until all fit the budget.
func (c *Cache) touch(e *entry, size int64) {
	c.clock++
	grown := entryBytes + size - e.bytes
	e.lastUsed, e.bytes = c.clock, e.bytes+grown
	e.stats.grow(grown)
	c.bytes += grown
	for c.bytes > c.budget && len(c.list) > 1 {
		a, b := c.list[rand.IntN(len(c.list))], c.list[rand.IntN(len(c.list))]
		if b.lastUsed < a.lastUsed {
			a = b
		}
		if a != e {
			a.stats.evictions.Inc()
			c.remove(a)
		}
	}
}

func (c *Cache) remove(e *entry) {
	last := len(c.list) - 1
	c.list[last].index, c.list[e.index] = e.index, c.list[last]
	c.list[last] = nil
	c.list = c.list[:last]
	delete(c.entries, e.key)
	e.stats.grow(-e.bytes)
	c.bytes -= e.bytes
}
