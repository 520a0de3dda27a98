package read

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/memory"
)

// readahead is what a query asks for before it needs it, in all of its blocks. Bytes that
// nobody takes may be held until the query ends, so there is a bound on them.
type readahead struct {
	ctx   context.Context
	bytes int64
	room  *semaphore.Weighted
	held  *memory.Account // of the query
	wg    sync.WaitGroup
}

type readaheadKey struct{}

// WithReadahead lets reads under the returned context go ahead of the query, for so many bytes that
// it has not used yet. end ends those that are on their way, and returns when they have.
func WithReadahead(ctx context.Context, bytes int64) (out context.Context, end func()) {
	a := &readahead{bytes: bytes, room: semaphore.NewWeighted(bytes), held: memory.Of(ctx).Query()}
	var cancel context.CancelFunc
	a.ctx, cancel = context.WithCancel(ctx)
	return context.WithValue(ctx, readaheadKey{}, a), func() { cancel(); a.wg.Wait() }
}

// Ahead runs what asks for things that the query will need beside it, if they may be far away. The
// context ends with the query, not with the step of it that calls.
func Ahead(ctx context.Context, ask func(context.Context)) {
	if a := readaheadOf(ctx); a != nil {
		a.run(ctx, ask)
	}
}

// IsQuery reports whether a read is one of a query, which others may repeat: merges and checks read
// without WithReadahead.
func IsQuery(ctx context.Context) bool { return readaheadOf(ctx) != nil }

func readaheadOf(ctx context.Context) *readahead {
	a, _ := ctx.Value(readaheadKey{}).(*readahead)
	return a
}

func (a *readahead) run(ctx context.Context, do func(context.Context)) {
	a.wg.Go(func() {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx)) // with what ctx counts
		defer cancel()
		defer context.AfterFunc(a.ctx, cancel)()
		do(own)
	})
}

// reserve takes room for bytes, and waits for it if it may.
func (a *readahead) reserve(ctx context.Context, bytes int64, wait bool) bool {
	if bytes > a.bytes {
		return false
	}
	if !a.room.TryAcquire(bytes) && (!wait || a.room.Acquire(ctx, bytes) != nil) {
		return false
	}
	if a.held.Spare(bytes) {
		return true
	}
	a.room.Release(bytes) // the process has no memory to spare: what is needed is read when it is
	return false
}

// release gives room back.
func (a *readahead) release(bytes int64) {
	a.room.Release(bytes)
	a.held.Release(bytes)
}

// aheadRange is a part of an object that was asked for ahead.
type aheadRange struct {
	object   string
	off, end uint64
	query    *readahead
	done     chan struct{} // closed when data and err are set
	data     []byte
	err      error
	untaken  int64    // bytes that are wanted of it
	took     []uint64 // where ranges begin that were taken; some are read again before the cache has them
	released atomic.Int32
}

// aheadRanges are those of one block.
type aheadRanges struct {
	mu   sync.Mutex
	list []*aheadRange
	used []span // of data.parquet, see use
}

// find returns one that has bytes [off, end) of an object, or will.
func (r *aheadRanges) find(object string, off, end uint64) *aheadRange {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.list {
		if a.object == object && a.off <= off && end <= a.end {
			return a
		}
	}
	return nil
}

func (r *aheadRanges) add(a *aheadRange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, a)
}

// taken notes that wanted bytes were taken, from off on, and forgets a range of which all were.
func (r *aheadRanges) taken(a *aheadRange, off uint64, wanted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(a.took, off) {
		return
	}
	a.took = append(a.took, off)
	if a.untaken -= wanted; a.untaken > 0 || slices.ContainsFunc(r.used, a.within) {
		return
	}
	if at := slices.Index(r.list, a); at >= 0 {
		r.list = slices.Delete(r.list, at, at+1)
		a.release()
	}
}

// use keeps the ranges within a part of data.parquet until done is called, and forgets them then.
func (r *aheadRanges) use(s span) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = append(r.used, s)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		at := slices.Index(r.used, s)
		if r.used = slices.Delete(r.used, at, at+1); slices.Contains(r.used, s) {
			return
		}
		r.list = slices.DeleteFunc(r.list, func(a *aheadRange) bool {
			if a.within(s) {
				a.release()
			}
			return a.within(s)
		})
	}
}

func (a *aheadRange) within(s span) bool {
	return a.object == object.Data && s.from <= a.off && a.end <= s.to
}

// release is called when the range has come, and when it is forgotten. After both it takes no room.
func (a *aheadRange) release() {
	if a.released.Add(1) == 2 {
		a.query.release(int64(a.end - a.off))
	}
}

// takeAhead returns bytes that were asked for ahead, of which so many are wanted; nil if they were not,
// or did not come.
func (b *Block) takeAhead(ctx context.Context, object string, off, length uint64, wanted int64) ([]byte, error) {
	a := b.ahead.find(object, off, off+length)
	if a == nil {
		return nil, nil
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if a.err != nil {
		b.ahead.taken(a, math.MaxUint64, math.MaxInt64)
		return nil, nil // who needs it asks again, and is told why it fails
	}
	defer b.ahead.taken(a, off, wanted)
	return a.data[off-a.off:][:length:length], nil
}

// askAhead asks for ranges, for which there is room.
func (b *Block) askAhead(ctx context.Context, a *readahead, object string, ranges []span) {
	for _, s := range ranges {
		r := &aheadRange{object: object, off: s.from, end: s.to, query: a, done: make(chan struct{}), untaken: s.wanted}
		b.ahead.add(r)
		a.run(ctx, func(ctx context.Context) {
			defer close(r.done)
			defer r.release()
			r.data, r.err = b.fetch(ctx, r.object, r.off, r.end-r.off)
		})
	}
}

// expect sets how many bytes are wanted of an object that was asked for from its beginning, when
// that is known.
func (r *aheadRanges) expect(object string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.list {
		if a.object == object && a.off == 0 {
			a.untaken = bytes
		}
	}
}

// span is the bytes [from, to) of an object, of which so many are wanted.
type span struct {
	from, to uint64
	wanted   int64
}

// joinSpans puts sorted spans together that are near each other, as reads do.
func joinSpans(list []span, gap uint64) []span {
	var out []span
	for _, s := range list {
		if n := len(out); n > 0 && s.from <= out[n-1].to+gap {
			out[n-1].to = max(out[n-1].to, s.to)
			out[n-1].wanted += s.wanted
		} else {
			out = append(out, s)
		}
	}
	return out
}

func lengthOf(list []span) (n int64) {
	for _, s := range list {
		n += int64(s.to - s.from)
	}
	return n
}

func wantedOf(list []span) (n int64) {
	for _, s := range list {
		n += s.wanted
	}
	return n
}
