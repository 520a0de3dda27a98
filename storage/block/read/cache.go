package read

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"

	"github.com/dgraph-io/ristretto/v2"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// DefaultCacheBytes is the budget of a Cache unless the configuration says
// otherwise.
const DefaultCacheBytes = 256 << 20

// Cache keeps decoded parts of blocks within a budget of bytes, for all blocks
// of all tenants of a process. A nil *Cache keeps nothing. It is safe for
// concurrent use.
//
// The budget is divided into partitions. Where one is full, what was used least goes
// for what is used more; among parts that were used as often, new ones come in.
// So a search through many columns pushes out other columns, and never filters or
// indexes.
type Cache struct {
	decoders   *semaphore.Weighted // see newDecoders
	partitions [numPartitions]*ristretto.Cache[uint64, *cacheEntry]
	seed       maphash.Seed
	metrics    *cacheMetrics
	ahead      aheadList
	passing    passing

	mu      sync.Mutex // guards flights
	flights map[cacheKey]*flight
}

// cacheKey names one part of one block. Tenant and block are in every key, and
// a hit is one only if the whole key is equal.
type cacheKey struct {
	tenant string
	block  ulid.ULID
	part   part
	a, b   uint32 // shard; row group and column
}

// part is what a cache entry holds.
type part uint8

const (
	partHeader       part = iota // *IndexHeader
	partIndex                    // *Index without its trace table and statistics
	partTraceIDs                 // []trace.ID
	partTraces                   // *traces
	partTraceRows                // []uint32, see traceList
	partTraceTimes               // *traceTimes
	partTraceEnds                // []uint64, by first row group, see Block.over
	partOperations               // []OperationStats
	partMinutes                  // *spanMinutes
	partStartMinutes             // *StartMinutes
	partLinkEnds                 // *index.LinkEnds
	partBloom                    // *bloom.Filter, by shard
	partShard                    // *BloomTail, by shard
	partRowGroup                 // []byte, by row group: its bytes in data.parquet
	partDict                     // *values, by row group and column
	partVector                   // *Vector, by row group and column
	partTree                     // *storage.Tree, by row group
	partShapes                   // *shapeRows, by row group
	numParts
)

// partition is a share of the budget for parts of one use.
type partition uint8

const (
	partitionLookup  partition = iota // what look-ups by ID need beside rows
	partitionIndex                    // what searches need beside columns
	partitionColumns                  // rows
	numPartitions
)

var (
	partitionOf = [numParts]partition{partHeader: partitionIndex, partIndex: partitionIndex, partTraceIDs: partitionIndex, partTraces: partitionIndex, partTraceRows: partitionIndex, partTraceTimes: partitionIndex, partTraceEnds: partitionIndex, partOperations: partitionIndex, partMinutes: partitionIndex, partStartMinutes: partitionIndex, partLinkEnds: partitionIndex,
		partBloom: partitionLookup, partShard: partitionLookup, partRowGroup: partitionColumns, partDict: partitionColumns, partVector: partitionColumns, partTree: partitionColumns, partShapes: partitionColumns}
	// partitionShares are in eighths of the budget. Filters take 2 bytes a trace, what
	// searches need beside columns 70, and a column up to 8 a span.
	partitionShares = [numPartitions]int64{partitionLookup: 1, partitionIndex: 3, partitionColumns: 4}
)

func (p part) String() string {
	return [numParts]string{"index_header", "index", "trace_ids", "traces", "trace_rows", "trace_times", "trace_ends", "operations", "minutes", "start_minutes", "link_ends", "bloom", "shard", "row_group", "dictionary", "column", "tree", "shapes"}[p]
}

type cacheEntry struct {
	key  cacheKey
	val  any
	cost int64
}

// flight is one load that others wait for.
type flight struct {
	done chan struct{} // closed when val and err are set
	val  any
	cost int64
	err  error
}

