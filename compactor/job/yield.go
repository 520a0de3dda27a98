package job

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

// yieldingStore is a Store that delays reads while the process has more urgent work. Merges read through
// it, so that they do not slow down pushes.
type yieldingStore struct {
	backend.Store
	busy func() bool

	mu      sync.Mutex // held while waiting
	resumed time.Time
}

// minSlice is the minimum time that a merge works before it pauses, or pauses before it resumes.
const minSlice = 50 * time.Millisecond

// ReadRange implements backend.Store.
func (p *yieldingStore) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	p.wait(ctx)
	return p.Store.ReadRange(ctx, key, off, length)
}

// wait pauses for at most three times as long as the merge has worked since its last pause, so a merge
// makes progress however busy the process is.
func (p *yieldingStore) wait(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	worked := time.Since(p.resumed)
	if worked < minSlice {
		return
	}
	for left := 3 * min(worked, time.Second); left > 0 && p.busy() && wait.Sleep(ctx, minSlice); left -= minSlice {
	}
	p.resumed = time.Now()
}
