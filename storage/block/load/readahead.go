package load

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/internal/memory"
)

// readahead manages the prefetches of one query across all its blocks. Prefetched bytes that are never
// consumed may be held until the query ends, so they have a budget.
type readahead struct {
	ctx    context.Context
	bytes  int64
	budget *semaphore.Weighted
	held   *memory.Account // of the query
	wg     sync.WaitGroup

	mu         sync.Mutex
	indexes    []prefetchedIndex // the oldest first
	indexBytes int64
}

type prefetchedIndex struct {
	of    *Block
	bytes int64
}

type readaheadKey struct{}

// WithReadahead returns a context that enables prefetching. bytes limits the data that is prefetched but
// not yet used. end cancels the prefetches in flight and waits for them.
func WithReadahead(ctx context.Context, bytes int64) (out context.Context, end func()) {
	a := &readahead{bytes: bytes, budget: semaphore.NewWeighted(bytes), held: memory.Of(ctx).Query()}
	var cancel context.CancelFunc
	a.ctx, cancel = context.WithCancel(ctx)
	return context.WithValue(ctx, readaheadKey{}, a), func() { cancel(); a.wg.Wait() }
}

// Ahead runs ask in the background, to prefetch possibly remote data that the query will need. It does
// nothing without WithReadahead. The context passed to ask ends with the query, not with the calling step.
func Ahead(ctx context.Context, ask func(context.Context)) {
	if a := readaheadOf(ctx); a != nil {
		a.run(ctx, ask)
	}
}

// IsQuery reports whether ctx belongs to a query, whose reads other queries may repeat. Merges and checks
// read without WithReadahead.
func IsQuery(ctx context.Context) bool { return readaheadOf(ctx) != nil }

func readaheadOf(ctx context.Context) *readahead {
	a, _ := ctx.Value(readaheadKey{}).(*readahead)
	return a
}

func (a *readahead) run(ctx context.Context, do func(context.Context)) {
	a.wg.Go(func() {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx)) // keeps the values of ctx, such as its Usage
		defer cancel()
		defer context.AfterFunc(a.ctx, cancel)()
		do(own)
	})
}

// reserve reserves bytes of the prefetch budget. If wait is set, it waits until they are available.
func (a *readahead) reserve(ctx context.Context, bytes int64, wait bool) bool {
	if bytes > a.bytes {
		return false
	}
	if !a.budget.TryAcquire(bytes) && (!wait || a.budget.Acquire(ctx, bytes) != nil) {
		return false
	}
	if a.held.Spare(bytes) {
		return true
	}
	a.budget.Release(bytes) // the process has no spare memory, so the data is read on demand
	return false
}

// reserveIndex is reserve for the index of a block. The query may not use all of an index, so indexes get
// only half of the budget, and new ones evict the oldest.
func (a *readahead) reserveIndex(ctx context.Context, b *Block, bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for ; len(a.indexes) > 0 && a.indexBytes+bytes > a.bytes/2; a.indexes = a.indexes[1:] {
		a.indexes[0].of.prefetched.forgetIndex()
		a.indexBytes -= a.indexes[0].bytes
	}
	a.indexes, a.indexBytes = append(a.indexes, prefetchedIndex{b, bytes}), a.indexBytes+bytes
	return a.reserve(ctx, bytes, false)
}

// release returns bytes to the prefetch budget.
func (a *readahead) release(bytes int64) {
	a.budget.Release(bytes)
	a.held.Release(bytes)
}

// Span is the byte range [From, To) of an object. Wanted counts the bytes in it that are needed.
type Span struct {
	From, To uint64
	Wanted   int64
}

// joinSpans coalesces sorted spans that are at most gap bytes apart, as reads do.
func joinSpans(list []Span, gap uint64) []Span {
	var out []Span
	for _, s := range list {
		if n := len(out); n > 0 && s.From <= out[n-1].To+gap {
			out[n-1].To = max(out[n-1].To, s.To)
			out[n-1].Wanted += s.Wanted
		} else {
			out = append(out, s)
		}
	}
	return out
}

func lengthOf(list []Span) (n int64) {
	for _, s := range list {
		n += int64(s.To - s.From)
	}
	return n
}