// NewCache returns a cache of at most the given bytes of decoded data. Close
// ends its goroutines.
func NewCache(bytes int64, reg prometheus.Registerer) (*Cache, error) {
	if bytes <= 0 {
		return nil, fmt.Errorf("block cache of %d bytes: want more than none", bytes)
	}
	c := &Cache{decoders: newDecoders(), seed: maphash.MakeSeed(), metrics: newCacheMetrics(reg), flights: map[cacheKey]*flight{}}
	for i := range c.partitions {
		share := max(bytes/8*partitionShares[i], 1)
		store, err := ristretto.NewCache(&ristretto.Config[uint64, *cacheEntry]{
			NumCounters:        max(share/(4<<10), 1<<10), // ten for each entry of 40 KiB
			MaxCost:            share,
			BufferItems:        64,
			IgnoreInternalCost: true,
			// Nothing expires, and to wake an idle process costs as much as hundreds of spans.
			TtlTickerDurationInSec: 24 * 3600,
			OnExit: func(e *cacheEntry) {
				if e != nil {
					c.metrics.held[e.key.part].Sub(float64(e.cost))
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

// Wait returns when everything that was kept before can be found. Keeping is
// asynchronous; tests and benchmarks need this, queries do not.
func (c *Cache) Wait() {
	for _, s := range c.partitions {
		s.Wait()
	}
}

func (c *Cache) hash(k *cacheKey) uint64 { return maphash.Comparable(c.seed, *k) }

func (c *Cache) get(k *cacheKey) (any, bool) {
	e, ok := c.partitions[partitionOf[k.part]].Get(c.hash(k))
	if !ok || e.key != *k {
		return nil, false
	}
	return e.val, true
}

// has reports whether k is there.
func (c *Cache) has(k *cacheKey) bool {
	if c == nil {
		return false
	}
	_, ok := c.get(k)
	return ok
}

// load returns what the cache has for k, or what read returns together with
// its cost in bytes. Reads of one key at the same time are one; a reader that
// is cancelled does not fail those that wait for it.
func load[T any](ctx context.Context, c *Cache, k cacheKey, read func() (T, int64, error)) (T, error) {
	var zero T
	if c == nil {
		v, cost, err := read()
		if err == nil {
			err = charge(ctx, &k, v, cost)
		}
		return v, err
	}
	if v, ok := c.get(&k); ok {
		c.metrics.hits[k.part].Inc()
		return v.(T), nil
	}
	c.metrics.misses[k.part].Inc()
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
		if ctx.Err() != nil || !isOfReader(f.err) {
			return zero, f.err
		}
	}
}

// isOfReader reports whether an error says nothing about what was read: another query may have time and memory for it.
func isOfReader(err error) bool {
	var full *memory.FullError
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, &full)
}

// charge has the query pay for what was not in the cache, which may drop it while the query holds
// it: most parts as long as the step takes that reads them, what batches refer to until the query
// ends, or forgets the batches.
func charge(ctx context.Context, k *cacheKey, v any, cost int64) error {
	if k.staysWithBatches() {
		return memory.Of(ctx).HoldPart(*k, v, cost)
	}
	return memory.Of(ctx).Charge(cost)
}

// staysWithBatches reports whether batches refer to the part as long as the query has them.
func (k *cacheKey) staysWithBatches() bool {
	switch k.part {
	case partIndex, partTraceIDs, partTraces, partTraceRows, partTraceTimes, partTraceEnds:
		return true
	}
	return false
}

// ForgetTraces has the query, and what Batches has returned to it, let go the traces of the block. They are read
// again if they are asked for once more.
func (p *Part) ForgetTraces(ctx context.Context, batches []storage.Batch) {
	for _, b := range batches {
		b.(*batch).traces.Store(nil)
	}
	p.b.release(ctx, func(of part) bool { return of != partIndex })
}

// Forget has a query that holds no batches of the block let go its index and its traces.
func (p *Part) Forget(ctx context.Context) { p.b.release(ctx, func(part) bool { return true }) }

func (b *Block) release(ctx context.Context, which func(part) bool) {
	memory.Of(ctx).ReleaseParts(func(key any) bool {
		k, ok := key.(cacheKey)
		return ok && k.block == b.id && k.tenant == b.tenant && which(k.part)
	})
}

// lead reads for itself and for those that wait for f.
func lead[T any](c *Cache, k cacheKey, f *flight, read func() (T, int64, error)) (T, error) {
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
	held := c.metrics.held[e.key.part]
	held.Add(float64(e.cost))
	if !c.partitions[partitionOf[e.key.part]].Set(c.hash(&e.key), e, e.cost) {
		held.Sub(float64(e.cost))
	}
}
