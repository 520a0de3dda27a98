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
	// quietSweepInterval is how often one tenant is swept although nobody has notified us of it:
	// whoever should have may have died.
	quietSweepInterval = 2 * time.Minute
	// discoverInterval is how often the names of tenants are read where all others notify us, and
	// discoverIntervalUnnotified where some do not.
	discoverInterval, discoverIntervalUnnotified = 5 * time.Minute, time.Minute
	// Where some do not notify us, one list is read in pollPerTenant, of those that have not
	// changed for quietAfter.
	pollPerTenant, quietAfter = 30 * time.Second, 5 * time.Minute
	// activeFor is how long every sweep includes a tenant after its list has changed: whoever
	// changed it may have left objects, which are old enough to be deleted by then.
	activeFor = orphanAge + 8*time.Hour
)

// ListChanged says that another process has changed the list of a tenant, or begins to.
func (c *Compactor) ListChanged(id tenant.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.notified = time.Now()
	w.lastActivity = w.notified
}

func (c *Compactor) allPeersNotify() bool {
	return c.opts.AllPeersNotify != nil && c.opts.AllPeersNotify()
}

// maxListAge is how old the version of a tenant's list may be that this compactor works with.
// Where all others notify it, the list is read after a change. Else it is polled, the less often
// the longer it has not changed.
func (c *Compactor) maxListAge(id tenant.ID) time.Duration {
	notified, least := c.allPeersNotify(), c.cfg.Interval
	if !c.owns(id) {
		least *= pollFactor
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	if !notified || !c.allNotify { // once more when all do: the last change may have gone untold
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
	return max(least, time.Since(last)-time.Nanosecond) // a read of the same instant may have come before
}

// sweepLongestUnswept sweeps the tenant whose last sweep was the longest ago.
func (c *Compactor) sweepLongestUnswept(ctx context.Context) error {
	var next *tenantState
	var id tenant.ID
	c.mu.Lock()
	for t, w := range c.tenants {
		if (next == nil || w.lastSweep.Before(next.lastSweep)) && c.owns(t) {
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

// discoverTenants reads the lists of new tenants.
func (c *Compactor) discoverTenants(ctx context.Context) error {
	often := discoverInterval
	if !c.allPeersNotify() {
		often = discoverIntervalUnnotified
	}
	if c.opts.Owns == nil || c.now().Sub(c.lastDiscovery) < often {
		return nil
	}
	c.lastDiscovery = c.now()
	return c.lists.DiscoverTenants(ctx)
}

// knownTenants returns the tenants whose lists this process has read, or was notified of.
func (c *Compactor) knownTenants() []tenant.ID {
	all := map[tenant.ID]bool{}
	c.lists.Each(func(id tenant.ID, _ *manifest.State) { all[id] = true })
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, w := range c.tenants {
		if !w.notified.IsZero() {
			all[id] = true
		}
	}
	return slices.Collect(maps.Keys(all))
}
