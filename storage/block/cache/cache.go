// Package cache keeps the decoded parts of all blocks of a process within a memory budget, and charges queries
// for the parts that it may not keep.
package cache

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"runtime"
	"sync"

	"github.com/dgraph-io/ristretto/v2"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// DefaultCacheBytes is the default memory budget of a Cache.
const DefaultCacheBytes = 256 << 20

// Cache holds decoded parts of blocks within a memory budget. All blocks of all tenants in a process share
// it. A nil *Cache caches nothing. It is safe for concurrent use.
//
// The budget is divided into partitions. A full partition evicts less frequently used entries in favor of
// more frequently used ones, and on a tie admits the new entry. A search through many columns therefore
// evicts only other columns, never Bloom filters or indexes.
type Cache struct {
	Decoders   *semaphore.Weighted // see newDecoders
	partitions [numPartitions]entryStore
	seed       maphash.Seed
	metrics    *cacheMetrics
	prefetched prefetchedGroups
	misses     missHistory

	mu      sync.Mutex // guards flights
	flights map[Key]*flight
}

// entryStore is a ristretto.Cache. The interface keeps the packages that use Cache from compiling that generic
// type again.
type entryStore interface {
	Get(hash uint64) (*cacheEntry, bool)
	Set(hash uint64, e *cacheEntry, cost int64) bool
	Del(hash uint64)
	IterValues(visit func(*cacheEntry) (stop bool))
	MaxCost() int64
	UpdateMaxCost(cost int64)
	Wait()
	Close()
}

// Key identifies one part of one block. Every key includes the tenant and the block, and a hit
// requires the whole key to be equal, not only its hash.
type Key struct {
	Tenant string
	Block  ulid.ULID
	Part   Part
	A, B   uint32 // shard; row group and column
}

// Part is the kind of data in a cache entry.
type Part uint8

const (
	Header       Part = iota // *IndexHeader
	Index                    // *Index without its trace table and statistics
	TraceIDs                 // []trace.ID
	Traces                   // *load.Traces
	TraceRows                // *traceRows, see load.TraceList
	TraceTimes               // *load.TraceTimes
	TraceEnds                // []uint64, by first row group, see load.Block.TraceEnds
	Operations               // []OperationStats
	RollupInfo               // *rollups.Info
	Rollup                   // *storedRollup, by section
	StartMinutes             // *StartMinutes
	Bloom                    // *bloom.Filter, by shard
	Shard                    // *bloom.Tail, by shard
	Values                   // *valuefilter.Piece, by piece and section
	RowGroup                 // *lookupGroup, by row group
	Dict                     // *vector.Values, by row group and column
	Vector                   // *Vector, by row group and column
	Tree                     // *storage.Tree, by row group
	Facts                    // []derived.Facts, by first row group and slot
	numParts
)

// partition is the share of the budget that is reserved for one purpose.
type partition uint8

const (
	partitionLookup  partition = iota // what lookups by ID or by value need, except rows
	partitionIndex                    // what searches need, except columns
	partitionColumns                  // rows
	numPartitions
)

var (
	partitionOf = [numParts]partition{Header: partitionIndex, Index: partitionIndex, TraceIDs: partitionIndex, Traces: partitionIndex, TraceRows: partitionIndex, TraceTimes: partitionIndex, TraceEnds: partitionIndex, Operations: partitionIndex, RollupInfo: partitionIndex, Rollup: partitionIndex, StartMinutes: partitionIndex,
		Bloom: partitionLookup, Shard: partitionLookup, Values: partitionLookup, RowGroup: partitionColumns, Dict: partitionColumns, Vector: partitionColumns, Tree: partitionColumns, Facts: partitionColumns}
	// partitionShares are in eighths of the budget. Bloom filters take 2 bytes per trace, search indexes
	// 70 bytes per trace, and a column up to 8 bytes per span.
	partitionShares = [numPartitions]int64{partitionLookup: 1, partitionIndex: 3, partitionColumns: 4}
)

func (p Part) String() string {
	return [numParts]string{"index_header", "index", "trace_ids", "traces", "trace_rows", "trace_times", "trace_ends", "operations", "rollup_info", "rollup", "start_minutes", "bloom", "shard", "value_filter", "row_group", "dictionary", "column", "tree", "facts"}[p]
}

type cacheEntry struct {
	key  Key
	val  any
	cost int64
}

// flight is a load in progress, which other readers of the same key wait for.
type flight struct {
	done chan struct{} // closed when val and err are set
	val  any
	cost int64
	err  error
}

// New returns a cache that holds at most the given bytes of decoded data. Close stops its goroutines.
func New(bytes int64, reg prometheus.Registerer) (*Cache, error) {
	if bytes <= 0 {
		return nil, fmt.Errorf("block cache of %d bytes: the size must be positive", bytes)
	}
	c := &Cache{Decoders: newDecoders(), seed: maphash.MakeSeed(), metrics: newCacheMetrics(reg), flights: map[Key]*flight{}}
	for i := range c.partitions {
		share := max(bytes/8*partitionShares[i], 1)
		store, err := ristretto.NewCache(&ristretto.Config[uint64, *cacheEntry]{
			NumCounters:        max(share/(4<<10), 1<<10), // ten for each entry of 40 KiB
			MaxCost:            share,
			BufferItems:        64,
			IgnoreInternalCost: true,
			// Entries never expire, and waking an idle process costs as much CPU as hundreds of spans.
			TtlTickerDurationInSec: 24 * 3600,
			OnExit: func(e *cacheEntry) {
				if e != nil {
					c.metrics.held[e.key.Part].Sub(float64(e.cost))
				}
			},
		})
		if err != nil {
			return nil, fmt.Errorf("block cache: %w", err)
		}
		c.partitions[i] = store
	}
	return c, nil
}

