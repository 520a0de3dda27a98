package live

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// A query reads the heads that were there when it began, also after their blocks are built. So long they are
// retained: they count toward the budget of live spans, or slow queries could each keep as much again.

// readers says who needs the memory of a head.
type readers struct {
	mu       sync.Mutex
	sources  int   // that queries have
	released int64 // bytes that the ingester has no more use for
}

func (r *readers) retained() int64 {
	if r.sources == 0 {
		return 0
	}
	return r.released
}

// changeReaders adds to the sources and the released bytes of a head. A query may come after the release, with a
// View from before.
func (s *Spans) changeReaders(r *readers, sources int, released int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.retained()
	r.sources, r.released = r.sources+sources, r.released+released
	if s.retained.Add(r.retained() - before); r.retained() < before {
		s.freed.signal()
	}
}

// appendSources appends the sources of a head. They count until they are released, or ctx ends: a querier that
// stands still must not keep pushes out.
func (s *Spans) appendSources(ctx context.Context, out []storage.Source, h *Head) []storage.Source {
	r := &h.readers
	done := func() { s.changeReaders(r, -1, 0) }
	for _, p := range h.set.Parts() {
		s.changeReaders(r, 1, 0)
		out = append(out, &countedPart{p.(*columns.Part), done, context.AfterFunc(ctx, done)})
	}
	return out
}

// countedPart is a source that is among the readers of its head.
type countedPart struct {
	*columns.Part
	done func()
	stop func() bool // true once, unless the context has called done
}

// Release implements storage.Source.
func (p *countedPart) Release() {
	if p.stop() {
		p.done()
	}
}
