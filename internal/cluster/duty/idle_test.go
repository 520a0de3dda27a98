package duty

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestIdle runs work that pauses as soon as it may, and checks each reason for which it starts again.
func TestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tenants = 3 * maxStarts
		var lists atomic.Int64
		var deaf atomic.Bool
		store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
			if op == "Folders" {
				lists.Add(1)
			}
			return do()
		}}
		add := func(id string) {
			if err := store.Put(t.Context(), id+"/manifest/root", nil); err != nil {
				t.Fatal(err)
			}
		}
		for i := range tenants {
			add(fmt.Sprint("t", i))
		}
		var mu sync.Mutex
		starts, alarm := map[tenant.ID]int{}, time.Now().Add(20*time.Minute)
		r := New(Options{Store: store, HearsAll: func() bool { return !deaf.Load() }})
		go r.Run(t.Context(), Duty{Name: "test", Tenants: r.AllTenants, MayIdle: true, Work: func(ctx context.Context, id tenant.ID, s *State) error {
			mu.Lock()
			starts[id]++
			mu.Unlock()
			for _, quiet := s.Quiet(0); !quiet; _, quiet = s.Quiet(0) {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(10 * time.Second):
				}
			}
			if id == "t1" && time.Now().Before(alarm) {
				return Idle(alarm)
			}
			return Idle(time.Time{})
		}})
		after := func(when string, d time.Duration, want int, among ...tenant.ID) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			n := 0
			for _, times := range starts {
				n += times
			}
			if n != want || len(starts) != want || len(among) > 0 && starts[among[0]] == 0 {
				t.Errorf("%s: %d starts for %d tenants, want %d with %v", when, n, len(starts), want, among)
			}
			clear(starts)
		}
		after("at once", 0, maxStarts)
		after("after the start", 10*time.Minute, tenants-maxStarts)
		if n := lists.Load(); n != 1 {
			t.Errorf("the tenants were listed %d times", n)
		}
		r.Wake("t7")
		after("with new spans", checkInterval, 1, "t7")
		r.Wake("t7")
		r.Wake("new")
		after("while it runs", 5*time.Minute, 0)
		r.Wake("t7")
		after("with new spans again", checkInterval, 1, "t7")
		add("new")
		after("with a new tenant's first block", tenantsAge+checkInterval, 1, "new")
		after("before the time that the work asked for", time.Until(alarm)-checkInterval, 0)
		after("at that time", checkInterval, 1, "t1")
		after("in the first hour", 39*time.Minute, 0)
		time.Sleep(recheckInterval + time.Minute)
		synctest.Wait()
		mu.Lock()
		clear(starts)
		mu.Unlock()
		after("in a later hour", time.Hour, int(time.Hour/recheckInterval))
		deaf.Store(true)
		after("while notifications may be missed", time.Minute, tenants+1)
	})
}
