package backend_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// Concurrent writers share one check. A cancelled writer does not fail the others, and a check that has
// succeeded is not repeated.
func TestGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := errors.New("away")
		var checks, refused atomic.Int64
		s := backend.Guard(&backendtest.Memory{}, func(ctx context.Context) error {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
			if checks.Add(1) == 1 {
				return away
			}
			return nil
		})
		write := func(ctx context.Context, want error) {
			if err := s.Put(ctx, "x", nil); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			} else if err != nil {
				refused.Add(1)
			}
		}
		if _, err := s.Stat(t.Context(), "x"); !errors.Is(err, backend.ErrNotFound) || checks.Load() > 0 {
			t.Errorf("reading waits for the check: %v", err)
		}
		var wg sync.WaitGroup
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		wg.Go(func() { write(impatient, context.DeadlineExceeded) })
		synctest.Wait() // it runs the check
		for range 10 {
			wg.Go(func() { write(t.Context(), away) })
		}
		wg.Wait()
		began := time.Now()
		for range 10 {
			wg.Go(func() { write(t.Context(), nil) })
		}
		wg.Wait()
		write(t.Context(), nil)
		if took := time.Since(began); took != time.Second || checks.Load() != 2 || refused.Load() != 11 {
			t.Errorf("%v, %d checks, %d refused; want 1s, 2 and 11", took, checks.Load(), refused.Load())
		}
	})
}
