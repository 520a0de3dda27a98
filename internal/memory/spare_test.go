package memory

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestSpare checks that prefetching leaves memory for what queries require.
func TestSpare(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil) // two shares of 16 MiB, and 32 MiB beyond
	first, leaveFirst := enter(t, b)
	defer leaveFirst()
	second, leaveSecond := enter(t, b)
	defer leaveSecond()
	for first.Spare(mib) {
	}
	for second.Spare(mib) {
	}
	if first.Held() != 32*mib || second.Held() != 8*mib {
		t.Errorf("%d and %d MiB were to spare", first.Held()/mib, second.Held()/mib)
	}
	if err := second.Charge(24 * mib); err != nil {
		t.Error(err)
	}
}

func TestReservedStep(t *testing.T) {
	ctx, leave, _ := New(64*mib, "some.key", nil, nil).Enter(t.Context(), "a")
	defer leave()
	query := Of(ctx)
	step, done, ok := ReservedStep(ctx, 10*mib)
	if !ok {
		t.Fatal("no room")
	}
	for _, c := range []struct{ more, want int64 }{{0, 10}, {4, 10}, {8, 12}, {-1, 11}, {-9, 10}, {9, 11}} {
		Of(step).Release(max(0, -c.more*mib))
		if err := Of(step).Charge(c.more * mib); err != nil || query.Held() != c.want*mib {
			t.Errorf("%v; after %d MiB more the query holds %d: want %d", err, c.more, query.Held()/mib, c.want)
		}
	}
	if _, _, ok := ReservedStep(ctx, 20*mib); ok {
		t.Error("more was reserved than is to spare")
	}
	_ = query.Charge(mib)
	done()
	if done(); query.Held() != mib {
		t.Errorf("the query holds %d bytes after the step", query.Held())
	}
}

// TestGrown checks that memory that did not fit stays charged until its query ends.
func TestGrown(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil)
	grown, leaveGrown := enter(t, b)
	other, leave := enter(t, b)
	defer leave()
	if err := grown.Grown(49 * mib); !errors.As(err, new(*FullError)) {
		t.Errorf("one MiB too many: %v", err)
	}
	if !other.Try(16*mib) || other.Try(1) {
		t.Errorf("the other query has %d bytes: want its share", other.Held())
	}
	if leaveGrown(); !other.Try(32 * mib) {
		t.Error("it still counts")
	}
}

// TestFullHeap simulates a large heap that no account covers.
func TestFullHeap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var heap atomic.Int64
		b := New(256*mib, "some.key", nil, nil)
		b.heapPercent = heap.Load
		heap.Store(fullPercent + 1)
		first, leaveFirst := enter(t, b)
		if first.Spare(1) || !first.HasRoom(32*mib) {
			t.Error("a query that is alone gets what it needs, and no more")
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := b.Enter(short, "a"); !errors.As(err, new(*FullError)) {
			t.Errorf("a second query: %v", err)
		}
		time.AfterFunc(time.Minute, func() { heap.Store(HeldPercent) })
		began := time.Now()
		second, leaveSecond := enter(t, b)
		if time.Since(began) < time.Minute || !second.Spare(mib) {
			t.Errorf("it began after %s, and holds %d bytes", time.Since(began), second.Held())
		}
		heap.Store(fullPercent + 1)
		if !first.Try(16*mib) || first.Try(1) {
			t.Errorf("one of two queries has %d bytes: want its share", first.Held())
		}
		leaveFirst()
		leaveSecond()
		if b.running.Load() != 0 || b.taken.Load() != 0 {
			t.Errorf("%d run and hold %d bytes", b.running.Load(), b.taken.Load())
		}
	})
}

func TestLimit(t *testing.T) {
	defer SetLimit(0)
	for limit, want := range map[int64]int{0: 64 * mib, 512 * mib: 16 * mib, ample: 64 * mib, math.MaxInt64: 64 * mib} {
		if SetLimit(limit); Fit(64*mib) != want {
			t.Errorf("with a limit of %d: %d, want %d", limit, Fit(64*mib), want)
		}
	}
	SetLimit(100 * mib)
	held := make([]byte, 60*mib)
	runtime.GC()
	if got := heapPercent(); got < 60 || got > 70 {
		t.Errorf("%d %% are in use", got)
	}
	runtime.KeepAlive(held)
}
