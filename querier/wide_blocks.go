package querier

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// wideBlock is from how much time between its first and its last span on a block may have long gaps. One that
// is days late is enough for that, or one of Clew's own beside old ones that are loaded.
const wideBlock = 2 * time.Hour

// withSpansIn is inRange without blocks whose index says that they have no span of the time. Only wide ones are
// asked, and only if the time lies between their first span and their last.
func (p *plan) withSpansIn(ctx context.Context, within storage.TimeRange) ([]int32, error) {
	order := p.inRange(within)
	var wide []int32
	for _, i := range order {
		s := &p.sources[i]
		if b := &s.bounds; s.entry != nil && b.MaxStart-b.MinStart > uint64(wideBlock) && b.MinStart < within.Start && b.MaxStart > within.End-1 {
			wide = append(wide, i)
		}
	}
	if len(wide) == 0 {
		return order, nil
	}
	without := make([]bool, len(p.sources))
	err := p.readSomeAtOnce(ctx, wide, p.querier.cfg.Concurrency, func(ctx context.Context, k int, s storage.Source) error {
		// After an error the block stays: the query may not need it, or this part of its index.
		if minutes, err := s.(*block.Part).Block().StartMinutes(ctx); err == nil {
			without[wide[k]] = !minutes.AnyWithin(within)
		}
		return nil
	})
	left := slices.DeleteFunc(order, func(i int32) bool { return without[i] })
	p.completeness.SourcesPruned += len(order) - len(left)
	return left, err
}
