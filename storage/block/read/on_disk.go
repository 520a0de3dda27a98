package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block/object"
)

// How something is read depends on where it is. From a bucket come whole columns, ahead of time and with their
// neighbours. Of the local disk, be it a file of the block or the cache of a bucket, only what is needed is read.

// onDisk reports whether bytes [from, to) of data.parquet are to be read from the local disk. What was asked for
// ahead is not: it takes room until somebody takes it.
func (b *Block) onDisk(ctx context.Context, from, to uint64) bool {
	if b.Local() {
		return true
	}
	c, ok := b.objects.(object.CachedObjects)
	return ok && c.Cached(ctx, object.Data, int64(from), int64(to-from)) && b.ahead.find(object.Data, from, to) == nil
}

// alwaysFar reports whether to read something again takes another request: then it belongs into the cache.
func (b *Block) alwaysFar() bool {
	_, cached := b.objects.(object.CachedObjects)
	return !b.Local() && !cached
}

func (b *Block) allOnDisk(ctx context.Context, list []span) bool {
	return !slices.ContainsFunc(list, func(s span) bool { return !b.onDisk(ctx, s.from, s.to) })
}

// onDisk is that of the block for a column.
func (r *RowGroupReader) onDisk(ctx context.Context, col int) bool {
	from, to := r.group.Chunks[col].Extent()
	return r.block.onDisk(ctx, from, to)
}

// joined returns the reads that bring some sorted parts of data.parquet.
func (b *Block) joined(ctx context.Context, list []span) []span {
	if near := joinSpans(list, localGap); b.allOnDisk(ctx, near) {
		return near
	}
	if b.allOnDisk(ctx, list) { // but not what lies between them
		return joinSpans(list, 0)
	}
	return joinSpans(list, mergeGap)
}
