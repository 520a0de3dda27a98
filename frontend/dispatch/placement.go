package dispatch

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// route says which querier a job goes to. A key ranks the queriers by rendezvous hashing, and shard n goes to
// the one of rank n. The shards of a query therefore go to different queriers, and to the same ones each time.
type route struct {
	key   uint64
	shard storage.Shard
	// behind, if not nil, is closed when the job has taken much longer than another shard of its query.
	behind <-chan struct{}
}

// routeOf returns the route of a tenant's unsharded queries. Its first shard goes to the same querier.
func routeOf(id tenant.ID) route { return lookupRoute(id, storage.Shard{}) }

// lookupRoute returns the route of the lookups in a range of a tenant's trace IDs.
func lookupRoute(id tenant.ID, ids storage.Shard) route {
	return route{key: xxhash.Sum64String(fmt.Sprintf("%s/%d/%d", id, ids.N, ids.Of))}
}

// ranked returns the available queriers in the order that a key gives them.
func (d *Dispatcher) ranked(key uint64) []Worker {
	all := slices.Clone(d.workers())
	rank := make(map[string]uint64, len(all))
	for _, w := range all {
		h := xxhash.NewWithSeed(key)
		_, _ = h.WriteString(w.Name)
		rank[w.Name] = h.Sum64()
	}
	slices.SortFunc(all, func(a, b Worker) int {
		return cmp.Or(cmp.Compare(rank[b.Name], rank[a.Name]), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// candidates returns the queriers for a job, best first: its own, then those without a shard of the query, and
// then those of the following shards.
func (d *Dispatcher) candidates(r route) []Worker {
	all := d.ranked(r.key)
	if len(all) == 0 {
		return nil
	}
	n := int(r.shard.N) % len(all) // a querier may have gone since the query was sharded
	used := max(n+1, min(int(r.shard.Of), len(all)))
	return slices.Concat(all[n:n+1], all[used:], all[n+1:used], all[:n])
}

// freeJobs is how many jobs a querier may always run, regardless of the load on the others.
const freeJobs = 4

// pick chooses a querier that is not in tried, and counts a job for it. It skips a querier whose load is 25% above
// the average. One that has withdrawn is the last resort.
func (d *Dispatcher) pick(r route, tried []string) (w Worker, ok bool) {
	all := d.candidates(r)
	if !slices.ContainsFunc(all, func(w Worker) bool { return !slices.Contains(tried, w.Name) }) {
		all = d.all()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	total := 1
	for _, w := range all {
		total += d.running[w.Name]
	}
	most := max(freeJobs, int(math.Ceil(1.25*float64(total)/float64(max(1, len(all))))))
	best := -1
	for i, w := range all {
		if slices.Contains(tried, w.Name) {
			continue
		}
		if best < 0 {
			best = i // if all others are busy
		}
		if d.running[w.Name] < most {
			best = i
			break
		}
	}
	if best < 0 {
		return w, false
	}
	d.running[all[best].Name]++
	d.recentJobs++
	return all[best], true
}

func (d *Dispatcher) done(worker string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running[worker]--; d.running[worker] == 0 {
		delete(d.running, worker)
	}
}
