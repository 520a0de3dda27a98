package traceindex

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxAge is how long a table is used before the store is checked for a newer one.
const maxAge = 30 * time.Second

// forgetAfter is how long the table of a tenant without queries stays in memory.
const forgetAfter = time.Hour

// Tables holds the root of the current trace index of each tenant in a store. Pages are read on demand,
// and kept in the cache of the query's context. It is safe for concurrent use.
type Tables struct {
	store backend.Store
	log   *slog.Logger

	mu    sync.Mutex
	of    map[tenant.ID]*entry
	swept time.Time // when unused tables were last removed
}

type entry struct {
	used      time.Time     // guarded by Tables.mu
	lock      chan struct{} // guards the fields below; a send acquires it
	checkedAt time.Time
	tag       backend.Tag
	table     *Table // nil if the tenant has no usable index
}

// New returns a reader of the trace indexes in a store. log may be nil.
func New(store backend.Store, log *slog.Logger) *Tables {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Tables{store: store, log: log, of: map[tenant.ID]*entry{}}
}

// Of returns the tenant's trace index, which may be up to maxAge out of date. It returns nil if there is
// no readable index.
func (t *Tables) Of(ctx context.Context, id tenant.ID) *Table {
	t.mu.Lock()
	e := t.of[id]
	if e == nil {
		e = &entry{lock: make(chan struct{}, 1)}
		t.of[id] = e
	}
	if e.used = time.Now(); e.used.Sub(t.swept) > forgetAfter {
		t.swept = e.used
		maps.DeleteFunc(t.of, func(_ tenant.ID, other *entry) bool { return t.swept.Sub(other.used) > forgetAfter })
	}
	t.mu.Unlock()
	select {
	case e.lock <- struct{}{}:
		defer func() { <-e.lock }()
	case <-ctx.Done():
		return nil
	}
	if !e.checkedAt.IsZero() && time.Since(e.checkedAt) < maxAge {
		return e.table
	}
	b, tag, err := t.store.Read(ctx, Prefix(id)+rootObject, e.tag)
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, backend.ErrNotModified):
		e.checkedAt = time.Now()
		return e.table
	case errors.Is(err, backend.ErrUnavailable): // an old table still saves reads
		return e.table
	case err == nil:
		block.Count(ctx, len(b))
	}
	e.checkedAt, e.tag, e.table = time.Now(), tag, nil
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	}
	var r *root
	if err == nil {
		r, err = decodeRoot(b)
	}
	if err != nil {
		e.tag = ""
		t.log.Warn("cannot read the trace index: queries check all blocks instead, which is slower", "tenant", id, "object", Prefix(id)+rootObject, "err", err)
		return nil
	}
	e.table = newTable(t, Prefix(id)+r.data.String(), r)
	return e.table
}

// Table is a tenant's trace index: it records which blocks contain which traces. It is safe for concurrent
// use.
type Table struct {
	*root
	all     *Tables
	object  string
	numbers map[ulid.ULID]int
	filter  []uint64 // bitmap of the hashes in shared, which rules out most traces without a search
	shift   int

	overlaps func() []Overlap
}

func newTable(all *Tables, object string, r *root) *Table {
	t := &Table{root: r, all: all, object: object, numbers: make(map[ulid.ULID]int, len(r.blocks))}
	for n, id := range r.blocks {
		if id != (ulid.ULID{}) { // the zero ID stands for a block that could not be read
			t.numbers[id] = 2 * n
		}
	}
	words := 1
	for t.shift = 58; words < len(r.shared)/2; t.shift-- {
		words *= 2
	}
	t.filter = make([]uint64, words)
	for _, k := range r.shared {
		at := uint64(k) >> t.shift
		t.filter[at>>6] |= 1 << (at & 63)
	}
	t.overlaps = sync.OnceValue(func() []Overlap { return OverlapsOf(t.eachShared) })
	return t
}

// Parts returns the number of part numbers: two for each block.
func (t *Table) Parts() int { return 2 * len(t.blocks) }

// Part returns the number of a block's normal or out-of-window part. ok is false if the index does not
// include the block.
func (t *Table) Part(id ulid.ULID, outOfWindow bool) (part int, ok bool) {
	part, ok = t.numbers[id]
	if outOfWindow {
		part++
	}
	return part, ok
}

// Several reports whether a trace is in more than one part. It reads nothing from the store.
func (t *Table) Several(hash uint64) bool {
	if at := hash >> t.shift; t.filter[at>>6]>>(at&63)&1 == 0 {
		return false
	}
	at, _ := slices.BinarySearch(t.shared, keyOf(hash, 0))
	return at < len(t.shared) && t.shared[at].trace() == hash>>partBits
}

// Shared calls yield for each part that contains a trace, if there is more than one. It reads nothing from
// the store.
func (t *Table) Shared(hash uint64, yield func(part int)) {
	at, _ := slices.BinarySearch(t.shared, keyOf(hash, 0))
	for ; at < len(t.shared) && t.shared[at].trace() == hash>>partBits; at++ {
		yield(t.shared[at].part())
	}
}
