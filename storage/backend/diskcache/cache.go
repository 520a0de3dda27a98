package diskcache

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/loglimit"
)

// DefaultBytes is the budget unless the configuration says otherwise.
const DefaultBytes = 10 << 30

// Cache has parts of blocks in a folder. It is safe for concurrent use.
type Cache struct {
	dir      string
	max      int64
	free     func() (int64, error) // bytes on the disk
	log      *slog.Logger
	logLimit loglimit.Limiter
	m        *metrics

	writes chan write
	ctx    context.Context // of the goroutines
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	blocks map[string]map[string][]*part // by prefix of the block's keys, and by key; sorted by off
	order  *list.List                    // of *part, the newest first
	hand   *list.Element                 // where eviction goes on; nil: at the oldest
	held   int64                         // bytes of files
	limit  int64                         // max, or less if the disk has no more
	queued int64                         // bytes that wait to be written
	paused time.Time                     // nothing is written before
}

// part is a range of an object in a file of its own.
type part struct {
	key         string
	off, length int64
	asked       bool // since the hand passed it
	place       *list.Element
}

// fileOverhead is counted for each file, beside its bytes: what file systems and this cache need.
const fileOverhead = 4 << 10

func (p *part) size() int64 { return storedBytes(p.length) + fileOverhead }

// Open returns a cache of at most so many bytes in a folder, which is made when it is needed, with
// what is there. free tells what the disk has left: the cache takes no more than that. It
// looks at names and sizes alone, in the background. Close ends its goroutines.
func Open(dir string, bytes int64, free func() (int64, error), reg prometheus.Registerer, log *slog.Logger) *Cache {
	c := &Cache{dir: dir, max: bytes, limit: bytes, free: free, log: log, m: newMetrics(reg), writes: make(chan write, maxQueued),
		blocks: map[string]map[string][]*part{}, order: list.New()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.wg.Go(func() {
		c.scan()
		c.run()
	})
	return c
}

// Close returns when nothing is written any more. What waited to be written is lost.
func (c *Cache) Close() error {
	c.cancel()
	c.wg.Wait()
	return nil
}

// scan finds the files of an earlier process.
func (c *Cache) scan() {
	type found struct {
		*part
		modified time.Time
	}
	var all []found
	began := time.Now()
	err := filepath.WalkDir(c.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if c.ctx.Err() != nil {
			return c.ctx.Err()
		}
		name, err := filepath.Rel(c.dir, path)
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return nil // it has just gone
		}
		key, off, err := parseName(name)
		if length := partBytes(info.Size()); err == nil && length > 0 {
			all = append(all, found{&part{key: key, off: off, length: length}, info.ModTime()})
			return nil
		}
		_ = os.Remove(path) // cut short, or of another version
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) && c.ctx.Err() == nil {
		c.failed("look for what is there", err)
	}
	slices.SortFunc(all, func(a, b found) int { return a.modified.Compare(b.modified) })
	c.mu.Lock()
	for _, f := range all {
		c.add(f.part)
	}
	c.mu.Unlock()
	c.follow()
	c.mu.Lock()
	files, held, limit := c.order.Len(), c.held, c.limit
	c.mu.Unlock()
	c.log.Info("parts of blocks that were read stay on the local disk", "folder", c.dir, "files", files, "bytes", held, "max_bytes", limit, "took", time.Since(began).Round(time.Millisecond))
}

// blockOf is the prefix of the keys of a block's objects.
func blockOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// add notes a part whose file is there, unless others have some of its bytes. c.mu is held.
func (c *Cache) add(p *part) bool {
	block := blockOf(p.key)
	parts := c.blocks[block][p.key]
	at := firstBehind(parts, p.off)
	if at < len(parts) && parts[at].off < p.off+p.length {
		return false
	}
	if c.blocks[block] == nil {
		c.blocks[block] = map[string][]*part{}
	}
	c.blocks[block][p.key] = slices.Insert(parts, at, p)
	p.place = c.order.PushFront(p)
	c.held += p.size()
	c.m.bytes.Set(float64(c.held))
	return true
}

// drop forgets a part. c.mu is held.
func (c *Cache) drop(p *part) {
	if p.place == nil {
		return
	}
	if c.hand == p.place {
		c.hand = p.place.Prev()
	}
	c.order.Remove(p.place)
	p.place = nil
	c.held -= p.size()
	c.m.bytes.Set(float64(c.held))
	block := blockOf(p.key)
	at := firstBehind(c.blocks[block][p.key], p.off)
	parts := slices.Delete(c.blocks[block][p.key], at, at+1)
	if c.blocks[block][p.key] = parts; len(parts) == 0 {
		if delete(c.blocks[block], p.key); len(c.blocks[block]) == 0 {
			delete(c.blocks, block)
		}
	}
}

// evict forgets parts until the others fit, and returns them. The hand goes from old parts to new ones,
// and spares those that were asked for since it passed. c.mu is held.
func (c *Cache) evict() (gone []*part) {
	for c.held > c.limit && c.order.Len() > 0 {
		if c.hand == nil {
			c.hand = c.order.Back()
		}
		p := c.hand.Value.(*part)
		if p.asked {
			p.asked = false
			c.hand = c.hand.Prev()
			continue
		}
		c.drop(p)
		gone = append(gone, p)
	}
	c.m.evictions.Add(float64(len(gone)))
	return gone
}

// remove deletes files of parts that were forgotten.
func (c *Cache) remove(gone []*part) {
	for _, p := range gone {
		if err := os.Remove(c.fileName(p.key, p.off)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.failed("remove", err)
		}
	}
}

// Blocks returns the prefixes of the keys of those blocks of which there is something.
func (c *Cache) Blocks() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]string, 0, len(c.blocks))
	for block := range c.blocks {
		out = append(out, block)
	}
	return out
}

// Forget removes what there is of blocks, which are given as Blocks returns them.
func (c *Cache) Forget(blocks ...string) {
	var gone []*part
	c.mu.Lock()
	for _, block := range blocks {
		for _, parts := range c.blocks[block] {
			gone = append(gone, parts...)
		}
	}
	for _, p := range gone {
		c.drop(p)
	}
	c.mu.Unlock()
	c.remove(gone)
	for _, block := range blocks {
		_ = os.Remove(filepath.Join(c.dir, filepath.FromSlash(block))) // if it is empty
	}
}

// failed counts and logs what went wrong with the disk. Queries go on.
func (c *Cache) failed(what string, err error) {
	c.m.errors.Inc()
	if c.logLimit.Allow(what) {
		c.log.Warn("the disk cache of blocks goes on without a file", "step", what, "err", err)
	}
}
