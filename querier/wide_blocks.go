package querier

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// One span that is days late stretches the bounds of a block, and so does one of Clew's own beside old ones
// that are loaded. Its index tells in which minutes it really has spans.

const (
	// wideBlock is from how much time between its first and its last span on a block is asked for them.
	wideBlock = uint64(2 * time.Hour)
	// clearGap is how far from an end of a query's time the spans of a block must be that it is taken to
	// lie within. One that is nearer may be cut at the next refresh, and is better remembered as such.
	clearGap = uint64(10 * time.Minute)
)

// mayLack reports whether a block may have no span of a time that its bounds overlap.
func mayLack(b *storage.Bounds, t storage.TimeRange) bool {
	return b.MinStart < t.Start && b.MaxStart > t.End-1
}

// isCut reports whether a block has spans before or behind a time.
func isCut(b *storage.Bounds, t storage.TimeRange) bool {
	return b.MinStart < t.Start || b.MaxStart > t.End-1
}

// withSpansIn is inRange without wide blocks that have no span of the time. Those are asked for which worth
// holds.
func (p *plan) withSpansIn(ctx context.Context, t storage.TimeRange, worth func(*storage.Bounds, storage.TimeRange) bool) ([]int32, error) {
	order := p.inRange(t)
	left, err := p.keepWithSpansIn(ctx, order, t, worth)
	p.completeness.SourcesPruned += len(order) - len(left)
	return left, err
}

// toSearch is withSpansIn for a search, which stops when no source is left that can have a newer trace. Traces
// that begin behind its time are none of these, so MaxTraceStart of wide blocks is lowered.
func (p *plan) toSearch(ctx context.Context, t storage.TimeRange) ([]int32, error) {
	order, err := p.withSpansIn(ctx, t, func(b *storage.Bounds, t storage.TimeRange) bool { return b.MaxStart > t.End-1 })
	for _, i := range order {
		if s := &p.sources[i]; s.minutes != nil {
			_, last, _ := s.minutes.Within(t)
			s.bounds.MaxTraceStart = min(s.bounds.MaxTraceStart, last)
		}
	}
	p.sortNewestFirst(order)
	return order, err
}

// keepWithSpansIn is withSpansIn of some sources, in place.
func (p *plan) keepWithSpansIn(ctx context.Context, sources []int32, t storage.TimeRange, worth func(*storage.Bounds, storage.TimeRange) bool) ([]int32, error) {
	var wide []int32
	for _, i := range sources {
		if s := &p.sources[i]; s.entry != nil && s.minutes == nil && s.bounds.MaxStart-s.bounds.MinStart > wideBlock && worth(&s.bounds, t) {
			wide = append(wide, i)
		}
	}
	err := p.readSomeAtOnce(ctx, wide, p.querier.cfg.Concurrency, func(ctx context.Context, k int, s storage.Source) error {
		// After an error its bounds hold: the query may not need the block, or this part of its index.
		p.sources[wide[k]].minutes, _ = s.(*block.Part).Block().StartMinutes(ctx)
		return nil
	})
	return slices.DeleteFunc(sources, func(i int32) bool { return p.sources[i].lacks(t) }), err
}

// lacks reports whether the index of a block was asked, and says that it has no span of a time.
func (s *source) lacks(t storage.TimeRange) bool {
	if s.minutes == nil {
		return false
	}
	_, _, ok := s.minutes.Within(t)
	return !ok
}

// boundsIn returns bounds that hold for those spans of a source that start within a time.
func (s *source) boundsIn(t storage.TimeRange) *storage.Bounds {
	if s.minutes == nil {
		return &s.bounds
	}
	b := s.bounds
	first, last, ok := s.minutes.Within(t)
	if !ok || first > b.MaxStart || last < b.MinStart { // they are of the block's other part
		return &b
	}
	if b.MinStart < t.Start && first > t.Start && first-t.Start >= clearGap {
		b.MinStart = first
	}
	if end := t.End - 1; b.MaxStart > end && last < end && end-last >= clearGap {
		b.MaxStart = last
	}
	return &b
}
