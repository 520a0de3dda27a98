package querier

import (
	"context"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// blockOverlap says which traces lie in more than one part of some blocks, and in which.
// It is immutable.
type blockOverlap struct {
	numbers  map[partKey]int32 // of the parts that were compared with each other
	traces   occurrences
	overlaps func() []traceindex.Overlap // the same, by parts
	digest   uint64                      // of comparedIDs, if it has the traces of their newer blocks alone, as a list and no more
}

// partKey names the normal or the out-of-window traces of a block.
type partKey struct {
	block       ulid.ULID
	outOfWindow bool
}

// covers reports whether all blocks of a list were compared with each other.
func (s *blockOverlap) covers(list []*manifest.Entry) bool {
	for _, e := range list {
		for n, part := range []*manifest.Part{&e.Normal, &e.OutOfWindow} {
			if _, ok := s.numbers[partKey{e.ID, n == 1}]; !ok && part.Traces > 0 {
				return false
			}
		}
	}
	return true
}

// overlapCache remembers what blocks share, which takes the IDs of all of their traces to
// find out.
type overlapCache struct {
	mu       sync.Mutex
	overlaps map[overlapKey]*blockOverlap
	bytes    int
}

type overlapKey struct {
	tenant tenant.ID
	shard  storage.Shard
}

// maxOverlapBytes bounds the memory. When it is full, it is emptied.
const maxOverlapBytes = 64 << 20

func (s *blockOverlap) bytes() int { return 32*len(s.traces.list) + 100*len(s.numbers) }

func (m *overlapCache) get(k overlapKey) *blockOverlap {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.overlaps[k]
}

func (m *overlapCache) put(k overlapKey, s *blockOverlap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.overlaps[k]; old != nil {
		m.bytes -= old.bytes()
		delete(m.overlaps, k)
	}
	if s.bytes() > memory.Fit(maxOverlapBytes) {
		return
	}
	if m.overlaps == nil || m.bytes+s.bytes() > memory.Fit(maxOverlapBytes) {
		m.overlaps, m.bytes = map[overlapKey]*blockOverlap{}, 0
	}
	m.overlaps[k] = s
	m.bytes += s.bytes()
}

// useOverlap sets the split traces of a plan to those that its blocks share.
func (p *plan) useOverlap(s *blockOverlap) {
	p.useIndex(len(s.numbers), func(id ulid.ULID, outOfWindow bool) (int, bool) {
		n, ok := s.numbers[partKey{id, outOfWindow}]
		return int(n), ok
	}, &splitTraces{
		index:          s,
		overlaps:       s.overlaps,
		mask:           ^uint64(0),
		inSeveralParts: func(hash uint64) bool { return len(s.traces.of(hash)) > 0 },
		eachPart: func(hash uint64, yield func(int)) {
			for _, o := range s.traces.of(hash) {
				yield(int(o.list))
			}
		},
	})
}

// idsPerPass is how many traces are compared with each other at once, of which each
// takes 24 bytes. For more, the IDs are read several times.
const idsPerPass = 4 << 20

// compareBlocks finds out what all blocks of the list share.
func (p *plan) compareBlocks(ctx context.Context) error {
	if p.knownSplitTraces(ctx) != nil {
		return nil
	}
	p.add(func(*manifest.Entry, *manifest.Part, bool) bool { return true })
	s := &blockOverlap{numbers: map[partKey]int32{}}
	var jobs []int32
	traces := 0
	for i := range p.sources {
		if own := &p.sources[i]; own.entry != nil && !own.failed {
			s.numbers[partKey{own.entry.ID, own.outOfWindow}] = int32(len(jobs))
			jobs = append(jobs, int32(i))
			traces += own.bounds.Traces
		}
	}
	passes := uint64(traces/int(max(p.shard.Of, 1))/idsPerPass + 1)
	var all []occurrence
	for pass := range passes {
		lists := make([][]uint64, len(jobs))
		err := p.readSources(ctx, jobs, func(ctx context.Context, k int, src storage.Source) error {
			ids, _, err := src.(*block.Part).TraceIDs(ctx)
			if err != nil {
				return err
			}
			lists[k], err = appendHashes(ctx, make([]uint64, 0, len(ids)/int(passes)/int(max(p.shard.Of, 1))*9/8+16), ids, func(id *trace.ID, hash uint64) bool {
				return hash>>24%passes == pass && p.shard.Has(id)
			})
			return err
		})
		if err != nil {
			return err
		}
		some, err := inSeveralLists(ctx, lists)
		if err != nil {
			return err
		}
		all = append(all, some...)
	}
	if err := sortOccurrences(ctx, all); err != nil {
		return err
	}
	s.traces = newOccurrences(all)
	s.overlaps = sync.OnceValue(func() []traceindex.Overlap { return traceindex.OverlapsOf(s.traces.each) })
	if !slices.ContainsFunc(jobs, func(i int32) bool { return p.sources[i].failed }) {
		p.querier.overlaps.put(overlapKey{p.tenant, p.shard}, s)
	}
	p.useOverlap(s)
	return nil
}
