package snapshot

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

// EnterBatch waits until there is memory to read a batch. leave releases what was charged to the
// returned context. It is safe for concurrent use.
func (s *Snapshot) EnterBatch(ctx context.Context, b storage.Batch) (_ context.Context, leave func()) {
	return s.limiter.enter(ctx, b)
}

// batchLimiter lets a query read as many batches at a time as there is spare memory for, and
// always at least one.
type batchLimiter struct {
	mu      sync.Mutex
	left    sync.Cond // signals that a batch is done
	reading int
	widest  int64 // the most memory that a batch has needed
}

// rowBytes estimates the memory for one row of a batch until a batch was measured.
const rowBytes = 64

func (r *batchLimiter) enter(ctx context.Context, b storage.Batch) (_ context.Context, leave func()) {
	if memory.Of(ctx) == nil {
		return ctx, func() {}
	}
	step, done := r.begin(ctx, int64(b.Rows())*rowBytes)
	return step, func() {
		held := memory.Of(step).Held()
		done()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.widest = max(r.widest, held)
		r.reading--
		r.left.Broadcast()
	}
}

// begin returns the memory step of a batch that needs at least the given bytes.
func (r *batchLimiter) begin(ctx context.Context, least int64) (_ context.Context, done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left.L == nil {
		r.left.L = &r.mu
	}
	for ; ; r.left.Wait() {
		step, done, ok := memory.ReservedStep(ctx, max(r.widest, least))
		if !ok && r.reading > 0 {
			continue
		}
		if r.reading++; !ok {
			return memory.Step(ctx)
		}
		return step, done
	}
}
