package exec

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// What split traces contribute to a metrics query is cached in groups, by the time at which the
// last of their blocks ends. A group is a cache hit if it has the same traces in the same blocks.
// A new block or a moved window therefore makes the query join only a few groups again. There are
// few groups because traces pause, so each group may need as much memory as the whole answer.

const (
	// timeGroups is the largest number of intervals into which the range of a query is divided.
	// There are at least half as many.
	timeGroups = 16
	// edgeGroup has the traces of blocks that cross an end of the range, which moves.
	edgeGroup = timeGroups + 1
)

// splitGroup is a group of split traces.
type splitGroup struct {
	digest cache.Digest    // of the traces, and of the blocks that have each
	starts snapshot.Extent // of those blocks, within the range of the query
	traces int

	// The rest is used if the group is not cached. mu guards the last two.
	empty   *metrics.Aggregator
	mu      sync.Mutex
	counted fork[*metrics.Aggregator]
	unread  bool // an exemplar could not be read
}

// splitGroups are the groups of one query.
type splitGroups struct {
	*metricsPartials
	within storage.TimeRange
	width  uint64 // of an interval; a power of two, so that intervals stay when the window moves
	groups [edgeGroup + 1]splitGroup
}

// addSplitTraces is Job.AddSplit. It adds the traces that lie only in blocks.
func (p *metricsPartials) addSplitTraces(ctx context.Context, list []split.Trace) (rest []split.Trace, err error) {
	if p.gaveUp.Load() {
		return list, nil
	}
	s := &splitGroups{metricsPartials: p, within: p.job.Empty.Within(), width: 1}
	for (s.within.End-s.within.Start)/s.width >= timeGroups {
		s.width *= 2
	}
	var grouped []split.Trace
	check := storage.NewCancelCheck(ctx)
	for _, t := range list {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if s.assign(&t) {
			grouped = append(grouped, t)
		} else {
			rest = append(rest, t)
		}
	}
	if err := s.addCached(ctx); err != nil {
		return nil, err
	}
	uncached := slices.DeleteFunc(grouped, func(t split.Trace) bool { return s.groups[t.Group].empty == nil })
	if len(uncached) == 0 {
		return rest, nil
	}
	if err = s.count(ctx, slices.Clone(uncached)); !errors.Is(err, metrics.ErrPartialTooLarge) {
		return rest, err
	}
	p.GiveUp()
	return split.Distinct(ctx, append(rest, uncached...))
}

// assign puts a trace into its group. It returns false if the trace has live spans, or spans in a
// source that has failed.
func (s *splitGroups) assign(t *split.Trace) bool {
	sources := append(make([]int32, 0, 8), t.Found.Source)
	s.set.Split.EachSource(traceindex.Hash(&t.ID), func(i int32) { sources = append(sources, i) })
	slices.Sort(sources)
	blocks, starts := cache.Digest{}, snapshot.Extent{From: ^uint64(0)}
	for _, i := range slices.Compact(sources) {
		src := &s.set.Sources[i]
		key, isBlock := src.BlockKey()
		if !isBlock || src.Failed {
			return false
		}
		var inRange snapshot.Extent
		if snapshot.StartsOf(&src.Bounds).In(s.within) && !src.Lacks(s.within) {
			inRange = snapshot.StartsOf(src.BoundsIn(s.within))
			starts = starts.With(inRange)
		}
		blocks.Add(cache.With(cache.DigestOf(key), inRange))
	}
	if t.Group = edgeGroup; starts.From >= s.within.Start && starts.To < s.within.End {
		t.Group = uint8(starts.To/s.width - s.within.Start/s.width)
	}
	g := &s.groups[t.Group]
	if g.traces++; g.traces > 1 {
		starts = starts.With(g.starts)
	}
	g.starts = starts
	g.digest.Add(cache.With(blocks, t.ID))
	return true
}

// addCached adds the groups that are cached, and prepares the others to be counted.
func (s *splitGroups) addCached(ctx context.Context) error {
	for n := range s.groups {
		g := &s.groups[n]
		if g.traces == 0 {
			continue
		}
		empty := s.job.Empty.ForSource(&storage.Bounds{MinStart: g.starts.From, MaxStart: g.starts.To}, s.set.MaxPartialBytes)
		if e, ok := cachedMetrics.Get(s.set.Cache, s.key(empty.PartialStep(), g.digest)); !ok || !e.counts.Covers(empty) {
			g.empty, g.counted.aggregator = empty, empty.Fork()
		} else if err := s.job.Total.AddPartial(ctx, e.counts, nil); err != nil {
			return err
		}
	}
	return nil
}

// count joins the traces of the groups that are not cached, and adds these groups. If it returns
// metrics.ErrPartialTooLarge, it has added nothing.
func (s *splitGroups) count(ctx context.Context, list []split.Trace) error {
	defer func() {
		for n := range s.groups {
			memory.Of(ctx).Query().Release(s.groups[n].counted.charged)
		}
	}()
	complete := s.set.Watch()
	err := joinAll(ctx, s.set, list, func(ctx context.Context, b storage.Batch) error {
		t, err := b.Traces(ctx)
		if err != nil || len(t.IDs) == 0 {
			return err
		}
		k, _ := slices.BinarySearchFunc(list, split.Trace{ID: t.IDs[0]}, split.CompareIDs)
		return s.groups[list[k].Group].observe(ctx, b)
	})
	for n := 0; n < len(s.groups) && err == nil; n++ {
		if g := &s.groups[n]; g.empty != nil {
			counts := g.counted.aggregator.Partial(nil)
			if !g.unread && complete() {
				cachedMetrics.Put(s.set.Cache, s.key(g.empty.PartialStep(), g.digest), metricsPartial{counts: counts})
			}
			err = s.job.Total.AddPartial(ctx, counts, nil)
		}
	}
	return err
}

// observe counts a batch of the group's traces. It is safe for concurrent use.
func (g *splitGroup) observe(ctx context.Context, b storage.Batch) error {
	f := g.empty.Fork()
	snapshot.Expect(ctx, func() int64 { return f.Bytes(b) })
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
	if err := g.counted.aggregator.Merge(ctx, f); err != nil {
		return err
	}
	if g.counted.charge(ctx) != nil { // counting the traces together with the others needs less
		return metrics.ErrPartialTooLarge
	}
	return nil
}
