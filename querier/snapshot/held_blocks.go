package snapshot

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
)

// Reading a block needs its index and its trace table in addition to columns: 70 MB for 12 million
// spans. A query returns to a block several times, so it keeps both while memory is plentiful.
// Otherwise it keeps only the trace tables of the blocks that it is reading and the indexes of
// those that are open, and it reads fewer blocks at a time.

// Estimated size of the trace table for each trace, and of the index for each span.
const tableTraceBytes, indexSpanBytes = 100, 1

// AtOnce returns how many of some sources to read at a time.
func (s *Snapshot) AtOnce(ctx context.Context, sources []int32) int {
	return s.AtOnceWith(ctx, sources, tableTraceBytes)
}

// AtOnceWith is AtOnce if a block needs its index and traceBytes for each trace. The blocks get
// half of the free memory budget. The result is at least one.
func (s *Snapshot) AtOnceWith(ctx context.Context, sources []int32, traceBytes int64) int {
	live, largest := 0, int64(1)
	for _, i := range sources {
		if src := &s.Sources[i]; src.Entry == nil {
			live++
		} else {
			largest = max(largest, int64(src.Bounds.Traces)*traceBytes+int64(src.Bounds.Spans)*indexSpanBytes)
		}
	}
	most := s.mostAtOnce(ctx, sources)
	return min(most, live+memory.Of(ctx).AtOnce(most, largest))
}

// heldBlocks tracks the blocks for which a query may hold memory. It is safe for concurrent use.
type heldBlocks struct {
	mu   sync.Mutex
	idle map[*block.Part]bool    // read before, and not being read now
	open map[*block.Part]*Opened // their batches refer to the index
}

// reading marks a block as being read until done is called.
func (h *heldBlocks) reading(b *block.Part) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.idle, b)
}

// done marks a block as idle. Unless memory is plentiful, it releases all idle blocks.
func (h *heldBlocks) done(ctx context.Context, b *block.Part) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.idle == nil {
		h.idle = map[*block.Part]bool{}
	}
	if h.idle[b] = true; memory.Of(ctx).Plentiful() {
		return
	}
	for b := range h.idle {
		if o := h.open[b]; o != nil {
			b.ForgetTraces(ctx, o.Batches)
		} else {
			b.Forget(ctx)
		}
	}
	clear(h.idle)
}

// setOpen records the batches of a block, or with nil that it was closed.
func (h *heldBlocks) setOpen(b *block.Part, o *Opened) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open == nil {
		h.open = map[*block.Part]*Opened{}
	}
	h.open[b] = o
}

// DoneWith marks sources as idle that were read outside of Read.
func (s *Snapshot) DoneWith(ctx context.Context, sources ...int32) {
	for _, i := range sources {
		if b, ok := s.Sources[i].Handle.(*block.Part); ok {
			s.held.done(ctx, b)
		}
	}
}

// FreeMemory closes all open blocks unless memory is plentiful, and reports whether it did. Nothing
// may be being read. Live sources stay open, because they would have other batches the next time.
func (s *Snapshot) FreeMemory(ctx context.Context) bool {
	if memory.Of(ctx).Plentiful() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.opened {
		if b, ok := s.Sources[i].Handle.(*block.Part); ok {
			delete(s.opened, i)
			s.held.setOpen(b, nil)
			s.held.done(ctx, b)
		}
	}
	return true
}
