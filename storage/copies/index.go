package copies

import (
	"cmp"
	"context"
	"sync"

	"github.com/oklog/ulid/v2"
)

// Key names spans that never change: a part of a block, or a batch of what is live.
type Key struct {
	Block       ulid.ULID
	OutOfWindow bool
	Mark        uint64 // storage.TraceRows.Mark; 0: it is of a block
}

// Compare orders keys: of two sources, the later one has the copies.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(min(k.Mark, 1), min(o.Mark, 1)), k.Block.Compare(o.Block), cmp.Compare(k.Mark, o.Mark), cmp.Compare(number(k.OutOfWindow), number(o.OutOfWindow)))
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

type pair struct{ earlier, later Key }

// Index remembers what was compared, of all tenants, within a budget of bytes. What it forgets is
// compared again. It is safe for concurrent use.
type Index struct {
	mu        sync.Mutex
	pairs     generations[pair, *Copies]
	hashes    generations[Key, *Hashes]
	fragments generations[fragmentPair, []uint32]
}

// NewIndex returns an Index that takes so many bytes at most.
func NewIndex(bytes int) *Index {
	return &Index{
		pairs:     generations[pair, *Copies]{most: bytes / 4, cost: func(c *Copies) int { return c.bytes() + 150 }},
		hashes:    generations[Key, *Hashes]{most: bytes / 2, cost: (*Hashes).bytes},
		fragments: generations[fragmentPair, []uint32]{most: bytes / 4, cost: func(s []uint32) int { return 4*len(s) + 120 }},
	}
}

// Get returns the spans of later that earlier has too; ok is false if that is not known.
func (x *Index) Get(earlier, later Key) (c *Copies, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.pairs.get(pair{earlier, later})
}

// Put notes what Get returns.
func (x *Index) Put(earlier, later Key, c *Copies) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pairs.put(pair{earlier, later}, c)
}

// Hashes returns those of the traces of a source, which read returns if they are not known.
func (x *Index) Hashes(ctx context.Context, k Key, read func(context.Context) ([]uint64, error)) (*Hashes, error) {
	x.mu.Lock()
	h, ok := x.hashes.get(k)
	x.mu.Unlock()
	if ok {
		return h, nil
	}
	list, err := read(ctx)
	if err != nil {
		return nil, err
	}
	h = NewHashes(list)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hashes.put(k, h)
	return h, nil
}

// generations keeps what was used lately: when half of the budget is full, what was not used since
// the last time goes.
type generations[K comparable, V any] struct {
	most       int // bytes
	cost       func(V) int
	young, old map[K]V
	bytes      int // of young
}

func (g *generations[K, V]) get(k K) (v V, ok bool) {
	if v, ok = g.young[k]; ok {
		return v, true
	}
	if v, ok = g.old[k]; ok {
		g.put(k, v)
	}
	return v, ok
}

func (g *generations[K, V]) put(k K, v V) {
	n := g.cost(v)
	if _, ok := g.young[k]; ok || n > g.most/2 {
		return
	}
	if g.young == nil || g.bytes+n > g.most/2 {
		g.young, g.old, g.bytes = map[K]V{}, g.young, 0
	}
	g.young[k] = v
	g.bytes += n
}

func (g *generations[K, V]) remove(k K) {
	if v, ok := g.young[k]; ok {
		g.bytes -= g.cost(v)
	}
	delete(g.young, k)
	delete(g.old, k)
}
