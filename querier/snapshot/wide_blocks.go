package snapshot

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// One span that arrives days late stretches the bounds of a block. The index of such a wide block
// says in which minutes it really has spans.

const (
	// wideBlock is the time between its first and last span from which a block counts as wide.
	wideBlock = uint64(2 * time.Hour)
	// clearGap is how far the spans of a block must be from an end of the query's range for the
	// block to count as within it. A nearer block may be cut at the next refresh, and its partial
	// aggregate is then better cached as that of a cut block.
	clearGap = uint64(10 * time.Minute)
)

// Check says for which wide blocks it is worth reading the index.
type Check func(*storage.Bounds, storage.TimeRange) bool

// Encloses selects blocks whose bounds enclose the range. They may have no span in it.
func Encloses(b *storage.Bounds, t storage.TimeRange) bool {
	return b.MinStart < t.Start && b.MaxStart > t.End-1
}

// Crosses selects blocks whose bounds cross an end of the range.
func Crosses(b *storage.Bounds, t storage.TimeRange) bool {
	return b.MinStart < t.Start || b.MaxStart > t.End-1
}

// WithSpansIn is InRange without the wide blocks that have no span in the range, and without the blocks that
// have no trace of the query's shard. A merge divides its outputs by trace ID, so a shard needs few of them.
func (s *Snapshot) WithSpansIn(ctx context.Context, t storage.TimeRange, check Check) ([]int32, error) {
	order := s.InRange(t)
	own := slices.DeleteFunc(order, func(i int32) bool { e := s.Sources[i].Entry; return e != nil && !e.MayHoldOf(s.Shard) })
	left, err := s.KeepWithSpansIn(ctx, own, t, check)
	s.Completeness.SourcesPruned += len(order) - len(left)
	return left, err
}

// ToSearch is WithSpansIn for a search, which stops when no unread source can have a newer trace.
// Traces that begin after the range cannot match, so it lowers MaxTraceStart of wide blocks.
func (s *Snapshot) ToSearch(ctx context.Context, t storage.TimeRange) ([]int32, error) {
	order, err := s.WithSpansIn(ctx, t, func(b *storage.Bounds, t storage.TimeRange) bool { return b.MaxStart > t.End-1 })
	for _, i := range order {
		if src := &s.Sources[i]; src.minutes != nil {
			_, last, _ := src.minutes.Within(t)
			src.Bounds.MaxTraceStart = min(src.Bounds.MaxTraceStart, last)
		}
	}
	s.sortNewestFirst(order)
	return order, err
}

// KeepWithSpansIn removes the wide blocks without a span in the range from a list, in place.
func (s *Snapshot) KeepWithSpansIn(ctx context.Context, sources []int32, t storage.TimeRange, check Check) ([]int32, error) {
	var wide []int32
	for _, i := range sources {
		if src := &s.Sources[i]; src.Entry != nil && src.minutes == nil && src.Bounds.MaxStart-src.Bounds.MinStart > wideBlock && check(&src.Bounds, t) {
			wide = append(wide, i)
		}
	}
	err := s.ReadN(ctx, wide, s.Concurrency, func(ctx context.Context, k int, src storage.Source) error {
		// After an error the bounds still hold, and the query may not need this part of the index.
		s.Sources[wide[k]].minutes, _ = src.(*block.Part).Block().StartMinutes(ctx)
		return nil
	})
	return slices.DeleteFunc(sources, func(i int32) bool { return s.Sources[i].Lacks(t) }), err
}

// Lacks reports whether the index of a wide block was read and shows no span in a time range.
func (s *Source) Lacks(t storage.TimeRange) bool {
	if s.minutes == nil {
		return false
	}
	_, _, ok := s.minutes.Within(t)
	return !ok
}

// BoundsIn returns bounds for those spans of the source that start in a time range.
func (s *Source) BoundsIn(t storage.TimeRange) *storage.Bounds {
	b := s.Bounds
	if s.minutes == nil {
		return &b
	}
	first, last, ok := s.minutes.Within(t)
	if !ok || first > b.MaxStart || last < b.MinStart { // those minutes belong to the block's other part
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
