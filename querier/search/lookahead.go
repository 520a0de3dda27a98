package search

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
)

const (
	// aheadMargin is how many times the expected spans a search requests. Too few cost several round trips.
	aheadMargin = 1.5
	// maxGrowth is how many times the spans that it has covered a search requests at most.
	maxGrowth = 64
)

// lookAhead requests the next n of the unread sources from the store, and as many more as should complete the answer,
// given the matches among the spans that were covered. It returns the next round. That ends before the first source
// that is requested only now, because the earlier ones may suffice.
func (s *search) lookAhead(ahead *snapshot.Lookahead, unread []int32, n, covered, matches int) (round []int32) {
	if s.only != nil && len(s.only.IDs) > 0 { // Bloom filters rule out most blocks
		return unread[:n]
	}
	spans := math.Inf(1)
	if s.thinOut == nil && !hasChosenBlocks(s.only) {
		growth := aheadMargin * float64(s.newest.limit-matches) / max(float64(matches), 0.5)
		spans = float64(covered) * min(growth, maxGrowth)
	}
	end := 0
	for ; end < len(unread) && (end < n || spans > 0); end++ {
		spans -= float64(s.set.Sources[unread[end]].Bounds.Spans)
	}
	if first := ahead.Request(unread[:end], s.needs); first > 0 {
		n = min(n, first)
	}
	return unread[:n]
}

func (s *search) spansIn(sources []int32) (spans int) {
	for _, i := range sources {
		spans += s.set.Sources[i].Bounds.Spans
	}
	return spans
}

// needs returns what finding the matches reads of a block.
func (s *search) needs(source int32) snapshot.Needs {
	n := snapshot.Needs{Filter: s.filter}
	n.AddTraces()
	switch f := s.columns; {
	case f == nil:
	case f.floor.rulesOut(source):
		return snapshot.Needs{}
	case !f.floor.applies() && s.thinOut == nil && f.briefs == nil && !s.set.SkipsBatchesOf(source): // those skip batches
		n.Columns = f.readsOf(source)
	}
	return n
}

// shownNeeds returns what reading the selected spans of some traces needs of each block.
func (s *traceSearch) shownNeeds(in *split.BySource) func(source int32) snapshot.Needs {
	return func(source int32) (n snapshot.Needs) {
		if s.columns.briefs != nil {
			return n
		}
		ordinals := in.Ordinals[slices.Index(in.Sources, source)]
		n.Columns = func(ctx context.Context, b storage.Batch) []storage.Field {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil || !slices.ContainsFunc(ordinals, func(o uint32) bool { return o-t.Ordinal < uint32(len(t.IDs)) }) {
				return nil
			}
			return s.program.Shows()
		}
		return n
	}
}
