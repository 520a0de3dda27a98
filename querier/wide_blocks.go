package querier

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// wideBlock is from how much time between its first and its last span on a block may have long gaps. One that
// is days late is enough for that, or one of Clew's own beside old ones that are loaded.
const wideBlock = 2 * time.Hour

// withSpansIn is inRange without the sources that withoutSpansIn names.
func (p *plan) withSpansIn(ctx context.Context, within storage.TimeRange) ([]int32, error) {
	order := p.inRange(within)
	without, err := p.withoutSpansIn(ctx, order, within)
	return p.prune(order, without), err
}

// prune takes some sources out of a list of those that are to be read.
func (p *plan) prune(order []int32, without map[int32]bool) []int32 {
	p.completeness.SourcesPruned += len(without)
	return slices.DeleteFunc(order, func(i int32) bool { return without[i] })
}

// withoutSpansIn returns those of some sources whose index says that they have no span of a time. Only wide blocks
// are asked, and only if the time lies between their first span and their last.
func (p *plan) withoutSpansIn(ctx context.Context, sources []int32, within storage.TimeRange) (map[int32]bool, error) {
	var wide []int32
	for _, i := range sources {
		s := &p.sources[i]
		if b := &s.bounds; s.entry != nil && b.MaxStart-b.MinStart > uint64(wideBlock) && b.MinStart < within.Start && b.MaxStart > within.End-1 {
			wide = append(wide, i)
		}
	}
	var mu sync.Mutex
	without := map[int32]bool{}
	err := p.readSomeAtOnce(ctx, wide, p.querier.cfg.Concurrency, func(ctx context.Context, k int, s storage.Source) error {
		// After an error the block stays: the query may not need it, or this part of its index.
		if minutes, err := s.(*block.Part).Block().StartMinutes(ctx); err == nil && !minutes.AnyWithin(within) {
			mu.Lock()
			defer mu.Unlock()
			without[wide[k]] = true
		}
		return nil
	})
	return without, err
}
