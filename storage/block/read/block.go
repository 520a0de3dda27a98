// Package read opens blocks and answers queries from them with as few requests as possible:
//
//	trace by ID   bloom-N ──> row group and its index ──> spans
//	search        index: zone maps, tables ──> columns of the row groups that are left ──> traces
//	TraceQL       index ──> batches: the columns that the query asks for
//
// Decoded data is stored in a Cache that all blocks share. The querier sees a block as one or two
// storage.Sources (see Part). The packages merge and inspect read sections and row groups directly.
package read

import (
	"context"
	"sync/atomic"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

// Usage counts what a query reads. Its fields may be read while the query runs.
type Usage struct {
	Gets, Bytes atomic.Int64 // calls of Objects.ReadRange, and the bytes that they returned
	RowGroups   atomic.Int64 // row groups that were evaluated, not pruned
	// Cached and CachedBytes count the calls and bytes that the disk cache served instead of the remote
	// store.
	Cached, CachedBytes atomic.Int64
	local               atomic.Int64 // calls for objects that are local files

	outer *Usage
}

type usageKey struct{}

// WithUsage returns a context whose reads are counted in u, and also in the Usage of ctx if it has one. u
// must not be used for another context.
func WithUsage(ctx context.Context, u *Usage) context.Context {
	u.outer = usageOf(ctx)
	return context.WithValue(ctx, usageKey{}, u)
}

// Count counts a read of an object that belongs to no block.
func Count(ctx context.Context, bytes int) { usageOf(ctx).read(bytes) }

// CountCached records how many bytes of a read the disk cache served, and whether it served the whole
// read. Implementations of Objects.ReadRange call it.
func CountCached(ctx context.Context, bytes int64, all bool) {
	for u := usageOf(ctx); u != nil; u = u.outer {
		u.CachedBytes.Add(bytes)
		if all {
			u.Cached.Add(1)
		}
	}
}

// usageOf returns the Usage of ctx, or nil.
func usageOf(ctx context.Context) *Usage {
	u, _ := ctx.Value(usageKey{}).(*Usage)
	return u
}

func (u *Usage) read(bytes int) {
	for ; u != nil; u = u.outer {
		u.Gets.Add(1)
		u.Bytes.Add(int64(bytes))
	}
}

// Requests returns the number of requests that went to the remote store.
func (u *Usage) Requests() int64 { return u.Gets.Load() - u.Cached.Load() - u.local.Load() }

func (u *Usage) localRead() {
	for ; u != nil; u = u.outer {
		u.local.Add(1)
	}
}

func (u *Usage) rowGroup() {
	for ; u != nil; u = u.outer {
		u.RowGroups.Add(1)
	}
}

// Block reads one block. It is safe for concurrent use. It retains only the index header; all other
// decoded data is in the cache.
type Block struct {
	tenant          string
	id              ulid.ULID
	objects         object.Objects
	cache           *Cache // may be nil
	gap             uint64 // unneeded bytes that may be read to save a request
	meta            *meta.Meta
	indexHeader     atomic.Pointer[index.Header] // once it was read
	indexPrefetched atomic.Bool                  // see prefetchIndex
	lastMatch       atomic.Pointer[valueMatch]   // see GroupsWith
	prefetched      prefetchedRanges
}

// Local reports whether the block is in local files, where reads are almost free.
func (b *Block) Local() bool { return b.gap == localGap }

// How many unneeded bytes may be read to save a request to a remote store (mergeGap) or a read of a file
// (localGap).
const (
	mergeGap = 128 << 10
	localGap = 8 << 10
)

func (b *Block) key(p part, i, j int) cacheKey {
	return cacheKey{b.tenant, b.id, p, uint32(i), uint32(j)}
}

// Read reads a range of an object. It uses prefetched data if there is any.
func (b *Block) Read(ctx context.Context, name string, off, length uint64) ([]byte, error) {
	return b.readFor(ctx, name, off, length, int64(length))
}

// readFor is Read for a range that includes gaps. wanted is the number of bytes that the caller needs.
func (b *Block) readFor(ctx context.Context, name string, off, length uint64, wanted int64) ([]byte, error) {
	if data, err := b.takePrefetched(ctx, name, off, length, wanted); data != nil || err != nil {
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

// withSlot runs a decoding step in one of the query's compute slots. A step should take at most a few
// milliseconds.
func withSlot(ctx context.Context, step func() error) error {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	defer slots.Release()
	return step()
}
