package remote

import (
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// maxCacheBytes bounds the traces that are kept of one process, in bytes: of some ten million
// spans.
const maxCacheBytes = 32 << 20

// columnCache keeps the traces of batches that were read before, by their marks. Every query wants
// them, and those of live spans stay as they are while others arrive.
//
// There are two halves. What is used moves to the new one; when that is full, what is
// left in the old one is forgotten.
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

// add puts traces into the new half. The caller holds the lock.
func (k *columnCache) add(t *storage.TraceRows) {
	size := tracesBytes(t)
	if k.new == nil || k.bytes+size > int64(memory.Fit(maxCacheBytes/2)) {
		k.old, k.new, k.bytes = k.new, map[uint64]*storage.TraceRows{}, 0
	}
	k.new[t.Mark] = t
	k.bytes += size
}

func tracesBytes(t *storage.TraceRows) int64 { return 40 * int64(len(t.IDs)+10) }
