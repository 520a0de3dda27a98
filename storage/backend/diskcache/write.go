package diskcache

import (
	"time"

	"github.com/clewtrace/clew/storage/memory"
)

// write is a part on its way to the disk. Its bytes are shared with who has read them.
type write struct {
	key  string
	off  int64
	data []byte
}

const (
	// maxQueued and maxQueuedBytes bound what waits to be written. What comes then is not kept.
	maxQueued      = 1024
	maxQueuedBytes = 64 << 20
	// followEvery is how often the cache looks how much space the disk has left.
	followEvery = 10 * time.Second
	// pause is how long nothing is written after an error.
	pause = time.Minute
)

// keep has bytes of an object written soon, if there is room for them to wait.
func (c *Cache) keep(key string, off int64, data []byte) {
	n := int64(len(data))
	c.mu.Lock()
	fits := n > 0 && n < c.limit/8 && c.queued+n <= int64(memory.Fit(maxQueuedBytes)) && !time.Now().Before(c.paused)
	if fits {
		c.queued += n
	}
	c.mu.Unlock()
	if fits {
		select {
		case c.writes <- write{key, off, data}:
			return
		default:
			c.dequeue(n)
		}
	}
	c.m.dropped.Inc()
}

func (c *Cache) dequeue(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued -= bytes
}

// run writes until the cache is closed.
func (c *Cache) run() {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
			c.follow()
		case w := <-c.writes:
			for _, s := range c.missing(w.key, w.off, w.off+int64(len(w.data))) {
				c.write(w.key, s.from, w.data[s.from-w.off:s.to-w.off])
			}
			c.dequeue(int64(len(w.data)))
		}
	}
}

// write makes the file of a part, and then room for it.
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

// follow sets the limit to what the disk allows: what is kept is never more than what is free, so
// that the cache goes out of the way when the log or others need the disk.
func (c *Cache) follow() {
	free, err := c.free()
	if err != nil {
		c.failed("look at the free space", err)
		return
	}
	c.mu.Lock()
	c.limit = min(c.max, (c.held+free)/2)
	gone := c.evict()
	c.m.limit.Set(float64(c.limit))
	c.mu.Unlock()
	c.remove(gone)
}
