package querier

import (
	"context"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// readaheadBytes is how much of blocks a query may have in memory that it has not looked at yet.
const readaheadBytes = 64 << 20

// prefetch asks for what a query reads of batches that are far away while it looks at those
// before them: how many are looked at side by side depends on memory and processors, and how
// many are on their way must not.
type prefetch struct {
	batches []storage.Batch
	fields  func(ctx context.Context, n int) []storage.Field
	asked   []atomic.Bool
}

func newPrefetch(batches []storage.Batch, fields func(context.Context, storage.Batch) []storage.Field) *prefetch {
	return prefetchByNumber(batches, func(ctx context.Context, n int) []storage.Field { return fields(ctx, batches[n]) })
}

func prefetchByNumber(batches []storage.Batch, fields func(ctx context.Context, n int) []storage.Field) *prefetch {
	return &prefetch{batches, fields, make([]atomic.Bool, len(batches))}
}

// start asks for all batches in their order, as there is room.
func (f *prefetch) start(ctx context.Context) {
	f.startSome(ctx, func(int) bool { return true })
}

// startSome is start for those that are wanted.
func (f *prefetch) startSome(ctx context.Context, wanted func(n int) bool) {
	if len(f.batches) < 2 {
		return
	}
	if _, ok := f.batches[0].(storage.Prefetcher); !ok {
		return
	}
	block.Ahead(ctx, func(ctx context.Context) {
		for n := range f.batches {
			if ctx.Err() != nil {
				return
			}
			if wanted(n) {
				f.ask(ctx, n, true)
			}
		}
	})
}

// read has batch n looked at. All that it takes is asked for at once, and let go afterwards.
func (f *prefetch) read(ctx context.Context, n int, look func() error) error {
	defer storage.UsePrefetched(f.batches[n])()
	if !f.asked[n].Load() {
		f.ask(ctx, n, false)
		f.asked[n].Store(true)
	}
	return look()
}

// drop lets go what was asked for of batches that will not be looked at.
func (f *prefetch) drop() {
	for _, b := range f.batches {
		storage.UsePrefetched(b)()
	}
}

func (f *prefetch) ask(ctx context.Context, n int, wait bool) {
	b, ok := f.batches[n].(storage.Prefetcher)
	if !ok || f.asked[n].Load() {
		return
	}
	if fields := f.fields(ctx, n); len(fields) > 0 {
		b.Prefetch(ctx, fields, wait, func() bool { return !f.asked[n].Swap(true) })
	}
}

// inBucket reports whether a source is a block that is far away.
func inBucket(s storage.Source) bool {
	b, ok := s.(*block.Part)
	return ok && !b.Block().Local()
}

// openFar opens those blocks of a list together that are far away, and asks for when their spans
// start, before they are looked at one by one.
func (scan *columnScan) openFar(ctx context.Context, list []int32) error {
	return scan.plan.readSources(ctx, list, func(ctx context.Context, k int, s storage.Source) error {
		if !inBucket(s) {
			return nil
		}
		own, err := scan.open(ctx, list[k], s)
		if err == nil {
			newPrefetch(own.batches, startsAlone).start(ctx)
		}
		return err
	})
}

// startsAlone are what both the search for copies and nearly all queries read.
func startsAlone(context.Context, storage.Batch) []storage.Field {
	return []storage.Field{{Of: storage.OfStart}}
}