// Close empties the cache. It must not be used afterwards.
func (c *Cache) Close() {
	for _, s := range c.partitions {
		s.Close()
	}
}

// Wait blocks until all earlier insertions are visible. Insertion is asynchronous. Tests and benchmarks
// need Wait, but queries do not.
func (c *Cache) Wait() {
	for _, s := range c.partitions {
		s.Wait()
	}
}

// Retain evicts the entries for which keep returns false. keep must not use the cache.
func (c *Cache) Retain(keep func(id tenant.ID, bytes int64) bool) {
	for _, s := range c.partitions {
		var evicted []uint64
		s.IterValues(func(e *cacheEntry) (stop bool) {
			if !keep(tenant.ID(e.key.Tenant), e.cost) {
				evicted = append(evicted, c.hash(&e.key))
			}
			return false
		})
		for _, hash := range evicted {
			s.Del(hash)
		}
	}
}

func (c *Cache) hash(k *Key) uint64 { return maphash.Comparable(c.seed, *k) }

func (c *Cache) get(k *Key) (any, bool) {
	e, ok := c.partitions[partitionOf[k.Part]].Get(c.hash(k))
	if !ok || e.key != *k {
		return nil, false
	}
	return e.val, true
}

// Has reports whether k is cached.
func (c *Cache) Has(k *Key) bool {
	if c == nil {
		return false
	}
	_, ok := c.get(k)
	return ok
}

// Load returns the cached value for k. On a miss it calls read, which returns the value and its cost in
// bytes. Concurrent loads of one key share a single read. If the goroutine that reads is cancelled, the
// waiting goroutines retry instead of failing.
func Load[T any](ctx context.Context, c *Cache, k Key, read func() (T, int64, error)) (T, error) {
	var zero T
	if c == nil {
		v, cost, err := read()
		if err == nil {
			err = charge(ctx, &k, v, cost)
		}
		return v, err
	}
	if v, ok := c.get(&k); ok {
		c.metrics.hits[k.Part].Inc()
		return v.(T), nil
	}
	c.metrics.misses[k.Part].Inc()
	if k.staysWithBatches() {
		if v, ok := memory.Of(ctx).Part(k); ok {
			return v.(T), nil
		}
	}
	for {
		c.mu.Lock()
		f := c.flights[k]
		if f == nil {
			f = &flight{done: make(chan struct{}), err: errors.New("block cache: load did not return")}
			c.flights[k] = f
			c.mu.Unlock()
			v, err := lead(c, k, f, read)
			if err == nil {
				err = charge(ctx, &k, v, f.cost)
			}
			return v, err
		}
		c.mu.Unlock()
		select {
		case <-f.done:
		case <-ctx.Done():
			return zero, ctx.Err()
		}
		if f.err == nil {
			return f.val.(T), charge(ctx, &k, f.val, f.cost)
		}
		if ctx.Err() != nil || !isQueryError(f.err) {
			return zero, f.err
		}
	}
}

// isQueryError reports whether err is caused by the query's cancellation, deadline or memory limit and not
// by the data. Another query may succeed with the same read.
func isQueryError(err error) bool {
	var full *memory.FullError
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, &full)
}

// charge charges the query for a value that was not cached, because the cache may evict the value while
// the query still holds it. Most parts are charged until the end of the step that reads them. Parts that
// batches refer to are charged until the query ends or forgets the batches.
func charge(ctx context.Context, k *Key, v any, cost int64) error {
	if k.staysWithBatches() {
		return memory.Of(ctx).HoldPart(*k, v, cost)
	}
	return memory.Of(ctx).Charge(cost)
}

// staysWithBatches reports whether batches hold a reference to the part for as long as they exist.
func (k *Key) staysWithBatches() bool {
	switch k.Part {
	case Index, TraceIDs, Traces, TraceRows, TraceTimes, TraceEnds:
		return true
	}
	return false
}

// lead calls read, caches the result and passes it to the goroutines that wait for f.
func lead[T any](c *Cache, k Key, f *flight, read func() (T, int64, error)) (T, error) {
	defer func() {
		c.mu.Lock()
		delete(c.flights, k)
		c.mu.Unlock()
		close(f.done)
	}()
	v, cost, err := read()
	f.val, f.cost, f.err = v, cost, err
	if err == nil {
		c.put(&cacheEntry{k, v, cost + 128})
	}
	return v, err
}

func (c *Cache) put(e *cacheEntry) {
	held := c.metrics.held[e.key.Part]
	held.Add(float64(e.cost))
	if !c.partitions[partitionOf[e.key.Part]].Set(c.hash(&e.key), e, e.cost) {
		held.Sub(float64(e.cost))
	}
}

// newDecoders returns the semaphore that limits how many row groups a process decodes traces from
// concurrently. Each decoder holds 1 or 2 MiB of pages that are not charged to any query, and more
// decoders would only wait for a CPU.
func newDecoders() *semaphore.Weighted {
	return semaphore.NewWeighted(int64(max(16, 2*runtime.GOMAXPROCS(0))))
}

// KeepNoColumns makes the cache reject all columns, for benchmarks of decoding.
func (c *Cache) KeepNoColumns() { c.partitions[partitionColumns].UpdateMaxCost(1) }
