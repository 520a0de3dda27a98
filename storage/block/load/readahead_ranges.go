package load

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/storage/block/object"
)

// prefetchedRange is a range of an object that was prefetched or is being prefetched.
type prefetchedRange struct {
	object   string
	off, end uint64
	query    *readahead
	usage    *Usage
	done     chan struct{} // closed when data and err are set
	data     []byte
	err      error
	untaken  int64    // wanted bytes that were not consumed yet
	took     []uint64 // offsets already consumed; some are read again before the cache has them
	isUsed   atomic.Bool
	released atomic.Int32
}

// prefetchedRanges holds the prefetched ranges of one block.
type prefetchedRanges struct {
	mu   sync.Mutex
	list []*prefetchedRange
	used []Span // of data.parquet, see use
}

// find returns a prefetched or in-flight range that contains bytes [off, end) of an object, or nil.
func (r *prefetchedRanges) find(object string, off, end uint64) *prefetchedRange {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.list {
		if a.has(object, off, end) {
			return a
		}
	}
	return nil
}

// add adds a range, unless another contains it. It reports whether it did.
func (r *prefetchedRanges) add(a *prefetchedRange) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.list, func(o *prefetchedRange) bool { return o.has(a.object, a.off, a.end) }) {
		return false
	}
	r.list = append(r.list, a)
	return true
}

// taken records that wanted bytes at off were consumed. It drops the range once all its wanted bytes are
// consumed.
func (r *prefetchedRanges) taken(a *prefetchedRange, off uint64, wanted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(a.took, off) {
		return
	}
	a.took = append(a.took, off)
	if a.untaken -= wanted; a.untaken > 0 || slices.ContainsFunc(r.used, a.within) {
		return
	}
	r.forget(func(o *prefetchedRange) bool { return o == a })
}

// use pins the ranges within a span of data.parquet. Calling done drops them.
func (r *prefetchedRanges) use(s Span) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = append(r.used, s)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		at := slices.Index(r.used, s)
		if r.used = slices.Delete(r.used, at, at+1); !slices.Contains(r.used, s) {
			r.forget(func(a *prefetchedRange) bool { return a.within(s) })
		}
	}
}

func (r *prefetchedRanges) forgetIndex() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(func(a *prefetchedRange) bool { return a.object == object.Index })
}

// forget drops the matching ranges and releases their budget. r.mu must be held.
func (r *prefetchedRanges) forget(which func(*prefetchedRange) bool) {
	for _, a := range r.list {
		if which(a) {
			a.release()
		}
	}
	r.list = slices.DeleteFunc(r.list, which)
}

func (a *prefetchedRange) has(object string, off, end uint64) bool {
	return a.object == object && a.off <= off && end <= a.end
}

func (a *prefetchedRange) within(s Span) bool {
	return a.object == object.Data && s.From <= a.off && a.end <= s.To
}

// release is called once when the read completes and once when the range is dropped. The second call
// releases the budget.
func (a *prefetchedRange) release() {
	if a.released.Add(1) != 2 {
		return
	}
	a.query.release(int64(a.end - a.off))
	if !a.isUsed.Load() {
		a.usage.unusedRead(len(a.data))
	}
}

// takePrefetched returns prefetched bytes. It returns nil if the range was not prefetched or the prefetch failed.
func (b *Block) takePrefetched(ctx context.Context, object string, off, length uint64) ([]byte, error) {
	a := b.prefetched.find(object, off, off+length)
	if a == nil {
		return nil, nil
	}
	a.isUsed.Store(true)
	select {
	case <-a.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if a.err != nil {
		b.prefetched.taken(a, math.MaxUint64, math.MaxInt64)
		return nil, nil // the caller repeats the read and gets the error itself
	}
	defer b.prefetched.taken(a, off, int64(length))
	return a.data[off-a.off:][:length:length], nil
}

// startPrefetch starts reading ranges in the background. The caller must have reserved budget for them.
func (b *Block) startPrefetch(ctx context.Context, a *readahead, object string, ranges []Span) {
	for _, s := range ranges {
		r := &prefetchedRange{object: object, off: s.From, end: s.To, query: a, usage: usageOf(ctx), done: make(chan struct{}), untaken: s.Wanted}
		if !b.prefetched.add(r) {
			a.release(int64(s.To - s.From))
			continue
		}
		a.run(ctx, func(ctx context.Context) {
			defer close(r.done)
			defer r.release()
			r.data, r.err = b.fetch(ctx, r.object, r.off, r.end-r.off)
		})
	}
}

// Prefetch reads the ranges of data.parquet that missing returns in the background, as storage.Prefetcher
// describes. It does not call missing for a local block, or without WithReadahead.
func (b *Block) Prefetch(ctx context.Context, missing func() []Span, wait bool, claim func() bool) {
	a := readaheadOf(ctx)
	if a == nil || b.Local() {
		return
	}
	all := missing()
	if len(all) == 0 || !a.reserve(ctx, lengthOf(all), wait) {
		return
	}
	if !claim() {
		a.release(lengthOf(all))
		return
	}
	b.startPrefetch(ctx, a, object.Data, all)
}

// UsePrefetched pins the prefetched ranges within bytes [from, to) of data.parquet. Calling done drops them.
func (b *Block) UsePrefetched(from, to uint64) (done func()) {
	if b.Local() {
		return func() {}
	}
	return b.prefetched.use(Span{From: from, To: to})
}

// DropPrefetched drops all prefetched ranges. What is needed later is read on demand.
func (b *Block) DropPrefetched() {
	b.prefetched.mu.Lock()
	defer b.prefetched.mu.Unlock()
	b.prefetched.forget(func(*prefetchedRange) bool { return true })
}

// NotPrefetched coalesces ranges of data.parquet into requests, and returns those that are not prefetched.
func (b *Block) NotPrefetched(list []Span) []Span {
	slices.SortFunc(list, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	return slices.DeleteFunc(joinSpans(slices.Compact(list), b.gap), func(s Span) bool {
		return b.prefetched.find(object.Data, s.From, s.To) != nil
	})
}
