package load

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// A remote index takes two round trips: one for its header, and one for all sections that the query has planned to
// read. Where few bytes are at stake, the first request is extended and saves the second. Planning reads nothing.
// Whoever first needs a section sends the requests.

// traceSections are the trace table.
var traceSections = index.Sections(index.SectionTraces)

// ScanSections is the set of sections needed to search for spans and tell their traces.
var ScanSections = SearchSections | traceSections

const (
	// WholeIndexBytes is the size of the largest index that is read whole, about that of a million spans. A larger trace
	// table is read only on demand.
	WholeIndexBytes = 2 << 20
	// smallIndex is the size up to which a scan reads the index whole, however many blocks it has.
	smallIndex = 2 * mergeGap
	// usualFront is the size of the header and the sections that precede the trace table, in a block of a few row groups.
	usualFront = mergeGap / 2
)

// indexPlan is what a query will read of an index, and has not requested yet.
type indexPlan struct {
	mu       sync.Mutex
	front    uint64           // bytes to read with the header
	sections index.SectionSet // zero: none
	hasScan  bool             // SearchSections were planned
}

// MissingSections returns those of some sections that the cache does not hold in decoded form. Here zero means none. Once
// the SearchSections are cached, the trace table does not count, because many scans never decode it.
func (b *Block) MissingSections(want index.SectionSet) index.SectionSet {
	if want&ScanSections != 0 && b.Cached(cache.Index, 0, 0) {
		want &^= ScanSections
	}
	if want&(1<<index.SectionOperations) != 0 && b.Cached(cache.Operations, 0, 0) {
		want &^= 1 << index.SectionOperations
	}
	for s := index.SectionRollups; s < index.SectionValues; s++ {
		if want&(1<<s) != 0 && b.Cached(cache.Rollup, 0, int(s)) {
			want &^= 1<<s | 1<<index.SectionRollupInfo
		}
	}
	return want
}

// PlanHeader chooses how much to read with the header, if the query may need some sections. few means that the query
// waits for few other indexes.
func (b *Block) PlanHeader(want index.SectionSet, few bool) {
	var front uint64
	switch size := b.IndexBytes(); {
	case b.Local() || want&SearchSections != SearchSections:
		return
	case size <= smallIndex, few && size <= WholeIndexBytes:
		front = size
	case want&traceSections == 0:
		front = usualFront
	}
	b.plan.mu.Lock()
	defer b.plan.mu.Unlock()
	b.plan.front = max(b.plan.front, front)
}

// PlanSections has some sections requested together with the next that is read.
func (b *Block) PlanSections(want index.SectionSet) {
	b.plan.mu.Lock()
	defer b.plan.mu.Unlock()
	b.plan.sections |= want
	b.plan.hasScan = b.plan.hasScan || want&SearchSections == SearchSections
}

// PlanScan plans a scan, unless the query has done so.
func (b *Block) PlanScan() {
	b.plan.mu.Lock()
	planned := b.plan.hasScan
	b.plan.mu.Unlock()
	if !planned && !b.Local() {
		want := b.MissingSections(ScanSections)
		b.PlanHeader(want, true)
		b.PlanSections(want)
	}
}

// planTraces has both sections of the trace table requested together.
func (b *Block) planTraces() {
	if !b.Local() && !b.Cached(cache.TraceIDs, 0, 0) {
		b.PlanSections(traceSections)
	}
}

// prefetchFront requests what PlanHeader has chosen.
func (b *Block) prefetchFront(ctx context.Context) {
	b.plan.mu.Lock()
	defer b.plan.mu.Unlock()
	if b.plan.front > 0 {
		b.prefetchIndex(ctx, []Span{{To: b.plan.front}})
	}
}

// prefetchPlanned requests the planned sections. now are the ranges that the caller is about to read.
func (b *Block) prefetchPlanned(ctx context.Context, h *index.Header, now []Span) {
	if b.Local() {
		return
	}
	b.plan.mu.Lock()
	defer b.plan.mu.Unlock()
	if b.plan.sections != 0 {
		b.prefetchIndex(ctx, b.plannedReads(h))
		b.plan.sections = 0
	}
	if len(now) < 2 {
		return
	}
	// These are not kept, so no other index must evict them.
	list := b.indexReads(slices.Clone(now))
	for i, s := range list {
		list[i].Wanted = int64(s.To - s.From)
	}
	if a := readaheadOf(ctx); a != nil && a.reserve(ctx, lengthOf(list), false) {
		b.startPrefetch(ctx, a, object.Index, list)
	}
}

// PrefetchPlanned reads the header, and requests the planned sections as soon as the prefetch budget has room, unless
// wanted then returns false. It does not wait for them.
func (b *Block) PrefetchPlanned(ctx context.Context, wanted func() bool) error {
	h, err := b.Header(ctx)
	if err != nil {
		return err
	}
	b.plan.mu.Lock()
	planned, reads := b.plan.sections, b.indexReads(b.plannedReads(h))
	b.plan.mu.Unlock()
	a := readaheadOf(ctx)
	if a == nil || !a.reserve(ctx, lengthOf(reads), true) {
		return nil
	}
	b.plan.mu.Lock()
	defer b.plan.mu.Unlock()
	if b.plan.sections != planned || !wanted() {
		a.release(lengthOf(reads))
		return nil
	}
	b.plan.sections = 0
	b.startPrefetch(ctx, a, object.Index, reads)
	return nil
}

// plannedReads returns the ranges of the planned sections. b.plan.mu must be held.
func (b *Block) plannedReads(h *index.Header) []Span {
	want := b.plan.sections
	if lengthOf(b.sectionReads(h, traceSections)) > WholeIndexBytes {
		want &^= traceSections
	}
	if want == 0 {
		return nil
	}
	return b.sectionReads(h, want)
}

// indexReads removes from some ranges of the index those that are prefetched, and has the others kept after they were
// read. Several parts are decoded from the same sections, and a query may need any of them.
func (b *Block) indexReads(list []Span) []Span {
	for i := range list {
		list[i].Wanted = math.MaxInt64
	}
	return slices.DeleteFunc(list, func(s Span) bool { return b.prefetched.find(object.Index, s.From, s.To) != nil })
}

// prefetchIndex requests ranges of the index if the prefetch budget has room. It may modify list.
func (b *Block) prefetchIndex(ctx context.Context, list []Span) {
	list = b.indexReads(list)
	if a := readaheadOf(ctx); a != nil && len(list) > 0 && a.reserveIndex(ctx, b, lengthOf(list)) {
		b.startPrefetch(ctx, a, object.Index, list)
	}
}
