package compactor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// quietSweepInterval is how often one tenant is swept without a notification. The process that should
	// have sent one may have died.
	quietSweepInterval = 2 * time.Minute
	// The compactor lists the tenants every discoverInterval if all peers notify it, and every
	// discoverIntervalUnnotified otherwise.
	discoverInterval, discoverIntervalUnnotified = 5 * time.Minute, time.Minute
	// If some peers do not notify the compactor, it polls the manifests that have not changed for
	// quietAfter at a total rate of one per pollPerTenant.
	pollPerTenant, quietAfter = 30 * time.Second, 5 * time.Minute
	// largeManifestAge is how long a changed manifest of a large tenant is used. It must be well below
	// commitGrace, so that all compactors plan the same merges.
	largeManifestAge = 5 * time.Second
	// activeFor is how long every sweep includes a tenant after its manifest has changed. The writer may
	// have left objects behind, and by the end of this time they are old enough to delete.
	activeFor = orphanAge + 8*time.Hour
)

// ManifestChanged tells the compactor that another process has changed a tenant's manifest, or is about to.
func (c *Compactor) ManifestChanged(id tenant.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.notified = time.Now()
	w.lastActivity = w.notified
}

func (c *Compactor) allPeersNotify() bool {
	return c.opts.AllPeersNotify != nil && c.opts.AllPeersNotify()
}

// maxManifestAge returns how stale a tenant's cached manifest may be. If all peers notify the compactor, it
// rereads the manifest after each change. Otherwise it polls, and polls less often the longer the manifest
// has been unchanged.
func (c *Compactor) maxManifestAge(id tenant.ID) time.Duration {
	notified, least := c.allPeersNotify(), c.cfg.Interval
	if c.isLarge(id) {
		least = min(least, largeManifestAge)
	} else if !c.owns(id) {
		least *= pollFactor
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	if !notified || !c.allNotify { // reread once when all peers begin to notify: a change may have been missed
		c.allNotify, c.lastUnnotified = notified, time.Now()
	}
	if !notified {
		quiet := c.now().Sub(w.changed)
		if quiet > quietAfter {
			least = max(least, time.Duration(len(c.tenants))*pollPerTenant)
		}
		return max(least, min(quiet/10, 10*time.Minute))
	}
	last := c.lastUnnotified
	if w.notified.After(last) {
		last = w.notified
	}
	return max(least, time.Since(last)-time.Nanosecond) // a read at the same instant may have preceded the change
}

// sweepLongestUnswept sweeps the least recently swept tenant.
func (c *Compactor) sweepLongestUnswept(ctx context.Context) error {
	var next *tenantState
	var id tenant.ID
	c.mu.Lock()
	for t, w := range c.tenants {
		// Listing a large tenant takes minutes, so it is left to the regular sweep while that includes it.
		regular := (w.large || w.segments.index != nil) && !w.lastSweep.IsZero() && time.Since(w.lastActivity) < activeFor
		if (next == nil || w.lastSweep.Before(next.lastSweep)) && !regular && w.sweeps == 0 && c.owns(t) {
			next, id = w, t
		}
	}
	c.mu.Unlock()
	if next == nil {
		return nil
	}
	return c.sweepOne(ctx, id)
}

// recentlyActive reports whether every sweep has to include a tenant.
func (c *Compactor) recentlyActive(id tenant.ID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	return w.lastSweep.IsZero() || time.Since(w.lastActivity) < activeFor
}

// discoverTenants reads the manifests of new tenants.
func (c *Compactor) discoverTenants(ctx context.Context) error {
	often := discoverInterval
	if !c.allPeersNotify() {
		often = discoverIntervalUnnotified
	}
	if c.opts.Owns == nil || c.now().Sub(c.lastDiscovery) < often {
		return nil
	}
	c.lastDiscovery = c.now()
	return c.manifests.DiscoverTenants(ctx)
}

// knownTenants returns the tenants whose manifests this process has read or was notified about.
func (c *Compactor) knownTenants() []tenant.ID {
	all := map[tenant.ID]bool{}
	c.manifests.Each(func(id tenant.ID, _ *manifest.State) { all[id] = true })
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, w := range c.tenants {
		if !w.notified.IsZero() {
			all[id] = true
		}
	}
	return slices.Collect(maps.Keys(all))
}
