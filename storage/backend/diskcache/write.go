package diskcache

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/memory"
)

// write is a part that is queued for the disk. Its data is shared with the reader that fetched it.
type write struct {
	key  string
	off  int64
	data []byte
}

const (
	// maxQueued and maxQueuedBytes limit the write queue. Parts that do not fit are not cached.
	maxQueued      = 1024
	maxQueuedBytes = 64 << 20
	// resizeInterval is how often the cache checks the free disk space.
	resizeInterval = 10 * time.Second
	// pause is how long the cache stops writing after an error.
	pause = time.Minute
)

// enqueue queues a range of an object to be written. It drops the range if the range is too large, the
// queue is full or writes are paused.
func (c *Cache) enqueue(key string, off int64, data []byte) {
	w, n := &write{key, off, data}, int64(len(data))
	c.mu.Lock()
	fits := n > 0 && n < c.limit/8 && c.queued+n <= int64(memory.Fit(maxQueuedBytes)) && !time.Now().Before(c.paused)
	if fits {
		c.queued += n
		c.unwritten[key] = append(c.unwritten[key], w)
	}
	c.mu.Unlock()
	if fits {
		select {
		case c.writes <- w:
			return
		default:
			c.dequeue(w)
		}
	}
	c.m.dropped.Inc()
}

func (c *Cache) dequeue(w *write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued -= int64(len(w.data))
	c.unwritten[w.key] = slices.DeleteFunc(c.unwritten[w.key], func(o *write) bool { return o == w })
	if len(c.unwritten[w.key]) == 0 {
		delete(c.unwritten, w.key)
	}
}

// run writes until the cache is closed.
func (c *Cache) run() {
	tick := time.NewTicker(resizeInterval)
	defer tick.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
			c.resize()
		case w := <-c.writes:
			c.writeMissing(w)
		case p := <-c.purges:
			p.done <- c.purge(p)
		}
	}
}

// writeMissing writes the ranges of w that are not cached yet.
func (c *Cache) writeMissing(w *write) {
	for _, s := range c.missing(w.key, w.off, w.off+int64(len(w.data))) {
		c.write(w.key, s.from, w.data[s.from-w.off:s.to-w.off])
	}
	c.dequeue(w)
}

// write writes a part's file, and then evicts parts to stay within the limit.
func (c *Cache) write(key string, off int64, data []byte) {
	if err := writePart(c.fileName(key, off), key, off, data); err != nil {
		c.mu.Lock()
		c.paused = time.Now().Add(pause)
		c.mu.Unlock()
		c.failed("write", err)
		return
	}
	c.mu.Lock()
	c.add(&part{key: key, off: off, length: int64(len(data))})
	gone := c.evict()
	c.mu.Unlock()
	c.remove(gone)
}

// resize adapts the limit to the free disk space. The cache never uses more than the space that remains
// free, so it shrinks when the WAL or other programs need the disk.
func (c *Cache) resize() {
	free, err := c.free()
	if err != nil {
		c.failed("check free space", err)
		return
	}
	c.mu.Lock()
	c.limit = min(c.max, (c.held+free)/2)
	gone := c.evict()
	c.m.limit.Set(float64(c.limit))
	c.mu.Unlock()
	c.remove(gone)
}
