package fairqueue

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestOrder queues two tenants, of which one came first and has more jobs. They must be served
// round-robin, and a cancelled job must be skipped.
func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(func() int { return 1 }, func(string) int { return 0 })
		leave, err := q.Enter(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		var order []string
		enter := func(ctx context.Context, id string) {
			go func() {
				leave, err := q.Enter(ctx, id)
				if err != nil {
					if !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
					return
				}
				order = append(order, id) // one at a time
				leave()
			}()
			synctest.Wait()
		}
		gone, cancel := context.WithCancel(t.Context())
		enter(t.Context(), "a")
		enter(t.Context(), "a")
		enter(t.Context(), "a")
		enter(gone, "c")
		enter(t.Context(), "b")
		enter(t.Context(), "b")
		cancel()
		synctest.Wait()
		if len(order) > 0 {
			t.Errorf("%s did not wait", order)
		}
		leave()
		synctest.Wait()
		if want := []string{"a", "b", "a", "b", "a"}; !slices.Equal(order, want) {
			t.Errorf("order %s, want %s", order, want)
		}
		if len(q.tenants) > 0 || q.running != 0 {
			t.Errorf("%d tenants and %d jobs are left", len(q.tenants), q.running)
		}
	})
}

// TestTenantCapacity bounds the jobs of each tenant: others run meanwhile.
func TestTenantCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(func() int { return 10 }, func(string) int { return 2 })
		running := map[string]int{}
		end := make(chan struct{})
		for _, id := range []string{"a", "a", "a", "b"} {
			go func() {
				leave, err := q.Enter(t.Context(), id)
				if err != nil {
					t.Error(err)
					return
				}
				running[id]++
				<-end
				leave()
			}()
			synctest.Wait()
		}
		if running["a"] != 2 || running["b"] != 1 {
			t.Errorf("%v run", running)
		}
		close(end)
		synctest.Wait()
		if running["a"] != 3 {
			t.Errorf("%v ran in the end", running)
		}
	})
}

// TestPlacesForOthers checks that a tenant may take all places only while no other tenant uses the queue.
func TestPlacesForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(func() int { return 8 }, func(string) int { return 0 })
		flood := func(want int, meanwhile func()) {
			t.Helper()
			end := make(chan struct{})
			for range 20 {
				go func() {
					if leave, err := q.Enter(t.Context(), "large"); err == nil {
						<-end
						leave()
					}
				}()
			}
			if synctest.Wait(); q.running != want {
				t.Errorf("%d jobs of one tenant run, want %d", q.running, want)
			}
			meanwhile()
			close(end)
			synctest.Wait()
		}
		small := func() {
			leave, err := q.Enter(t.Context(), "small") // it must not block
			if err != nil {
				t.Fatal(err)
			}
			leave()
		}
		flood(8, func() {})
		small()
		flood(6, small)
		flood(6, func() {})
		time.Sleep(sharedFor)
		flood(8, func() {})
	})
}

// TestFreeSlotAfterTheWait checks that a job whose time to wait is over is refused only if it would have to wait.
func TestFreeSlotAfterTheWait(t *testing.T) {
	q := New(func() int { return 1 }, func(string) int { return 0 })
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 { // a select chooses at random
		leave, err := q.Enter(over, "a")
		if err != nil {
			t.Fatalf("with a free slot: %v", err)
		}
		if _, err := q.Enter(over, "a"); !errors.Is(err, context.Canceled) {
			t.Fatalf("without a free slot: %v", err)
		}
		leave()
	}
}
