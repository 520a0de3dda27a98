package storage

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// poolLab runs queries whose steps take virtual time.
type poolLab struct {
	pool *ComputePool

	mu              sync.Mutex
	computing, most int
	steps           map[tenant.ID]int
}

// query computes on some goroutines, each for some steps or until ctx ends.
func (l *poolLab) query(ctx context.Context, id tenant.ID, goroutines, steps int) {
	ctx, leave := l.pool.Enter(ctx, id)
	defer leave()
	count := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.computing += n
		l.most, l.steps[id] = max(l.most, l.computing), l.steps[id]+max(n, 0)
	}
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			slots := ComputeSlotsOf(ctx)
			for i := 0; i < steps && slots.Acquire(ctx) == nil; i++ {
				count(1)
				time.Sleep(slotTurn)
				count(-1)
				slots.Release()
			}
		})
	}
	wg.Wait()
}

// TestComputePool runs many heavy queries of one tenant, one of another, and light ones beside them.
func TestComputePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const processors = 4
		l := &poolLab{pool: NewComputePool(processors), steps: map[tenant.ID]int{}}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() { l.query(ctx, "large", 8, 1<<30) })
		}
		wg.Go(func() { l.query(ctx, "other", 8, 1<<30) })
		time.Sleep(time.Second)
		l.mu.Lock()
		l.most, l.steps = 0, map[tenant.ID]int{}
		l.mu.Unlock()
		time.Sleep(10 * time.Second)
		l.mu.Lock()
		if large, other := l.steps["large"], l.steps["other"]; l.most != processors || other < large/2 {
			t.Errorf("%d goroutines computed at a time; 8 queries of one tenant got %d steps, and 1 of another %d", l.most, large, other)
		}
		l.mu.Unlock()
		for _, id := range []tenant.ID{"small", "large"} {
			began := time.Now()
			if l.query(ctx, id, 1, 3); time.Since(began) != 3*slotTurn {
				t.Errorf("a light query of tenant %s took %v for %v of work", id, time.Since(began), 3*slotTurn)
			}
		}
		cancel()
		wg.Wait()
		if l.pool.all.free != processors || len(l.pool.tenants) > 0 {
			t.Errorf("%d slots are free, and %d tenants are left", l.pool.all.free, len(l.pool.tenants))
		}
	})
}

// TestComputePoolLeavesProcessorsFree checks that heavy queries use fewer processors only while another tenant
// sends queries.
func TestComputePoolLeavesProcessorsFree(t *testing.T) {
	for processors, beside := range map[int]int{1: 1, 2: 1, 8: 6} {
		synctest.Test(t, func(t *testing.T) {
			l := &poolLab{pool: NewComputePool(processors), steps: map[tenant.ID]int{}}
			ctx, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() { l.query(ctx, "large", 8, 1<<30) })
			}
			// mostWith returns how many goroutines compute at a time while a tenant sends empty queries.
			mostWith := func(id tenant.ID) (most int) {
				for n := range 30 {
					l.query(ctx, id, 0, 0)
					time.Sleep(besideFor / 10)
					l.mu.Lock()
					if most = l.most; n < 20 {
						l.most = 0
					}
					l.mu.Unlock()
				}
				return most
			}
			if got, want := []int{mostWith("large"), mostWith("small"), mostWith("large")}, []int{processors, beside, processors}; !slices.Equal(got, want) {
				t.Errorf("alone, beside another tenant and alone again, %v goroutines computed at a time; want %v", got, want)
			}
			cancel()
			wg.Wait()
		})
	}
}

// TestComputePoolCannotDeadlock has the holder of the only slot wait for another heavy query.
func TestComputePoolCannotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewComputePool(1)
		for _, id := range []tenant.ID{"a", "a", "b"} {
			ctx, leave := pool.Enter(t.Context(), id)
			defer leave()
			slots := ComputeSlotsOf(ctx)
			slots.share.used = lightTime
			if err := slots.Acquire(ctx); err != nil {
				t.Fatal(err)
			}
			defer slots.Release()
		}
	})
}
