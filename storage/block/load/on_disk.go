package load

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block/object"
)

// The read strategy depends on where the data is. From a bucket, whole columns are prefetched together
// with their neighbours. From the local disk, whether a block file or the disk cache of a bucket, only the
// needed bytes are read.

// onDisk reports whether bytes [from, to) of data.parquet should be read from the local disk. It returns
// false for a prefetched range, which occupies the prefetch budget until it is consumed.
func (b *Block) onDisk(ctx context.Context, from, to uint64) bool {
	if b.Local() {
		return true
	}
	c, ok := b.objects.(object.CachedObjects)
	return ok && c.Cached(ctx, object.Data, int64(from), int64(to-from)) && b.prefetched.find(object.Data, from, to) == nil
}

// AlwaysRemote reports whether every read needs a request to the store. Data from such a block should be
// cached in memory.
func (b *Block) AlwaysRemote() bool {
	_, cached := b.objects.(object.CachedObjects)
	return !b.Local() && !cached
}

func (b *Block) allOnDisk(ctx context.Context, list []Span) bool {
	return !slices.ContainsFunc(list, func(s Span) bool { return !b.onDisk(ctx, s.From, s.To) })
}

// OnDisk is Block.onDisk for the bytes of a column.
func (r *RowGroupReader) OnDisk(ctx context.Context, col int) bool {
	from, to := r.Group.Chunks[col].Extent()
	return r.Block.onDisk(ctx, from, to)
}

// joined coalesces sorted ranges of data.parquet into reads.
func (b *Block) joined(ctx context.Context, list []Span) []Span {
	if near := joinSpans(list, localGap); b.allOnDisk(ctx, near) {
		return near
	}
	if b.allOnDisk(ctx, list) { // the ranges are on disk, but the gaps between them are not
		return joinSpans(list, 0)
	}
	return joinSpans(list, mergeGap)
}
