package live

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// A query keeps reading the heads that existed when it started, even after their blocks are built. Such
// heads are called retained. They count toward the memory budget for live spans, because otherwise each
// slow query could hold another full budget.

// readers tracks who needs the memory of a head.
type readers struct {
	mu       sync.Mutex
	sources  int   // number of sources that queries hold
	released int64 // bytes that the ingester itself no longer needs
}

func (r *readers) retained() int64 {
	if r.sources == 0 {
		return 0
	}
	return r.released
}

// changeReaders adjusts the source count and the released bytes of a head. A query with an older View may
// add a source after the head was released.
func (s *Spans) changeReaders(h *Head, sources int, released int64) {
	r := &h.readers
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.retained()
	r.sources, r.released = r.sources+sources, r.released+released
	change := r.retained() - before
	if change != 0 { // the head is released, so h.usage no longer changes
		h.usage.retained.Add(change)
	}
	if change < 0 {
		s.freed.signal()
	}
}

// appendSources appends the sources of a head. They count as readers until they are released or ctx ends,
// so that a stalled querier cannot block pushes.
func (s *Spans) appendSources(ctx context.Context, out []storage.Source, h *Head) []storage.Source {
	done := func() { s.changeReaders(h, -1, 0) }
	for _, p := range h.set.Parts() {
		s.changeReaders(h, 1, 0)
		out = append(out, &countedPart{p.(*columns.Part), done, context.AfterFunc(ctx, done)})
	}
	return out
}

// countedPart is a source that counts as a reader of its head.
type countedPart struct {
	*columns.Part
	done func()
	stop func() bool // returns true once, unless the context has already called done
}

// Release implements storage.Source.
func (p *countedPart) Release() {
	if p.stop() {
		p.done()
	}
}
