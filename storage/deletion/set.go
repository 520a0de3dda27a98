package deletion

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Set is the traces that some tombstones name. It holds their inline IDs, and reads their runs when needed,
// one at a time. It is immutable and safe for concurrent use.
type Set struct {
	store  backend.Store
	cache  *cache.Cache
	inline []trace.ID // ascending
	runs   []setRun   // ascending by seq
}

type setRun struct {
	run
	seq uint64
	// loading is held while the head is read, so that concurrent readers find it in the cache afterwards.
	loading chan struct{}
}

// Deleted returns the traces that tombstones with a sequence number above applied have deleted. It ignores
// tombstones that redact an attribute. c keeps what is read from runs, and may be nil.
func Deleted(store backend.Store, c *cache.Cache, id tenant.ID, tombstones []manifest.Tombstone, applied uint64) *Set {
	s := &Set{store: store, cache: c}
	for i := range tombstones {
		if t := &tombstones[i]; t.Seq > applied && t.Attribute == "" {
			s.add(id, t)
		}
	}
	return s.sorted()
}

// Of returns the traces that one tombstone of any kind names.
func Of(store backend.Store, c *cache.Cache, id tenant.ID, t *manifest.Tombstone) *Set {
	s := &Set{store: store, cache: c}
	s.add(id, t)
	return s.sorted()
}

func (s *Set) add(id tenant.ID, t *manifest.Tombstone) {
	s.inline = append(s.inline, t.Traces...)
	for _, r := range t.Runs {
		s.runs = append(s.runs, setRun{run{r, id, t.ID}, t.Seq, make(chan struct{}, 1)})
	}
}

func (s *Set) sorted() *Set {
	slices.SortFunc(s.inline, compareIDs)
	s.inline = slices.Compact(s.inline)
	return s
}

// StoredBefore returns the time of the newest deletion of the whole tenant, or 0. Everything that was
// stored up to that time is deleted. See manifest.Tombstone.
func StoredBefore(tombstones []manifest.Tombstone) (t int64) {
	for i := range tombstones {
		t = max(t, tombstones[i].StoredBefore)
	}
	return t
}

// After returns a Set that reads no run of a tombstone up to the sequence number applied. Use it for a block
// that is known to lack those traces.
func (s *Set) After(applied uint64) *Set {
	later := *s
	for len(later.runs) > 0 && later.runs[0].seq <= applied {
		later.runs = later.runs[1:]
	}
	return &later
}

// Empty reports whether the set has no trace.
func (s *Set) Empty() bool { return len(s.inline) == 0 && len(s.runs) == 0 }

// Count returns an upper bound on the number of traces.
func (s *Set) Count() int {
	n := len(s.inline)
	for i := range s.runs {
		n += s.runs[i].Count
	}
	return n
}

// Bytes estimates the memory of the Set.
func (s *Set) Bytes() int64 { return int64(cap(s.inline)*idBytes + cap(s.runs)*200) }

// maxListed is the largest number of IDs for which asking a source is cheaper than listing its traces.
const maxListed = 1000

// Listed returns all IDs in ascending order, if they are few enough to be passed to storage.Source.Locate.
// The caller must not modify them.
func (s *Set) Listed() (ids []trace.ID, ok bool) {
	return s.inline, len(s.runs) == 0 && len(s.inline) <= maxListed
}

