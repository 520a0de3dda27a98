package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// comparedPerRead is for how many traces finding the split ones costs as much as searching one.
const comparedPerRead = 8

// slowest is a search for the longest traces. Once it has enough, the shortest of them is the floor of the next round.
type slowest struct {
	*traceSearch
	floor *durationFloor
	// wanted is one more than the limit, which shows whether there is a next page.
	wanted int
	best   []orderedTrace
	// pending are matches of pendingIn that may have other fragments.
	pending   []split.Trace
	pendingIn []int32
}

// findSlowest is sortAll for the order by descending duration.
func (s *traceSearch) findSlowest(ctx context.Context, limit int) (first []orderedTrace, more bool, err error) {
	f := &slowest{traceSearch: s, floor: s.columns.floor, wanted: limit + 1}
	s.search.thinOut = f.take
	_, err = s.runToEnd(ctx)
	if err != nil {
		return nil, false, err
	}
	err = f.judge(ctx, f.pending)
	return f.best[:min(limit, len(f.best))], len(f.best) > limit, err
}

// take takes all matches of a round.
func (f *slowest) take(ctx context.Context, sources []int32, found [][]split.Trace) error {
	lists, matches := append(slices.Clone(found), f.pending), 0
	clear(found)
	for _, list := range lists {
		matches += len(list)
	}
	f.pendingIn = append(f.pendingIn, sources...)
	if len(f.best)+matches < f.wanted || matches <= orderedAtOnce && !f.floorPays() {
		f.pending = slices.Concat(lists...)
		return nil
	}
	err := f.columns.findSplit(ctx, f.pendingIn)
	if err != nil {
		return err
	}
	f.pending, f.pendingIn = nil, nil
	return f.judgeByBounds(ctx, f.offerWhole(lists))
}

// floorPays reports whether so much is left to read that it is worth finding the split traces, which a floor needs.
func (f *slowest) floorPays() bool {
	if f.floor.applies() || !f.program.PerSpan() {
		return true // they are found anyway
	}
	left := 0
	for i := range f.set.Sources {
		if f.asked[int32(i)] == nil {
			left += f.set.Sources[i].Bounds.Traces
		}
	}
	return left*comparedPerRead > f.set.Split.MostCompared()
}

// offerWhole offers the matches that lie in one source. It returns the others, with the bounds of their durations.
func (f *slowest) offerWhole(lists [][]split.Trace) (others []orderedTrace) {
	for _, list := range lists {
		for _, t := range list {
			hash := traceindex.Hash(&t.ID)
			if t.Unsure || f.set.Split.Has(hash) {
				others = append(others, orderedTrace{t, f.floor.boundOf(hash, t.Found.Source)})
			} else {
				f.offer(orderedTrace{t, t.End - t.Start})
			}
		}
	}
	f.trim()
	return others
}

// judgeByBounds judges split traces by descending bounds, until the rest is too short.
func (f *slowest) judgeByBounds(ctx context.Context, list []orderedTrace) error {
	err := ctxsort.Func(ctx, list, func(a, b orderedTrace) int { return cmp.Compare(b.key, a.key) })
	for size := f.wanted; err == nil && len(list) > 0 && list[0].key >= f.floor.least; size *= 4 {
		var some []split.Trace
		for ; len(some) < size && len(list) > 0 && list[0].key >= f.floor.least; list = list[1:] {
			if !f.verified[list[0].ID] {
				some = append(some, list[0].Trace)
			}
		}
		err = f.judge(ctx, some)
	}
	return err
}

// judge locates some matches, and offers those that are long enough and match on all of their fragments.
func (f *slowest) judge(ctx context.Context, list []split.Trace) error {
	list, err := oncePerTrace(ctx, slices.DeleteFunc(list, func(t split.Trace) bool { return f.verified[t.ID] }))
	if err == nil {
		err = f.set.Split.Locate(ctx, list)
	}
	if err != nil {
		return err
	}
	var measured []orderedTrace
	err = f.set.Step(ctx, orderStep, "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		measured, err = durations(ctx, f.set, list)
		return err
	})
	if err != nil {
		return err
	}
	list = list[:0]
	for i := range measured {
		t := &measured[i]
		f.verified[t.ID] = true
		if f.wants(t) {
			list = append(list, t.Trace)
		}
	}
	if len(f.verified) >= f.newest.limit {
		return f.tooManyToSort()
	}
	list, err = f.finder.verify(ctx, list)
	for k := 0; len(list) > 0; k++ { // both are sorted by ID
		if measured[k].ID == list[0].ID {
			f.offer(measured[k])
			list = list[1:]
		}
	}
	f.trim()
	return err
}

func (f *slowest) wants(t *orderedTrace) bool { return t.key >= f.floor.least && !f.wasListed(t) }

// offer adds a match with its duration. best has up to twice as many as are wanted, so that it is rarely sorted.
func (f *slowest) offer(t orderedTrace) {
	if f.wants(&t) {
		f.best = append(f.best, t)
	}
	if len(f.best) >= 2*f.wanted {
		f.trim()
	}
}

// trim sorts best, keeps as many as are wanted, and raises the floor.
func (f *slowest) trim() {
	slices.SortFunc(f.best, f.order)
	if len(f.best) >= f.wanted {
		f.best = f.best[:f.wanted]
		f.floor.least = f.best[f.wanted-1].key
	}
}
