package diskcache

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// span is the bytes [from, to) of an object.
type span struct{ from, to int64 }

// firstBehind returns the place of the first of sorted parts that ends behind off.
func firstBehind(parts []*part, off int64) int {
	return sort.Search(len(parts), func(i int) bool { return parts[i].off+parts[i].length > off })
}

// partsOf returns the parts that have some of the bytes [from, to) of an object. They are valid while c.mu is held.
func (c *Cache) partsOf(key string, from, to int64) []*part {
	parts := c.blocks[blockOf(key)][key]
	parts = parts[firstBehind(parts, from):]
	n := 0
	for n < len(parts) && parts[n].off < to {
		n++
	}
	return parts[:n]
}

// covering is partsOf, and notes that they were asked for.
func (c *Cache) covering(key string, from, to int64) []*part {
	c.mu.Lock()
	defer c.mu.Unlock()
	parts := slices.Clone(c.partsOf(key, from, to))
	for _, p := range parts {
		p.asked = true
	}
	return parts
}

// missing returns which of the bytes [from, to) of an object no part has.
func (c *Cache) missing(key string, from, to int64) []span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return between(c.partsOf(key, from, to), from, to)
}

// between returns what is left of [from, to) beside parts, which are sorted.
func between(parts []*part, from, to int64) (out []span) {
	for _, p := range parts {
		if p.off > from {
			out = append(out, span{from, p.off})
		}
		from = max(from, p.off+p.length)
	}
	if from < to {
		out = append(out, span{from, to})
	}
	return out
}

// reader reads ranges of one object. Not for concurrent use.
type reader struct {
	cache *Cache
	store backend.Store
	key   string

	// The part that was read last: the pages of a column lie in one.
	part *part
	file *os.File
}

func (r *reader) close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
	r.part, r.file = nil, nil
}

// read returns bytes of the object from the disk, and those that are not there with one request to the store.
// They are in dst, unless that is nil.
func (r *reader) read(ctx context.Context, off, length int64, dst []byte) ([]byte, error) {
	c, end := r.cache, off+length
	parts := c.covering(r.key, off, end)
	if dst == nil && len(parts) > 0 {
		dst = make([]byte, length)
	}
	lacks := between(r.readParts(parts, off, dst), off, end)
	if len(lacks) == 0 {
		c.m.hits.Inc()
		block.CountCached(ctx, length, true)
		return dst, nil
	}
	c.m.misses.Inc()
	from, to := lacks[0].from, lacks[len(lacks)-1].to
	more, err := r.store.ReadRange(ctx, r.key, from, to-from)
	if err != nil {
		return nil, err
	}
	c.keep(r.key, from, more)
	block.CountCached(ctx, length-(to-from), false)
	if dst == nil {
		return more, nil
	}
	copy(dst[from-off:], more)
	return dst, nil
}

// readParts reads what parts have of the bytes at from, and returns those that could be read. The others are
// forgotten.
func (r *reader) readParts(parts []*part, from int64, dst []byte) []*part {
	return slices.DeleteFunc(parts, func(p *part) bool {
		lo, hi := max(from, p.off), min(from+int64(len(dst)), p.off+p.length)
		err := r.open(p)
		if err == nil {
			err = readPart(r.file, p, lo, dst[lo-from:hi-from])
		}
		if err != nil {
			r.close()
			r.cache.lose(p, err)
		}
		return err != nil
	})
}

func (r *reader) open(p *part) (err error) {
	if r.part != p {
		r.close()
		r.part = p
		r.file, err = os.Open(r.cache.fileName(p.key, p.off))
	}
	return err
}

// lose forgets a part that could not be read.
func (c *Cache) lose(p *part, cause error) {
	c.mu.Lock()
	c.drop(p)
	c.mu.Unlock()
	if !errors.Is(cause, fs.ErrNotExist) { // else somebody has emptied the folder, as they may
		c.failed("read", cause)
		_ = os.Remove(c.fileName(p.key, p.off))
	}
}
