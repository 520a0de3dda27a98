// Package load reads and decodes the parts of one block on demand: index sections, the trace table, the value
// filter and the columns of row groups. It joins nearby reads, prefetches, counts what a query reads, and keeps the
// results in package cache.
package load

import (
	"context"
	"runtime"
	"sync/atomic"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

// Block loads the parts of one block. It is safe for concurrent use. It retains only the index header; all
// other decoded data is in the cache.
type Block struct {
	tenant      string
	ID          ulid.ULID
	objects     object.Objects
	Cache       *cache.Cache // may be nil
	gap         uint64       // unneeded bytes that may be read to save a request
	meta        *meta.Meta
	indexHeader atomic.Pointer[index.Header] // once it was read
	lastMatch   atomic.Pointer[valueMatch]   // see GroupsWith
	prefetched  prefetchedRanges
	plan        indexPlan
}

// New returns the block that m describes, without reading or checking anything. c may be nil.
func New(objects object.Objects, m *meta.Meta, c *cache.Cache) *Block {
	b := &Block{tenant: string(m.Tenant), ID: m.Block, meta: m, objects: objects, Cache: c, gap: mergeGap}
	if l, ok := objects.(object.LocalObjects); ok && l.Local() {
		b.gap = localGap
	}
	return b
}

// Local reports whether the block is in local files, where reads are almost free.
func (b *Block) Local() bool { return b.gap == localGap }

// How many unneeded bytes may be read to save a request to a remote store (mergeGap) or a read of a file
// (localGap).
const (
	mergeGap = 128 << 10
	localGap = 8 << 10
)

// Key returns the cache key of a part of the block.
func (b *Block) Key(p cache.Part, i, j int) cache.Key {
	return cache.Key{Tenant: b.tenant, Block: b.ID, Part: p, A: uint32(i), B: uint32(j)}
}

// Cached reports whether a part of the block is in the cache.
func (b *Block) Cached(p cache.Part, i, j int) bool {
	key := b.Key(p, i, j)
	return b.Cache.Has(&key)
}

// Read reads a range of an object. It uses prefetched data if there is any.
func (b *Block) Read(ctx context.Context, name string, off, length uint64) ([]byte, error) {
	if data, err := b.takePrefetched(ctx, name, off, length); data != nil || err != nil {
		return data, err
	}
	return b.fetch(ctx, name, off, length)
}

// fetch reads a range of an object and counts the read in the Usage of ctx.
func (b *Block) fetch(ctx context.Context, name string, off, length uint64) ([]byte, error) {
	data, err := b.objects.ReadRange(ctx, name, int64(off), int64(length))
	usageOf(ctx).read(len(data))
	if b.Local() {
		usageOf(ctx).localRead()
	}
	if err != nil {
		return nil, err
	}
	if uint64(len(data)) != length {
		return nil, object.Corruptf("%d bytes at %d: have %d", length, off, len(data))
	}
	return data, nil
}

// WithSlot runs a decoding step in one of the query's compute slots. A step should take at most a few
// milliseconds.
func WithSlot(ctx context.Context, step func() error) error {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	defer slots.Release()
	return step()
}

// Meta returns the metadata that the block was opened with. The caller must not modify it.
func (b *Block) Meta() *meta.Meta { return b.meta }

// MinSearchers is the lower bound of the default number of row groups that are read concurrently. It may
// exceed the number of CPUs, because waiting for the store uses no CPU.
const MinSearchers = 8

type groupsKey struct{}

// WithRowGroups lets searches read up to n row groups of a block concurrently. Each row group holds the
// searched columns in compressed and decoded form, which is about 1 MB, or several MB if the search
// includes events.
func WithRowGroups(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, groupsKey{}, n)
}

// RowGroups returns the limit of WithRowGroups, or its default.
func RowGroups(ctx context.Context) int {
	if n, ok := ctx.Value(groupsKey{}).(int); ok {
		return n
	}
	return max(MinSearchers, runtime.GOMAXPROCS(0))
}

// ReleaseParts stops charging the query for some kinds of parts of the block, and for its prefetched index.
func (b *Block) ReleaseParts(ctx context.Context, which func(cache.Part) bool) {
	b.prefetched.forgetIndex()
	memory.Of(ctx).ReleaseParts(func(key any) bool {
		k, ok := key.(cache.Key)
		return ok && k.Block == b.ID && k.Tenant == b.tenant && which(k.Part)
	})
}
