package read

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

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

	mu         sync.Mutex
	indexes    []askedIndex // the oldest first
	indexBytes int64
}

type askedIndex struct {
	of    *Block
	bytes int64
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

// reserveIndex is reserve for the index of a block. Whether all of it will be needed is not known, so indexes get
// half of the room, and the oldest go for new ones.
func (a *readahead) reserveIndex(ctx context.Context, b *Block, bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for ; len(a.indexes) > 0 && a.indexBytes+bytes > a.bytes/2; a.indexes = a.indexes[1:] {
		a.indexes[0].of.ahead.forgetIndex()
		a.indexBytes -= a.indexes[0].bytes
	}
	a.indexes, a.indexBytes = append(a.indexes, askedIndex{b, bytes}), a.indexBytes+bytes
	return a.reserve(ctx, bytes, false)
}

// release gives room back.
func (a *readahead) release(bytes int64) {
	a.room.Release(bytes)
	a.held.Release(bytes)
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
