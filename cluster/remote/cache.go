package remote

import (
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/base/memory"
)

// maxCacheBytes limits the cached trace rows of one remote process. It is enough for about ten million
// spans.
const maxCacheBytes = 32 << 20

// columnCache caches the trace rows of batches, keyed by their Mark. Every query needs them, and those of
// existing live batches do not change when new spans arrive.
//
// The cache has two generations. A hit moves an entry to the new generation. When that is full, it
// replaces the old generation, whose remaining entries are evicted.
type columnCache struct {
	mu       sync.Mutex
	new, old map[uint64]*storage.TraceRows
	bytes    int64 // of new
}

func (k *columnCache) get(mark uint64) *storage.TraceRows {
	k.mu.Lock()
	defer k.mu.Unlock()
	if t := k.new[mark]; t != nil {
		return t
	}
	t := k.old[mark]
	if t != nil {
		k.add(t)
	}
	return t
}

func (k *columnCache) put(t *storage.TraceRows) {
	if t.Mark == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.new[t.Mark] == nil {
		k.add(t)
	}
}

// add puts t into the new generation. The caller holds the lock.
func (k *columnCache) add(t *storage.TraceRows) {
	size := tracesBytes(t)
	if k.new == nil || k.bytes+size > int64(memory.Fit(maxCacheBytes/2)) {
		k.old, k.new, k.bytes = k.new, map[uint64]*storage.TraceRows{}, 0
	}
	k.new[t.Mark] = t
	k.bytes += size
}

func tracesBytes(t *storage.TraceRows) int64 { return 40 * int64(len(t.IDs)+10) }
