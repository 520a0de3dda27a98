package querier

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// batchLimiter has a query read batches at the same time as long as there is memory for that, else one
// after the other.
type batchLimiter struct {
	exclusive sync.RWMutex
	widest    atomic.Int64 // what a batch took at most
}

// rowBytes is what a row of a batch takes until it is known: some columns, and the rows of traces.
const rowBytes = 64

// enter waits until a batch can be read. What is charged to the context is given back by leave.
func (r *batchLimiter) enter(ctx context.Context, b storage.Batch) (_ context.Context, leave func()) {
	query := memory.Of(ctx)
	if query == nil {
		return ctx, func() {}
	}
	unlock := r.exclusive.RUnlock
	if query.HasRoom(max(r.widest.Load(), int64(b.Rows())*rowBytes)) {
		r.exclusive.RLock()
	} else {
		r.exclusive.Lock()
		unlock = r.exclusive.Unlock
	}
	ctx, done := memory.Step(ctx)
	return ctx, func() {
		for held := memory.Of(ctx).Held(); ; {
			if most := r.widest.Load(); held <= most || r.widest.CompareAndSwap(most, held) {
				break
			}
		}
		done()
		unlock()
	}
}
