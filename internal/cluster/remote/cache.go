package remote

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// cachedTraces holds the trace rows of remote batches. Every query needs them, and those of existing live
// batches do not change when new spans arrive.
var cachedTraces = cache.Kind[*storage.TraceRows]{Name: "remote_traces", Size: tracesBytes}

// tracesCache returns the cache and the key for the trace rows of the batch. The cache is nil if the
// server gave the rows no storage.TraceRows.Mark.
func (b *batch) tracesCache(ctx context.Context) (*cache.Cache, cache.Key) {
	if b.mark == 0 {
		return nil, cache.Key{}
	}
	return cache.FromContext(ctx), cache.Key{Inputs: cache.With(cache.DigestOf(b.name), b.mark)}
}

func tracesBytes(t *storage.TraceRows) int64 { return 40 * int64(len(t.IDs)+10) }
