package querier

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// What traces that lie in several blocks contribute to a metrics query is remembered in groups, by when the last
// of their blocks ends. A group is found again if it has the same traces in the same blocks. So a new block, or
// a window that has moved, has a few groups put together again. Not more groups than that: traces pause, and
// so each may take as much memory as the answer.

const (
	// timeGroups is into how many stretches the time of a query is divided, at most; at least half as many.
	timeGroups = 16
	// edgeGroup has the traces of blocks that reach over the start or the end of that time, which moves.
	edgeGroup = timeGroups + 1
)

// splitGroup is traces in several blocks.
type splitGroup struct {
	digest uint64         // of the traces, and of the blocks that have each
	bounds storage.Bounds // when their spans start, in those blocks that have some of the time of the query
	traces int

	// If it is not remembered. mu guards the last two.
	apart   *engine.Metrics // has counted nothing
	mu      sync.Mutex
	counted fork[*engine.Metrics]
	unread  bool // an exemplar could not be read
}

// splitCounts are the groups of one query.
type splitCounts struct {
	*countedSources
	within storage.TimeRange
	width  uint64 // of a stretch, a power of two: so they begin at the same times whenever a query is asked
	groups [edgeGroup + 1]splitGroup
}

// addSplitTraces implements splitMemory.
func (c *countedSources) addSplitTraces(ctx context.Context, list []candidate, total *engine.Metrics) ([]candidate, error) {
	if c.off.Load() {
		return list, nil
	}
	s := &splitCounts{countedSources: c, within: c.query.Within(), width: 1}
	for (s.within.End-s.within.Start)/s.width >= timeGroups {
		s.width *= 2
	}
	grouped, rest, err := s.divide(ctx, list)
	if err != nil {
		return nil, err
	}
	if err := s.recallGroups(ctx, total); err != nil {
		return nil, err
	}
	unknown := slices.DeleteFunc(grouped, func(t candidate) bool { return s.groups[t.group].apart == nil })
	if len(unknown) == 0 {
		return rest, nil
	}
	if err = s.count(ctx, slices.Clone(unknown), total); !errors.Is(err, engine.ErrSourceCounts) {
		return rest, err
	}
	c.giveUp()
	rest = append(rest, unknown...)
	slices.SortFunc(rest, compareIDs)
	return rest, nil
}

// divide puts those traces into groups that lie in blocks alone, none of which has failed.
func (s *splitCounts) divide(ctx context.Context, list []candidate) (grouped, rest []candidate, err error) {
	check := storage.NewCancelCheck(ctx)
	var sources []int32
	for _, t := range list {
		if err := check.Step(1); err != nil {
			return nil, nil, err
		}
		sources = append(sources[:0], t.found.source)
		s.scan.plan.split.eachSource(traceindex.Hash(&t.id), func(i int32) { sources = append(sources, i) })
		slices.Sort(sources)
		if s.place(&t, slices.Compact(sources)) {
			grouped = append(grouped, t)
		} else {
			rest = append(rest, t)
		}
	}
	return grouped, rest, nil
}

// place puts a trace that some sources have, one of them in the time of the query, into its group. It reports
// whether it has one.
func (s *splitCounts) place(t *candidate, sources []int32) bool {
	type where struct {
		partKey
		starts extent // of its spans in the time of the query, if it has any
	}
	blocks, starts := uint64(0), extent{from: ^uint64(0)}
	for _, i := range sources {
		of := &s.scan.plan.sources[i]
		if of.entry == nil || of.failed {
			return false
		}
		in := where{partKey: partKey{of.entry.ID, of.outOfWindow}}
		if of.bounds.MaxStart >= s.within.Start && of.bounds.MinStart < s.within.End && !of.lacks(s.within) {
			in.starts = startsOf(of.boundsIn(s.within))
			starts = starts.with(in.starts)
		}
		blocks += maphash.Comparable(digestSeed, in)
	}
	if t.group = edgeGroup; starts.from >= s.within.Start && starts.to < s.within.End {
		t.group = uint8(starts.to/s.width - s.within.Start/s.width)
	}
	g := &s.groups[t.group]
	if g.traces++; g.traces > 1 {
		starts = starts.with(startsOf(&g.bounds))
	}
	g.bounds.MinStart, g.bounds.MaxStart = starts.from, starts.to
	g.digest += maphash.Comparable(digestSeed, struct {
		id     trace.ID
		blocks uint64
	}{t.id, blocks})
	return true
}

func (s *splitCounts) keyOf(g *splitGroup, apart *engine.Metrics) countsKey {
	return countsKey{tenant: s.scan.plan.tenant, query: s.queryKey(apart.SourceStep()), piece: piece{kind: tracesPiece, depends: g.digest}}
}

// recallGroups adds the groups that are remembered, and makes the others ready to be counted.
func (s *splitCounts) recallGroups(ctx context.Context, total *engine.Metrics) error {
	for n := range s.groups {
		g := &s.groups[n]
		if g.traces == 0 {
			continue
		}
		apart := s.query.OfSource(&g.bounds, s.cache.largest())
		if e := s.cache.get(s.keyOf(g, apart)); e == nil || !e.counts.Cover(apart) {
			g.apart, g.counted.gathered = apart, apart.Fork()
		} else if err := total.AddSourceCounts(ctx, e.counts, nil); err != nil {
			return err
		}
	}
	return nil
}

// count puts together the traces of the groups that are not remembered, and adds these. If it returns
// ErrSourceCounts, it has added nothing.
func (s *splitCounts) count(ctx context.Context, list []candidate, total *engine.Metrics) error {
	p := s.scan.plan
	defer func() {
		for n := range s.groups {
			memory.Of(ctx).Query().Release(s.groups[n].counted.charged)
		}
	}()
	failed, tooLarge := p.failures, p.tooLargeTraces
	if err := p.locateFragments(ctx, list); err != nil {
		return err
	}
	err := s.scan.steps.run(ctx, countSplitStep, "", func(ctx context.Context, step *traceql.PlanStep) error {
		var mu sync.Mutex // guards step
		return s.scan.assemble(ctx, list, func(ctx context.Context, b storage.Batch) error {
			t, err := b.Traces(ctx)
			if err != nil || len(t.IDs) == 0 {
				return err
			}
			k, _ := slices.BinarySearchFunc(list, candidate{id: t.IDs[0]}, compareIDs)
			if err := s.groups[list[k].group].observe(ctx, b); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			step.Spans += int64(b.Rows())
			return nil
		})
	})
	if err != nil {
		return err
	}
	for n := range s.groups {
		g := &s.groups[n]
		if g.apart == nil {
			continue
		}
		e := &keptCounts{key: s.keyOf(g, g.apart), counts: g.counted.gathered.SourceCounts(nil)}
		if !g.unread && failed == p.failures && tooLarge == p.tooLargeTraces {
			s.cache.put(e)
		}
		if err := total.AddSourceCounts(ctx, e.counts, nil); err != nil {
			return err
		}
	}
	return nil
}

// observe counts a batch of the group. It is safe for concurrent use.
func (g *splitGroup) observe(ctx context.Context, b storage.Batch) error {
	f := g.apart.Fork()
	expect(ctx, func() int64 { return f.Bytes(b) })
	if err := f.Observe(ctx, b, nil); err != nil {
		return err
	}
	all, err := f.ReadExemplars(ctx)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.unread = g.unread || !all
	if err := g.counted.gathered.Merge(ctx, f); err != nil {
		return err
	}
	if g.counted.charge(ctx) != nil { // it takes more than to count the traces with others
		return engine.ErrSourceCounts
	}
	return nil
}
