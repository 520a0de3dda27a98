package compactor

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// The work for a quiet tenant comes only from the passing of time, such as the expiry of a block. If there are
// many, each pass of a job visits a share of them: about quietPerPass, but all within maxRotation. That must be
// well below the 5 minutes after which a tenant's limits are forgotten, or every visit would read them again.
const quietPerPass, maxRotation = 100, 2 * time.Minute

// rotateAfter is how long a tenant's manifest must be unchanged before the tenant is visited in turns.
const rotateAfter = 10 * time.Minute

var turnSeed = maphash.MakeSeed()

// The compactor lists the tenants every discoverInterval if all peers notify it, and every
// discoverIntervalUnnotified otherwise.
const discoverInterval, discoverIntervalUnnotified = 5 * time.Minute, time.Minute

// A selection returns the tenants of a pass. See duty.tenants.
type selection = func(context.Context) ([]*tenantJobs, error)

// inTurns selects the active tenants, and the quiet ones whose turn it is.
func (c *Compactor) inTurns() selection {
	var pass uint64
	return func(context.Context) ([]*tenantJobs, error) {
		pass++
		active, quiet := c.knownTenants()
		if len(active)+len(quiet) <= quietPerPass {
			return append(active, quiet...), nil
		}
		// The number of shares is a power of two, so that no tenant's turn is put off again and again when it changes.
		shares := uint64(1)
		for uint64(len(quiet)) > shares*quietPerPass && 2*time.Duration(shares)*c.env.Config.Interval <= maxRotation {
			shares *= 2
		}
		for _, t := range quiet {
			if (maphash.String(turnSeed, string(t.ID))+pass)%shares == 0 {
				active = append(active, t)
			}
		}
		return active, nil
	}
}

// knownTenants returns the tenants whose manifests this process has read or was notified about.
func (c *Compactor) knownTenants() (active, quiet []*tenantJobs) {
	read := map[*tenantJobs]bool{}
	c.env.Manifests.Each(func(id tenant.ID, s *manifest.State) {
		t := c.tenant(id)
		read[t] = true
		if t.isQuiet(s) {
			quiet = append(quiet, t)
		} else {
			active = append(active, t)
		}
	})
	for _, t := range c.seenTenants() {
		if !read[t] && !t.Seen().Notified.IsZero() {
			active = append(active, t)
		}
	}
	return active, quiet
}

// isQuiet reports whether a tenant with some cached manifest has had no work for rotateAfter.
func (t *tenantJobs) isQuiet(s *manifest.State) bool {
	seen, backlog := t.Seen(), t.merger.Backlog()
	return seen.Version == s.Version && len(s.Tombstones) == 0 && backlog.Debt.Blocks+backlog.Outdated == 0 &&
		t.Now().Sub(seen.Changed) > rotateAfter && time.Since(seen.Notified) > rotateAfter
}

func noTenants(context.Context) ([]*tenantJobs, error) { return nil, nil }

// discover records the retention for new tenants, and reads their manifests if that is due.
func (c *Compactor) discover(ctx context.Context) error {
	_, err := c.env.LastSet(ctx)
	return cmp.Or(c.discoverTenants(ctx), err)
}

func (c *Compactor) discoverTenants(ctx context.Context) error {
	often := discoverInterval
	if !c.env.PeersNotify() {
		often = discoverIntervalUnnotified
	}
	if c.env.Owns == nil || c.env.Now().Sub(c.lastDiscovery) < often {
		return c.undiscovered
	}
	c.lastDiscovery = c.env.Now()
	c.undiscovered = c.env.Manifests.DiscoverTenants(ctx)
	return c.undiscovered
}

// segmented selects the tenants whose segmented trace index this compactor has read.
func (c *Compactor) segmented(context.Context) ([]*tenantJobs, error) {
	return slices.DeleteFunc(c.seenTenants(), func(t *tenantJobs) bool { return t.traces.Segments() == nil }), nil
}

// withDeletions selects the tenants that may have something to purge. The others cost no request, because the other
// lanes keep their manifests fresh.
func (c *Compactor) withDeletions(context.Context) ([]*tenantJobs, error) {
	if c.env.Purge == nil {
		return nil, nil
	}
	due := slices.DeleteFunc(c.seenTenants(), func(t *tenantJobs) bool { return !t.purger.IsDue() })
	states := map[tenant.ID]*manifest.State{}
	c.env.Manifests.Each(func(id tenant.ID, s *manifest.State) { states[id] = s })
	for id, s := range states {
		owner := states[id.Owner()]
		isDue := len(s.Tombstones) > 0 || owner != nil && len(deletion.Unfollowed(owner, s)) > 0
		if isDue && c.tenant(id).Owned() {
			due = append(due, c.tenant(id))
		}
	}
	return due, nil
}

// recentlyActive selects the own tenants of the store that may have something to sweep.
func (c *Compactor) recentlyActive(ctx context.Context) (due []*tenantJobs, err error) {
	ids, err := c.env.Manifests.TenantsAndCompanions(ctx)
	for _, id := range ids {
		if t := c.tenant(id); t.Owned() && t.sweeper.RecentlyActive() {
			due = append(due, t)
		}
	}
	return due, err
}

// longestUnswept selects the own tenant whose last sweep, or attempt at one, is the oldest.
func (c *Compactor) longestUnswept(context.Context) ([]*tenantJobs, error) {
	var next *tenantJobs
	var oldest time.Time
	for _, t := range c.seenTenants() {
		last := t.sweeper.Last()
		// Listing a large tenant takes minutes, so it is left to the regular sweep while that includes it.
		regular := (t.Shared() || t.traces.Segments() != nil) && !last.Ended.IsZero() && t.sweeper.RecentlyActive()
		at := last.Ended
		if t.chosenAt.After(at) {
			at = t.chosenAt
		}
		if (next == nil || at.Before(oldest)) && !regular && last.Running == 0 && t.Owned() {
			next, oldest = t, at
		}
	}
	if next == nil {
		return nil, nil
	}
	next.chosenAt = time.Now()
	return []*tenantJobs{next}, nil
}
