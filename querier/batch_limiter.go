package querier

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// batchLimiter has a query read as many batches at the same time as there is memory to spare for, and one
// in any case.
type batchLimiter struct {
	mu      sync.Mutex
	left    sync.Cond // a batch was read
	reading int
	widest  int64 // what a batch took at most
}

// rowBytes is what a row of a batch takes until it is known: some columns, and the rows of traces.
const rowBytes = 64

// enter waits until a batch can be read. What is charged to the context is given back by leave.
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

// begin returns the step of a batch that takes at least so many bytes.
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
