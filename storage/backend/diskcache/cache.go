package diskcache

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/loglimit"
)

// DefaultBytes is the default size limit of the cache.
const DefaultBytes = 10 << 30

// Cache stores parts of blocks in a folder. It is safe for concurrent use.
type Cache struct {
	dir      string
	max      int64
	free     func() (int64, error) // returns the free disk space in bytes
	log      *slog.Logger
	logLimit loglimit.Limiter
	m        *metrics

	writes chan *write
	purges chan purge
	ctx    context.Context // of the goroutines
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	blocks map[string]map[string][]*part // by block prefix, then by object key; sorted by off
	order  *list.List                    // of *part, the newest first
	hand   *list.Element                 // the next eviction candidate; nil means the oldest part
	held   int64                         // bytes of files
	limit  int64                         // max, or less if the disk is short of space
	queued int64                         // bytes that wait to be written
	paused time.Time                     // writes are paused until this time
	// unwritten has the queued writes by object key. They serve reads, because the next step of a page often needs the
	// same bytes sooner than the disk has them.
	unwritten map[string][]*write
}

// part is a range of an object in a file of its own.
type part struct {
	key         string
	off, length int64
	visited     bool // read since the hand last passed it
	place       *list.Element
}

// fileOverhead is added to the size of each file, for the metadata of the file system and of this cache.
const fileOverhead = 4 << 10

func (p *part) size() int64 { return storedBytes(p.length) + fileOverhead }

// Open returns a cache of at most the given size in dir, which it creates when needed. free reports the
// free disk space, and the cache never uses more than that. Open loads existing files in the background,
// using only their names and sizes. Close stops the goroutines.
func Open(dir string, bytes int64, free func() (int64, error), reg prometheus.Registerer, log *slog.Logger) *Cache {
	c := &Cache{dir: dir, max: bytes, limit: bytes, free: free, log: log, m: newMetrics(reg), writes: make(chan *write, maxQueued), purges: make(chan purge),
		blocks: map[string]map[string][]*part{}, order: list.New(), unwritten: map[string][]*write{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.wg.Go(func() {
		c.scan()
		c.run()
	})
	return c
}

// Close waits until the cache has stopped writing. It discards queued writes.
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
			return nil // the file was just deleted
		}
		key, off, err := parseName(name)
		if length := partBytes(info.Size()); err == nil && length > 0 {
			all = append(all, found{&part{key: key, off: off, length: length}, info.ModTime()})
			return nil
		}
		_ = os.Remove(path) // truncated, or in another version's layout
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) && c.ctx.Err() == nil {
		c.failed("scan", err)
	}
	slices.SortFunc(all, func(a, b found) int { return a.modified.Compare(b.modified) })
	var overlapping []*part // they would take space that no eviction frees
	c.mu.Lock()
	for _, f := range all {
		if !c.add(f.part) {
			overlapping = append(overlapping, f.part)
		}
	}
	c.mu.Unlock()
	c.remove(overlapping)
	c.resize()
	c.mu.Lock()
	files, held, limit := c.order.Len(), c.held, c.limit
	c.mu.Unlock()
	c.log.Info("opened the disk cache", "folder", c.dir, "files", files, "bytes", held, "max_bytes", limit, "took", time.Since(began).Round(time.Millisecond))
}

// blockOf returns the block prefix of an object key.
func blockOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// add indexes a part whose file exists. It returns false if the part overlaps another. The caller holds
// c.mu.
func (c *Cache) add(p *part) bool {
	block := blockOf(p.key)
	parts := c.blocks[block][p.key]
	at := firstEndingAfter(parts, p.off)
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

// drop removes a part from the index, but does not delete its file. The caller holds c.mu.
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
	at := firstEndingAfter(c.blocks[block][p.key], p.off)
	parts := slices.Delete(c.blocks[block][p.key], at, at+1)
	if c.blocks[block][p.key] = parts; len(parts) == 0 {
		if delete(c.blocks[block], p.key); len(c.blocks[block]) == 0 {
			delete(c.blocks, block)
		}
	}
}

// evict drops parts until the cache is within its limit, and returns them. The hand moves from old parts
// to new ones, and skips parts that were visited since it last passed. The caller holds c.mu.
func (c *Cache) evict() (gone []*part) {
	for c.held > c.limit && c.order.Len() > 0 {
		if c.hand == nil {
			c.hand = c.order.Back()
		}
		p := c.hand.Value.(*part)
		if p.visited {
			p.visited = false
			c.hand = c.hand.Prev()
			continue
		}
		c.drop(p)
		gone = append(gone, p)
	}
	c.m.evictions.Add(float64(len(gone)))
	return gone
}

// remove deletes the files of dropped parts.
func (c *Cache) remove(gone []*part) {
	for _, p := range gone {
		if err := os.Remove(c.fileName(p.key, p.off)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.failed("remove", err)
		}
	}
}

// Blocks returns the key prefixes of the blocks that have cached parts.
func (c *Cache) Blocks() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.blocks))
}

// Forget evicts all parts of the given blocks, which are key prefixes as Blocks returns them.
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
	maps.DeleteFunc(c.unwritten, func(key string, _ []*write) bool { return slices.Contains(blocks, blockOf(key)) })
	c.mu.Unlock()
	c.remove(gone)
	for _, block := range blocks {
		_ = os.Remove(filepath.Join(c.dir, filepath.FromSlash(block))) // if it is empty
	}
}

// failed counts and logs a disk error. Such errors do not fail queries.
func (c *Cache) failed(what string, err error) {
	c.m.errors.Inc()
	if c.logLimit.Allow(what) {
		c.log.Warn("disk cache operation failed; queries read from the bucket instead", "step", what, "err", err)
	}
}
