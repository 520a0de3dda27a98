package traceindex

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxAge is after what time it is looked whether there is a newer table.
	maxAge = 30 * time.Second
	// maxKept is how many bytes of pages, and of what tables have beside, are kept of all
	// tenants together.
	maxKept = 64 << 20
)

// Tables are those of all tenants of a store. It is safe for concurrent use.
type Tables struct {
	store backend.Store
	log   *slog.Logger
	kept  atomic.Int64

	mu sync.Mutex
	of map[tenant.ID]*entry
}

type entry struct {
	lock  chan struct{} // has room for who may read and write what follows
	asked time.Time
	tag   backend.Tag
	table *Table // nil: none
}

// New returns the tables in a store. log may be nil.
func New(store backend.Store, log *slog.Logger) *Tables {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Tables{store: store, log: log, of: map[tenant.ID]*entry{}}
}

// Of returns the newest table of a tenant, some seconds old; nil if there is none that can
// be read.
func (t *Tables) Of(ctx context.Context, id tenant.ID) *Table {
	t.mu.Lock()
	e := t.of[id]
	if e == nil {
		e = &entry{lock: make(chan struct{}, 1)}
		t.of[id] = e
	}
	t.mu.Unlock()
	select {
	case e.lock <- struct{}{}:
		defer func() { <-e.lock }()
	case <-ctx.Done():
		return nil
	}
	if !e.asked.IsZero() && time.Since(e.asked) < maxAge {
		return e.table
	}
	b, tag, err := t.store.Read(ctx, Prefix(id)+rootObject, e.tag)
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, backend.ErrNotModified):
		e.asked = time.Now()
		return e.table
	case errors.Is(err, backend.ErrUnavailable): // an old table still saves reads
		return e.table
	case err == nil:
		block.Count(ctx, len(b))
	}
	e.asked, e.tag = time.Now(), tag
	e.drop(t)
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	}
	var r *root
	if err == nil {
		r, err = decodeRoot(b)
	}
	if err != nil {
		e.tag = ""
		t.log.Warn("it cannot be read which blocks have which traces: queries ask all blocks, which takes longer", "tenant", id, "object", Prefix(id)+rootObject, "err", err)
		return nil
	}
	e.table = newTable(t, Prefix(id)+r.data.String(), r)
	return e.table
}

func (e *entry) drop(t *Tables) {
	if e.table != nil {
		t.kept.Add(-e.table.kept.Swap(retired))
		e.table = nil
	}
}

// retired is what Table.kept becomes when the table is no longer the newest: then it keeps
// nothing more.
const retired = -1 << 62

// Table says which blocks have which traces. It is safe for concurrent use.
type Table struct {
	*root
	all     *Tables
	object  string
	numbers map[ulid.ULID]int
	filter  []uint64 // bits of the hashes in shared: most traces are passed over by them
	shift   int
	read    []atomic.Pointer[[]byte] // by page
	kept    atomic.Int64

	overlaps func() []Overlap
}

func newTable(all *Tables, object string, r *root) *Table {
	t := &Table{root: r, all: all, object: object, numbers: make(map[ulid.ULID]int, len(r.blocks)), read: make([]atomic.Pointer[[]byte], len(r.pages))}
	for n, id := range r.blocks {
		if id != (ulid.ULID{}) { // else it could not be read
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
	t.reserve(int64(40*len(r.blocks) + 32*len(r.pages) + 16*len(r.shared) + 8*words))
	return t
}

// reserve notes that so many bytes more are kept. It is false if there is no room.
func (t *Table) reserve(n int64) bool {
	if t.all.kept.Add(n) > int64(memory.Fit(maxKept)) || t.kept.Add(n) < 0 {
		t.all.kept.Add(-n)
		return false
	}
	return true
}

// Parts is how many numbers of parts there are.
func (t *Table) Parts() int { return 2 * len(t.blocks) }

// Part returns the number of a part of a block; ok is false if the table was made without
// that block.
func (t *Table) Part(id ulid.ULID, outOfWindow bool) (part int, ok bool) {
	part, ok = t.numbers[id]
	if outOfWindow {
		part++
	}
	return part, ok
}

// Several reports whether several parts have a trace, without reading.
func (t *Table) Several(hash uint64) bool {
	if at := hash >> t.shift; t.filter[at>>6]>>(at&63)&1 == 0 {
		return false
	}
	at, _ := slices.BinarySearch(t.shared, keyOf(hash, 0))
	return at < len(t.shared) && t.shared[at].trace() == hash>>partBits
}

// Shared calls yield for the parts that have a trace if they are several, without reading.
func (t *Table) Shared(hash uint64, yield func(part int)) {
	at, _ := slices.BinarySearch(t.shared, keyOf(hash, 0))
	for ; at < len(t.shared) && t.shared[at].trace() == hash>>partBits; at++ {
		yield(t.shared[at].part())
	}
}
