package querier

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/memory"
)

// Beside columns, reading a block takes its index and its trace table: 70 MB for 12 million spans. A query
// comes back to a block several times, and keeps both while memory is plentiful. Else it has the trace tables of
// the blocks that it is reading, and the indexes of those that are open; and it reads fewer at the same time.

// About what the trace table takes for a trace, and the index for a span.
const tableTraceBytes, indexSpanBytes = 100, 1

// atOnce returns how many of some sources to read at the same time.
func (p *plan) atOnce(ctx context.Context, list []int32) int {
	return p.roomFor(ctx, list, tableTraceBytes)
}

// roomFor returns for how many of some sources there is room, one at least, if a block takes its index and so
// much for each trace. They get half of what is left.
func (p *plan) roomFor(ctx context.Context, list []int32, traceBytes int64) int {
	others, largest := 0, int64(1)
	for _, i := range list {
		if s := &p.sources[i]; s.entry == nil {
			others++
		} else {
			largest = max(largest, int64(s.bounds.Traces)*traceBytes+int64(s.bounds.Spans)*indexSpanBytes)
		}
	}
	most := min(len(list), p.querier.cfg.Concurrency)
	return min(most, others+memory.Of(ctx).AtOnce(most, largest))
}

// heldBlocks are those of which a query may hold something. It is safe for concurrent use.
type heldBlocks struct {
	mu   sync.Mutex
	idle map[*block.Part]bool             // were read, and are not at the moment
	open map[*block.Part][]*scannedSource // their batches refer to the index
}

// reading notes that a block is read, until done is called.
func (h *heldBlocks) reading(b *block.Part) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.idle, b)
}

// done lets go all idle blocks, of which this is one now, unless memory is plentiful.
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
		for _, own := range h.open[b] {
			b.ForgetTraces(ctx, own.all)
		}
		if len(h.open[b]) == 0 {
			b.Forget(ctx)
		}
	}
	clear(h.idle)
}

func (h *heldBlocks) opened(b *block.Part, own *scannedSource) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open == nil {
		h.open = map[*block.Part][]*scannedSource{}
	}
	h.open[b] = append(h.open[b], own)
}

func (h *heldBlocks) closed(b *block.Part, own *scannedSource) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[b] = slices.DeleteFunc(h.open[b], func(o *scannedSource) bool { return o == own })
}

// doneWith is for sources that were read outside of readSources.
func (p *plan) doneWith(ctx context.Context, list ...int32) {
	for _, i := range list {
		if b, ok := p.sources[i].Source.(*block.Part); ok {
			p.held.done(ctx, b)
		}
	}
}

// closeBlocks forgets all that the scan has noted in the blocks that it has opened. Nothing is being read.
func (scan *columnScan) closeBlocks(ctx context.Context) {
	for i := range scan.sources {
		scan.closeBlock(ctx, i)
	}
}

// closeBlock is closeBlocks for one source, which nobody else reads. What is live stays open: it would have
// other batches the next time.
func (scan *columnScan) closeBlock(ctx context.Context, i int32) {
	b, ok := scan.plan.sources[i].Source.(*block.Part)
	if !ok {
		return
	}
	scan.mu.Lock()
	own := scan.sources[i]
	delete(scan.sources, i)
	scan.mu.Unlock()
	if own != nil {
		scan.plan.held.closed(b, own)
		scan.plan.held.done(ctx, b)
	}
}

// makeRoom is closeBlocks, unless memory is plentiful.
func (scan *columnScan) makeRoom(ctx context.Context) {
	if !memory.Of(ctx).Plentiful() {
		scan.closeBlocks(ctx)
	}
}
