package querier

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/traceindex"
)

// splitTraces is what a plan knows of traces that lie in several sources. Some blocks are
// indexed: it is known which traces they share, from a table of the compactor's or because
// an earlier query has compared them. Other sources, such as what is live, are not.
type splitTraces struct {
	index    any     // what knows the indexed blocks: a *traceindex.Table, or a *blockOverlap
	sourceOf []int32 // by number of an indexed part; -1: it is not in the list
	indexed  bits    // places in plan.sources
	// eachPart calls back with the indexed parts that have a trace, given by its hash, if they
	// are several, which inSeveralParts reports.
	eachPart       func(hash uint64, yield func(part int))
	inSeveralParts func(hash uint64) bool
	// overlaps returns all such traces, with those bits of their hashes that are in mask.
	overlaps  func() []traceindex.Overlap
	mask      uint64
	table     *traceindex.Table // says which indexed parts have a trace; nil: all must be asked
	unindexed *occurrences      // traces that other sources have and a second one too; nil: not looked for

	digestsOnce sync.Once
	digests     map[int32]uint64 // by source, see splitDigest
}

// eachSource calls yield for every source that is known to have a trace that lies in several.
func (t *splitTraces) eachSource(hash uint64, yield func(source int32)) {
	t.eachPart(hash, func(part int) {
		if s := t.sourceOf[part]; s >= 0 {
			yield(s)
		}
	})
	if t.unindexed != nil {
		for _, o := range t.unindexed.of(hash) {
			yield(o.list)
		}
	}
}

// has reports whether a trace may lie in more than one source. It is asked of every
// trace of a query. It goes by the bits in mask alone, so that it says the same when more blocks are indexed.
func (t *splitTraces) has(hash uint64) bool {
	return t.inSeveralParts(hash) || t.unindexed != nil && t.unindexed.hasLike(hash, t.mask)
}

// splitDigest stands for the set of those traces of a source that others have too, wherever that is; 0 if there
// are none. Unindexed sources have been compared. It is safe for concurrent use.
func (p *plan) splitDigest(source int32) uint64 {
	t := p.split
	t.digestsOnce.Do(func() {
		t.digests = map[int32]uint64{}
		for _, m := range t.overlaps() {
			sum := uint64(0) // m.Digest goes by fewer bits than mask may have
			for _, hash := range m.Hashes {
				sum += maphash.Comparable(digestSeed, hash)
			}
			for _, part := range m.Parts {
				t.digests[t.sourceOf[part]] += sum
			}
		}
		for _, o := range t.unindexed.list {
			if !t.indexed.has(int(o.list)) || !t.inSeveralParts(o.hash) {
				t.digests[o.list] += maphash.Comparable(digestSeed, o.hash&t.mask)
			}
		}
	})
	return t.digests[source]
}

// useIndex makes all blocks sources, and notes which of them are indexed.
func (p *plan) useIndex(parts int, part func(id ulid.ULID, outOfWindow bool) (int, bool), t *splitTraces) {
	p.add(func(*manifest.Entry, *manifest.Part, bool) bool { return true })
	t.sourceOf, t.indexed = make([]int32, parts), make(bits, len(p.sources)/64+1)
	for i := range t.sourceOf {
		t.sourceOf[i] = -1
	}
	for i := range p.sources {
		if own := &p.sources[i]; own.entry != nil {
			if n, ok := part(own.entry.ID, own.outOfWindow); ok {
				t.sourceOf[n] = int32(i)
				t.indexed.set(i)
			}
		}
	}
	p.split = t
}

// indexedBlocks are Blocks that may know which of them have which traces.
type indexedBlocks interface {
	TraceIndex(ctx context.Context, id tenant.ID) *traceindex.Table
}

// knownSplitTraces tells what is known of the blocks without comparing them; nil: nothing.
func (p *plan) knownSplitTraces(ctx context.Context) *splitTraces {
	if p.split != nil || p.splitAsked {
		return p.split
	}
	p.splitAsked = true
	if s := p.querier.overlaps.get(overlapKey{p.tenant, p.shard}); s != nil && s.covers(p.list.Blocks) {
		p.useOverlap(s)
		return p.split
	}
	if from := p.traceIndexes(); from != nil {
		ctx, cancel := memory.WithHalfTheTime(ctx)
		defer cancel()
		if t := from.TraceIndex(ctx, p.tenant); t != nil && p.mostlyIndexed(t) {
			p.useIndex(t.Parts(), t.Part, &splitTraces{index: t, inSeveralParts: t.Several, eachPart: t.Shared, overlaps: t.Overlaps, mask: traceindex.Mask, table: t})
		}
	}
	return p.split
}

// traceIndexes returns what has the table of the plan's tenant; nil: nothing. Several tenants may
// have the same trace, and their tables do not say so.
func (p *plan) traceIndexes() indexedBlocks {
	if from, ok := p.querier.blocks.(indexedBlocks); ok && len(p.pinned) == 1 && len(p.list.Blocks) > 0 {
		return from
	}
	return nil
}

// askTraceIndex has the table read that knownSplitTraces needs later.
func (p *plan) askTraceIndex(ctx context.Context) {
	if from := p.traceIndexes(); from != nil {
		block.Ahead(ctx, func(ctx context.Context) { from.TraceIndex(ctx, p.tenant) })
	}
}

// mostlyIndexed reports whether a table has most of the traces. If not, it saves little.
func (p *plan) mostlyIndexed(t *traceindex.Table) bool {
	in, out := uint64(0), uint64(0)
	for _, e := range p.list.Blocks {
		if _, ok := t.Part(e.ID, false); ok {
			in += e.Traces()
		} else {
			out += e.Traces()
		}
	}
	return in > out
}