// Has returns the indexes of the IDs that are in the set, or nil if none is. The IDs may be in any order.
func (s *Set) Has(ctx context.Context, ids []trace.ID) (storage.Bitmap, error) {
	found, err := s.HasEach(ctx, [][]trace.ID{ids})
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

// HasEach is Has for several lists. It reads no part of a run twice.
func (s *Set) HasEach(ctx context.Context, lists [][]trace.ID) ([]storage.Bitmap, error) {
	found := make([]storage.Bitmap, len(lists))
	mark := func(p place) {
		if found[p.list] == nil {
			found[p.list] = storage.NewBitmap(len(lists[p.list]))
		}
		found[p.list].Set(int(p.at))
	}
	for n := 0; n < len(lists) && len(s.inline) > 0; n++ {
		for at := range lists[n] {
			if contains(s.inline, &lists[n][at]) {
				mark(place{int32(n), int32(at)})
			}
		}
	}
	if !slices.ContainsFunc(lists, func(ids []trace.ID) bool { return len(ids) > 0 }) {
		return found, nil
	}
	for i := range s.runs {
		if err := s.findInRun(ctx, &s.runs[i], lists, mark); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// place is the position of an ID in the lists of HasEach.
type place struct{ list, at int32 }

func (s *Set) findInRun(ctx context.Context, r *setRun, lists [][]trace.ID, mark func(place)) error {
	h, err := s.headOf(ctx, r)
	if err != nil {
		return err
	}
	byPage, check := make([][]place, r.pages()), storage.NewCancelCheck(ctx)
	for n, ids := range lists {
		for at := range ids {
			if err := check.Step(1); err != nil {
				return err
			}
			if page := h.pageOf(&ids[at]); page >= 0 {
				byPage[page] = append(byPage[page], place{int32(n), int32(at)})
			}
		}
	}
	var next [][]trace.ID // pages that were read together with an earlier one
	for page, places := range byPage {
		if len(places) == 0 {
			continue
		}
		if len(next) == 0 {
			to := page + 1
			for to < min(len(byPage), page+maxPagesPerRead) && len(byPage[to]) > 0 {
				to++
			}
			if next, err = s.pagesOf(ctx, r, page, to); err != nil {
				return err
			}
		}
		for _, p := range places {
			if contains(next[0], &lists[p.list][p.at]) {
				mark(p)
			}
		}
		next = next[1:]
	}
	return nil
}

var (
	cachedHeads = cache.Kind[*head]{Name: "tombstone_filters", Size: func(h *head) int64 { return int64(len(h.filter) + 2*len(h.firsts)*idBytes) }}
	cachedPages = cache.Kind[[]trace.ID]{Name: "tombstone_pages", Size: func(ids []trace.ID) int64 { return int64(len(ids) * idBytes) }}
)

func (r *setRun) cacheKey(page int) cache.Key {
	return cache.Key{Tenant: r.tenant, Inputs: cache.With(cache.DigestOf(r.Name), page)}
}

func (s *Set) headOf(ctx context.Context, r *setRun) (*head, error) {
	if s.store == nil {
		return nil, errors.New("cannot read the list of deleted traces: this process has no store")
	}
	select {
	case r.loading <- struct{}{}:
		defer func() { <-r.loading }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if h, ok := cachedHeads.Get(s.cache, r.cacheKey(0)); ok {
		return h, nil
	}
	h, err := r.readHead(ctx, s.store)
	if err == nil {
		cachedHeads.Put(s.cache, r.cacheKey(0), h)
	}
	return h, err
}

// pagesOf returns the page from alone if it is cached, and otherwise the pages [from, to).
func (s *Set) pagesOf(ctx context.Context, r *setRun, from, to int) ([][]trace.ID, error) {
	if ids, ok := cachedPages.Get(s.cache, r.cacheKey(from)); ok {
		return [][]trace.ID{ids}, nil
	}
	pages, err := r.readPages(ctx, s.store, from, to)
	for i, ids := range pages {
		cachedPages.Put(s.cache, r.cacheKey(from+i), ids)
	}
	return pages, err
}

// InSource reports whether a source has a trace of the set.
func (s *Set) InSource(ctx context.Context, src storage.Source) (bool, error) {
	if ids, ok := s.Listed(); ok {
		if len(ids) == 0 {
			return false, nil
		}
		places, err := src.Locate(ctx, ids)
		return slices.ContainsFunc(places, func(at storage.Location) bool { return at.Found }), err
	}
	scanner, ok := src.(storage.Scanner)
	if !ok {
		return false, storage.ErrNoColumns
	}
	batches, err := scanner.Batches(ctx)
	if err != nil {
		return false, err
	}
	lists := make([][]trace.ID, len(batches))
	for n, b := range batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return false, err
		}
		lists[n] = t.IDs
	}
	found, err := s.HasEach(ctx, lists)
	return slices.ContainsFunc(found, storage.Bitmap.Any), err
}

// Cursor tests one ID after another, and is fast if they ascend, as in a merge. It holds 3 bytes for each
// trace in the runs of its Set, and up to 1 MiB of each run. It is not safe for concurrent use.
type Cursor struct {
	ctx  context.Context
	set  *Set
	runs []cursorRun
	err  error
}

type cursorRun struct {
	*head
	from  int // the number of pages[0]
	pages [][]trace.ID
}

// Cursor returns a Cursor that reads with ctx.
func (s *Set) Cursor(ctx context.Context) *Cursor {
	return &Cursor{ctx: ctx, set: s, runs: make([]cursorRun, len(s.runs))}
}

// Has reports whether the set has an ID. After a read has failed it may wrongly return false, so check Err
// before using any result.
func (c *Cursor) Has(id *trace.ID) bool {
	if contains(c.set.inline, id) {
		return true
	}
	for i := 0; i < len(c.runs) && c.err == nil; i++ {
		if contains(c.pageFor(&c.runs[i], &c.set.runs[i], id), id) {
			return true
		}
	}
	return false
}

// pageFor returns the page of a run that may have an ID, or nil.
func (c *Cursor) pageFor(at *cursorRun, r *setRun, id *trace.ID) []trace.ID {
	if at.head == nil {
		if at.head, c.err = c.set.headOf(c.ctx, r); c.err != nil {
			return nil
		}
	}
	page := at.pageOf(id)
	if page < 0 {
		return nil
	}
	if end := at.from + len(at.pages); page < at.from || page >= end {
		n := 1
		if page == end { // read further ahead while the pages are needed in sequence
			n = min(max(2*len(at.pages), 1), maxPagesPerRead)
		}
		at.from = page
		if at.pages, c.err = c.set.pagesOf(c.ctx, r, page, min(page+n, r.pages())); c.err != nil {
			return nil
		}
	}
	return at.pages[page-at.from]
}

// Err returns the error of the read that has failed, or nil.
func (c *Cursor) Err() error { return c.err }
