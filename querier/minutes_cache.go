package querier

import (
	"sync"

	"github.com/clewtrace/clew/engine/minutes"
)

// pieceCache remembers pieces of minutes, within a budget of bytes. It is safe for concurrent use.
type pieceCache struct {
	most int64

	mu      sync.Mutex
	entries map[pieceKey]keptPiece
	bytes   int64
}

type keptPiece struct {
	list  minutes.Packed
	bytes int64
}

func newPieceCache(most int64) *pieceCache {
	return &pieceCache{most: most, entries: map[pieceKey]keptPiece{}}
}

func (c *pieceCache) get(k pieceKey) (minutes.Packed, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.entries[k]
	return e.list, ok
}

func (c *pieceCache) put(k pieceKey, list minutes.Packed) {
	e := keptPiece{list, keptCountsBytes + int64(cap(list))}
	if e.bytes > c.most/4 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for old, o := range c.entries {
		if c.bytes+e.bytes <= c.most {
			break
		}
		c.bytes -= o.bytes
		delete(c.entries, old)
	}
	c.bytes += e.bytes - c.entries[k].bytes
	c.entries[k] = e
}
