package split

import (
	"context"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/tenant"
)

// Finder knows which traces of a snapshot are split. It identifies traces by traceindex.Hash.
//
// A block is indexed if it is known which traces it shares with other indexed blocks, either from
// the compactor's trace index or because a query has compared all blocks. Newer blocks and live
// sources are unindexed.
//
// A trace also counts as split if snapshot.Snapshot.FindOutdated has found rows of it, because it must be assembled again.
//
// If a tenant has a segmented index, the Finder knows only the split traces of some sources. See scope.go.
type Finder struct {
	s     *snapshot.Snapshot
	asked bool // for an index

	index     index             // nil: no block is indexed
	table     *traceindex.Table // finds any trace in the indexed blocks; nil: each block must be asked
	mask      uint64            // the bits of a hash that the index keeps
	sourceOf  []int32           // by the index's number of a part; -1 if it is not in the manifest
	indexed   storage.Bitmap    // by source
	unindexed *occurrences      // split traces that index lacks, or has only in part; nil before Find

	segmented   []segmentedIndex // by manifest; nil unless a tenant has a segmented index
	scope       *scope           // nil unless Scoped
	suspectsAll bool             // see SuspectAll

	bySource
}

// bySource is what a Finder derives from the split traces when it is first asked.
type bySource struct {
	digestsOnce sync.Once
	digests     map[int32]cache.Digest
	sharersOnce sync.Once
	sharers     map[int32]bool // the sources that have a split trace

	// continuing has the sources for which AnyContinuesOutside holds with the time range continuingOutside.
	continuing        map[int32]bool
	continuingOutside storage.TimeRange
}

// index knows the traces that several parts of indexed blocks have. See traceindex.Table.
type index interface {
	Parts() int
	Part(id ulid.ULID, outOfWindow bool) (int, bool)
	Several(hash uint64) bool
	Shared(hash uint64, yield func(part int))
	Overlaps() []traceindex.Overlap
}

// NewFinder returns a Finder that has read nothing yet.
func NewFinder(s *snapshot.Snapshot) *Finder { return &Finder{s: s} }

// Find finds the split traces that have a fragment in some sources, which Has, EachSource, Digest and Owners
// need. If the Finder is Scoped, it may forget those of earlier calls. Otherwise it finds all split traces of
// the tenant, and makes every block a source.
func (f *Finder) Find(ctx context.Context, sources []int32) error {
	if f.Scoped(ctx) {
		return f.findScoped(ctx, sources)
	}
	if f.unindexed != nil {
		return nil
	}
	if !f.loadIndex(ctx) {
		if err := f.compareBlocks(ctx); err != nil {
			return err
		}
	}
	return f.compareUnindexed(ctx)
}

// MostCompared returns how many trace IDs of blocks Find may have to read.
func (f *Finder) MostCompared() (traces int) {
	for _, e := range f.s.Entries() {
		traces += int(e.Traces())
	}
	return traces
}

// MayBeSplit is Has for a trace of any source, including those that Find was not asked about.
func (f *Finder) MayBeSplit(hash uint64) bool { return f.scope != nil || f.Has(hash) }

// Has reports whether a trace may be split. It looks only at the bits in mask, so that it gives
// the same answer after more blocks were indexed. It is safe for concurrent use.
func (f *Finder) Has(hash uint64) bool {
	return f.suspectsAll || f.index.Several(hash) || f.unindexed.hasLike(hash, f.mask) || f.s.HasOutdated(hash)
}

// HasAnyIn reports whether a source may have a split trace. Unlike Digest, it does not visit each trace of the index,
// which would delay a search that stops early. It is safe for concurrent use.
func (f *Finder) HasAnyIn(source int32) bool {
	if f.suspectsAll || f.s.Outdated(source) != nil {
		return true
	}
	f.sharersOnce.Do(func() {
		f.sharers = map[int32]bool{}
		for _, m := range f.index.Overlaps() {
			for _, part := range m.Parts {
				f.sharers[f.sourceOf[part]] = true
			}
		}
		for _, o := range f.unindexed.list {
			f.sharers[o.list] = true
		}
	})
	return f.sharers[source]
}

// EachSource calls yield for each source that is known to have a split trace, possibly twice.
// It is safe for concurrent use.
func (f *Finder) EachSource(hash uint64, yield func(source int32)) {
	f.eachIndexed(hash, yield)
	if f.unindexed != nil {
		for _, o := range f.unindexed.of(hash) {
			yield(o.list)
		}
	}
}

// EachOverlap calls yield with the hashes of split traces that the same sources have. Only the bits in
// traceindex.Mask count. A trace may be listed twice, and then once with all of its sources.
func (f *Finder) EachOverlap(yield func(sources []int32, hashes []uint64)) {
	var sources []int32
	for _, m := range f.index.Overlaps() {
		sources = sources[:0]
		for _, part := range m.Parts {
			if f.sourceOf[part] >= 0 {
				sources = append(sources, f.sourceOf[part])
			}
		}
		yield(sources, m.Hashes)
	}
	for _, m := range traceindex.OverlapsOf(f.unindexed.each) {
		sources = sources[:0]
		for _, source := range m.Parts {
			sources = append(sources, int32(source))
		}
		yield(sources, m.Hashes)
	}
}

