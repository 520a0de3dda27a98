package memory

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// grow charges bytes a MiB at a time, as a trace is read.
func grow(ctx context.Context, bytes int) error {
	for range bytes / mib {
		if err := Of(ctx).Charge(mib); err != nil {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}

// TestTurns makes many requests each need most of the budget. All must succeed.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, turns := New(64*mib, "some.key", nil, nil), NewTurns()
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				ctx, leave := b.Account(t.Context())
				defer leave()
				err := turns.Do(ctx, "a", func(ctx context.Context) error { return grow(ctx, 20*mib) })
				if held := Of(ctx).Held(); err != nil || held != 20*mib {
					t.Errorf("%d bytes are held: %v", held, err)
				}
				time.Sleep(time.Second) // the answer is sent
			})
		}
		wg.Wait()
		if b.taken.Load() != 0 || b.light.Load() != 0 {
			t.Errorf("%d bytes are held by nobody, %d by requests", b.taken.Load(), b.light.Load())
		}
	})
}

// TestTurnsEnd checks that work that can never fit fails immediately, and that work that others crowd out
// fails after half of its time.
func TestTurnsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, turns := New(64*mib, "some.key", nil, nil), NewTurns()
		refusedAfter := func(bytes int) time.Duration {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			ctx, leave := b.Account(ctx)
			defer leave()
			if err := turns.Do(ctx, "a", func(ctx context.Context) error { return grow(ctx, bytes) }); !errors.As(err, new(*FullError)) || IsTentative(err) {
				t.Errorf("%d bytes: %v", bytes, err)
			}
			return time.Since(began).Round(time.Second)
		}
		if took := refusedAfter(40 * mib); took != 0 {
			t.Errorf("more than there is: %s", took)
		}
		other, leave := b.Account(t.Context())
		defer leave()
		if err := Of(other).Charge(20 * mib); err != nil {
			t.Fatal(err)
		}
		if took := refusedAfter(20 * mib); took != 10*time.Second {
			t.Errorf("more than is left: %s", took)
		}
	})
}

// TestKeep checks that answers can be charged while a query holds the whole pool, but that answers alone
// cannot exceed the pool.
func TestKeep(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil)
	greedy, leaveGreedy := enter(t, b)
	if err := greedy.Charge(48 * mib); err != nil {
		t.Fatal(err)
	}
	ctx, leave := b.Request(t.Context())
	if err := Of(ctx).Keep(30 * mib); err != nil {
		t.Errorf("the first answer: %v", err)
	}
	if err := Of(ctx).Keep(30 * mib); err == nil {
		t.Error("answers take more than there is")
	}
	leave()
	leaveGreedy()
	if b.taken.Load() != 0 || b.light.Load() != 0 {
		t.Errorf("%d bytes are held by nobody, %d by requests", b.taken.Load(), b.light.Load())
	}
}
