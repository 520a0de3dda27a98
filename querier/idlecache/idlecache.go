// Package idlecache evicts the cached data of tenants that are no longer queried. Caches otherwise evict only when
// they are full, so thousands of tenants that were each queried once would keep them full for good.
package idlecache

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// idleAfter is how long a tenant keeps its data after a query. It exceeds the default interval at which the
	// findings of an active tenant are computed.
	idleAfter = 6 * time.Minute
	// checkEvery is the interval between evictions. Each visits all entries, unless no tenant has become idle.
	checkEvery = time.Minute
	// keptTenants is how many tenants keep their data in any case. They are those with the most, which would take
	// longest to read again.
	keptTenants = 100
)

// Cache is a cache whose entries belong to tenants.
type Cache interface {
	// Retain calls keep for each entry, and evicts those for which it returns false. The ID is empty if the
	// tenant is not known.
	Retain(keep func(id tenant.ID, bytes int64) bool)
}

// Evictor knows when each tenant was last queried. It is safe for concurrent use. The zero value is ready, and a
// nil *Evictor records nothing.
type Evictor struct {
	mu      sync.Mutex
	queried map[tenant.ID]time.Time // of the tenants that are not idle
}

// Queried records a query of one or several tenants.
func (e *Evictor) Queried(id tenant.ID) {
	if e == nil {
		return
	}
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.queried == nil {
		e.queried = map[tenant.ID]time.Time{}
	}
	e.queried[id] = now // results are cached under the ID of the query, and blocks under those of their tenants
	for _, one := range id.Each() {
		e.queried[one] = now
	}
}

// Run evicts the data of idle tenants until ctx ends.
func (e *Evictor) Run(ctx context.Context, caches ...Cache) {
	for now := range wait.Every(ctx, checkEvery) {
		if active, changed := e.active(now); changed {
			evict(caches, active)
		}
	}
}

// active forgets the tenants that have become idle. If there were any, it returns the remaining ones.
func (e *Evictor) active(now time.Time) (_ map[tenant.ID]time.Time, changed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := len(e.queried)
	maps.DeleteFunc(e.queried, func(_ tenant.ID, at time.Time) bool { return now.Sub(at) >= idleAfter })
	if len(e.queried) == before {
		return nil, false
	}
	return maps.Clone(e.queried), true
}

func evict(caches []Cache, active map[tenant.ID]time.Time) {
	sizes := map[tenant.ID]int64{}
	for _, c := range caches {
		c.Retain(func(id tenant.ID, bytes int64) bool {
			sizes[id] += bytes
			return true
		})
	}
	delete(sizes, "")
	largestFirst := slices.SortedFunc(maps.Keys(sizes), func(a, b tenant.ID) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
	idle := map[tenant.ID]bool{}
	for _, id := range largestFirst[min(keptTenants, len(largestFirst)):] {
		if _, ok := active[id]; !ok {
			idle[id] = true
		}
	}
	for n := 0; n < len(caches) && len(idle) > 0; n++ {
		caches[n].Retain(func(id tenant.ID, _ int64) bool { return !idle[id] })
	}
}
