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

// firstEndingAfter returns the index of the first part that ends after off. The parts must be sorted.
func firstEndingAfter(parts []*part, off int64) int {
	return sort.Search(len(parts), func(i int) bool { return parts[i].off+parts[i].length > off })
}

// partsOf returns the parts that overlap the bytes [from, to) of an object. The slice is valid only while
// c.mu is held.
func (c *Cache) partsOf(key string, from, to int64) []*part {
	parts := c.blocks[blockOf(key)][key]
	parts = parts[firstEndingAfter(parts, from):]
	n := 0
	for n < len(parts) && parts[n].off < to {
		n++
	}
	return parts[:n]
}

// covering is like partsOf, but returns a copy and marks the parts as visited. It also returns the queued writes that
// overlap the bytes.
func (c *Cache) covering(key string, from, to int64) ([]*part, []*write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	parts := slices.Clone(c.partsOf(key, from, to))
	for _, p := range parts {
		p.visited = true
	}
	isOutside := func(w *write) bool { return w.off >= to || w.off+int64(len(w.data)) <= from }
	return parts, slices.DeleteFunc(slices.Clone(c.unwritten[key]), isOutside)
}

// has reports whether the bytes [from, to) of an object are on the disk or queued for it.
func (c *Cache) has(key string, from, to int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(without(between(c.partsOf(key, from, to), from, to), c.unwritten[key])) == 0
}

// without returns what some writes leave of sorted ranges.
func without(gaps []span, writes []*write) []span {
	for _, w := range writes {
		var left []span
		for _, g := range gaps {
			if g.from < w.off {
				left = append(left, span{g.from, min(g.to, w.off)})
			}
			if end := w.off + int64(len(w.data)); end < g.to {
				left = append(left, span{max(g.from, end), g.to})
			}
		}
		gaps = left
	}
	return gaps
}

// missing returns the ranges within the bytes [from, to) of an object that are not on the disk.
func (c *Cache) missing(key string, from, to int64) []span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return between(c.partsOf(key, from, to), from, to)
}

// between returns the ranges within [from, to) that the sorted parts do not cover.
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

	// The last part read stays open, because the pages of a column are in the same part.
	part *part
	file *os.File
}

func (r *reader) close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
	r.part, r.file = nil, nil
}

// read returns a range of the object. It reads cached bytes from the disk or its queue, and fetches the rest
// from the store in one request. If dst is not nil, the result is written to dst.
func (r *reader) read(ctx context.Context, off, length int64, dst []byte) ([]byte, error) {
	c, end := r.cache, off+length
	parts, queued := c.covering(r.key, off, end)
	if dst == nil && len(parts)+len(queued) > 0 {
		dst = make([]byte, length)
	}
	gaps := without(between(r.readParts(parts, off, dst), off, end), queued)
	for _, w := range queued {
		from := max(off, w.off)
		copy(dst[from-off:], w.data[from-w.off:])
	}
	if len(gaps) == 0 {
		c.m.hits.Inc()
		block.CountCached(ctx, length, true)
		return dst, nil
	}
	c.m.misses.Inc()
	from, to := gaps[0].from, gaps[len(gaps)-1].to
	more, err := r.store.ReadRange(ctx, r.key, from, to-from)
	if err != nil {
		return nil, err
	}
	c.enqueue(r.key, from, more)
	block.CountCached(ctx, length-(to-from), false)
	if dst == nil {
		return more, nil
	}
	copy(dst[from-off:], more)
	return dst, nil
}

// readParts copies the parts' bytes into dst, which starts at object offset from. It returns the parts
// that it could read, and evicts the others.
func (r *reader) readParts(parts []*part, from int64, dst []byte) []*part {
	return slices.DeleteFunc(parts, func(p *part) bool {
		lo, hi := max(from, p.off), min(from+int64(len(dst)), p.off+p.length)
		err := r.open(p)
		if err == nil {
			err = readPart(r.file, p, lo, dst[lo-from:hi-from])
		}
		if err != nil {
			r.close()
			r.cache.evictUnreadable(p, err)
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

// evictUnreadable evicts a part that could not be read.
func (c *Cache) evictUnreadable(p *part, cause error) {
	c.mu.Lock()
	c.drop(p)
	c.mu.Unlock()
	if !errors.Is(cause, fs.ErrNotExist) { // a missing file is no error: operators may empty the folder
		c.failed("read", cause)
		_ = os.Remove(c.fileName(p.key, p.off))
	}
}
