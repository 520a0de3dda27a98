package idlecache

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestEvictsIdleTenants checks who keeps cached data: the tenants that are queried, alone or with others, and those
// with the most data.
func TestEvictsIdleTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind, c, e := cache.Kind[int64]{Name: "test", Size: func(n int64) int64 { return n }}, cache.New(1<<30, nil), new(Evictor)
		go e.Run(t.Context(), c)
		name := func(n int) tenant.ID { return tenant.ID(fmt.Sprint("tenant-", n)) }
		has := func(id tenant.ID) bool { _, ok := kind.Get(c, cache.Key{Tenant: id}); return ok }
		const tenants = 3 * keptTenants
		for n := range tenants {
			e.Queried(name(n))
			kind.Put(c, cache.Key{Tenant: name(n)}, int64(n))
		}
		both := name(1) + "|" + name(2)
		kind.Put(c, cache.Key{Tenant: both}, 1)
		kind.Put(c, cache.Key{}, 1)
		time.Sleep(idleAfter - time.Second)
		if !has(name(3)) {
			t.Error("a tenant has lost its data too early")
		}
		e.Queried(name(0))
		e.Queried(both)
		time.Sleep(2 * checkEvery)
		for n := range tenants {
			if want := n <= 2 || n >= tenants-keptTenants; has(name(n)) != want {
				t.Errorf("tenant %d keeps its data: %v, want %v", n, !want, want)
			}
		}
		if !has(both) || !has("") {
			t.Errorf("the query of two tenants keeps its data: %v; entries without a tenant stay: %v", has(both), has(""))
		}
		time.Sleep(idleAfter)
		if has(name(0)) || has(both) || len(e.activeNow()) > 0 {
			t.Error("the last tenants were not forgotten")
		}
	})
}

func (e *Evictor) activeNow() map[tenant.ID]time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queried
}
