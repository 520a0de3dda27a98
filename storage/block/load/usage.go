package load

import (
	"context"
	"sync/atomic"
)

// Usage counts what a query reads. Its fields may be read while the query runs.
type Usage struct {
	Gets, Bytes atomic.Int64 // calls of Objects.ReadRange, and the bytes that they returned
	Unused      atomic.Int64 // those of Bytes that were prefetched, and dropped without a use
	RowGroups   atomic.Int64 // row groups that were evaluated, not pruned
	Pages       atomic.Int64 // pages that were decompressed on their own, not as part of a whole column
	// Cached and CachedBytes count the calls and bytes that the disk cache or a shared read served instead
	// of the remote store.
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

// Uncached returns the reads and the bytes that the disk cache did not serve. The cache counts its part before the read
// itself is counted, so a read that is in flight or has failed halfway makes them too low. They are never negative.
func (u *Usage) Uncached() (gets, bytes int64) {
	gets = max(0, u.Gets.Load()-u.Cached.Load())
	bytes = max(0, u.Bytes.Load()-u.CachedBytes.Load())
	return gets, bytes
}

// Requests returns the number of requests that went to the remote store.
func (u *Usage) Requests() int64 {
	gets, _ := u.Uncached()
	return max(0, gets-u.local.Load())
}

func (u *Usage) unusedRead(bytes int) {
	for ; u != nil; u = u.outer {
		u.Unused.Add(int64(bytes))
	}
}

func (u *Usage) localRead() {
	for ; u != nil; u = u.outer {
		u.local.Add(1)
	}
}

func (u *Usage) page() {
	for ; u != nil; u = u.outer {
		u.Pages.Add(1)
	}
}

// CountRowGroup counts a row group that a query has evaluated.
func CountRowGroup(ctx context.Context) {
	for u := usageOf(ctx); u != nil; u = u.outer {
		u.RowGroups.Add(1)
	}
}