func (f *Finder) eachIndexed(hash uint64, yield func(source int32)) {
	f.index.Shared(hash, func(part int) {
		if i := f.sourceOf[part]; i >= 0 {
			yield(i)
		}
	})
}

// Digest identifies the set of split traces in a source. It is zero if there are none. It is
// safe for concurrent use.
func (f *Finder) Digest(source int32) cache.Digest {
	f.digestsOnce.Do(func() {
		f.digests = map[int32]cache.Digest{}
		add := func(source int32, d cache.Digest) {
			d.Add(f.digests[source])
			f.digests[source] = d
		}
		for _, m := range f.index.Overlaps() {
			var sum cache.Digest // m.Digest uses fewer bits than mask may have
			for _, hash := range m.Hashes {
				sum.Add(cache.DigestOf(hash))
			}
			for _, part := range m.Parts {
				add(f.sourceOf[part], sum)
			}
		}
		for _, o := range f.unindexed.list {
			if !f.index.Several(o.hash) || !f.indexed.Has(int(o.list)) {
				add(o.list, cache.DigestOf(o.hash&f.mask))
			}
		}
	})
	d := f.digests[source]
	if f.s.Outdated(source) != nil {
		d.Add(cache.DigestOf("outdated"))
	}
	if d != (cache.Digest{}) {
		return cache.With(d, f.mask)
	}
	return cache.Digest{}
}

// use makes all blocks sources, and records which of them an index covers.
func (f *Finder) use(x index, mask uint64) {
	f.s.AddBlocks(nil)
	f.index, f.mask = x, mask
	f.sourceOf, f.indexed = make([]int32, x.Parts()), storage.NewBitmap(len(f.s.Sources))
	for n := range f.sourceOf {
		f.sourceOf[n] = -1
	}
	for i := range f.s.Sources {
		if src := &f.s.Sources[i]; src.Entry != nil {
			if n, ok := x.Part(src.Entry.ID, src.OutOfWindow); ok {
				f.sourceOf[n] = int32(i)
				f.indexed.Set(i)
			}
		}
	}
}

// HasIndex reports whether Find can do without comparing all blocks.
func (f *Finder) HasIndex(ctx context.Context) bool {
	return f.loadIndex(ctx) || f.segmented != nil
}

// loadIndex looks for the tenant's indexes, and reports whether one has all split traces in memory.
func (f *Finder) loadIndex(ctx context.Context) bool {
	if f.asked {
		return f.index != nil
	}
	f.asked = true
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	if f.readSegments(ctx); f.segmented != nil {
		return false
	}
	if o, ok := cachedOverlaps.Get(f.s.Cache, f.overlapKey()); ok {
		f.use(o, allBits)
	} else if from := f.traceIndexes(); from != nil {
		if t := from.TraceIndex(ctx, f.s.Tenant); t != nil && f.coversMost(t) {
			f.table = t
			f.use(t, traceindex.Mask)
		}
	}
	return f.index != nil
}

// traceIndexes is implemented by snapshot.Blocks that have the compactor's trace index.
type traceIndexes interface {
	TraceIndex(ctx context.Context, id tenant.ID) *traceindex.Table
}

// traceIndexes returns nil if the query cannot use a trace index. Several tenants may share a
// trace, which their separate indexes do not show.
func (f *Finder) traceIndexes() traceIndexes {
	if from, ok := f.s.Blocks.(traceIndexes); ok && len(f.s.Manifests) == 1 && len(f.s.Entries()) > 0 {
		return from
	}
	return nil
}

// Prefetch starts to read the trace index in the background.
func (f *Finder) Prefetch(ctx context.Context) {
	if from := f.traceIndexes(); from != nil {
		block.Ahead(ctx, func(ctx context.Context) { from.TraceIndex(ctx, f.s.Tenant) })
	}
}

// coversMost reports whether a trace index covers most traces. If not, it saves little.
func (f *Finder) coversMost(t *traceindex.Table) bool {
	in, out := uint64(0), uint64(0)
	for _, e := range f.s.Entries() {
		if _, ok := t.Part(e.ID, false); ok {
			in += e.Traces()
		} else {
			out += e.Traces()
		}
	}
	return in > out
}

// findInTable calls yield for each indexed source that may have one of some traces, given by
// their sorted hashes. ok is false if there is no trace index, or if it can no longer be read.
func (f *Finder) findInTable(ctx context.Context, hashes []uint64, yield func(hash uint64, source int32)) (ok bool, err error) {
	if f.segmented != nil {
		return f.findInSegments(ctx, hashes, yield)
	} else if f.table == nil {
		return false, nil
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	places, err := f.table.Find(reading, hashes)
	if err != nil {
		f.table = nil // the compactor has replaced it; what it said about shared traces still holds
		return false, context.Cause(ctx)
	}
	for _, p := range places {
		if i := f.sourceOf[p.Part]; i >= 0 {
			yield(p.Hash, i)
		}
	}
	return true, nil
}
