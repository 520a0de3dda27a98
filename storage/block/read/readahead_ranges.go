package read

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/storage/block/object"
)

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
	r.forget(func(o *aheadRange) bool { return o == a })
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
		if r.used = slices.Delete(r.used, at, at+1); !slices.Contains(r.used, s) {
			r.forget(func(a *aheadRange) bool { return a.within(s) })
		}
	}
}

func (r *aheadRanges) forgetIndex() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(func(a *aheadRange) bool { return a.object == object.Index })
}

// forget gives back the room of some ranges. r.mu is held.
func (r *aheadRanges) forget(which func(*aheadRange) bool) {
	for _, a := range r.list {
		if which(a) {
			a.release()
		}
	}
	r.list = slices.DeleteFunc(r.list, which)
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
