package snapshot

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

type batchOfRows struct {
	storage.Batch
	rows int
}

func (b batchOfRows) Rows() int { return b.rows }

// TestBatchesBeginTogether has 16 batches begin before any has charged what it takes.
func TestBatchesBeginTogether(t *testing.T) {
	for mib, want := range map[int64]int64{1: 16, 8: 4, 40: 1} {
		synctest.Test(t, func(t *testing.T) {
			ctx, end, _ := memory.New(64<<20, "some.key", nil, nil).Enter(t.Context(), "t") // 48 MiB, 32 of them to spare
			defer end()
			var limiter batchLimiter
			var reading atomic.Int64
			var wg sync.WaitGroup
			for range 16 {
				wg.Go(func() {
					step, leave := limiter.enter(ctx, batchOfRows{rows: int(mib << 20 / rowBytes)})
					defer leave()
					reading.Add(1)
					defer reading.Add(-1)
					time.Sleep(time.Second)
					if err := memory.Of(step).Charge(mib << 20); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Second)
				})
			}
			if synctest.Wait(); reading.Load() != want {
				t.Errorf("%d batches of %d MiB are read at once: want %d", reading.Load(), mib, want)
			}
			if wg.Wait(); memory.Of(ctx).Held() != 0 {
				t.Errorf("%d bytes are held afterwards", memory.Of(ctx).Held())
			}
		})
	}
}
