package job

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// If some peers do not notify the compactor, it polls the manifests that have not changed for
	// quietAfter at a total rate of one per pollPerTenant.
	pollPerTenant, quietAfter = 30 * time.Second, 5 * time.Minute
	// pollFactor multiplies the polling interval for the manifests of tenants that other compactors own.
	// They are polled to see whether their owners need help.
	pollFactor = 10
	// largeManifestAge is how long a changed manifest of a large tenant is used. It must be well below
	// the commitGrace of package plan, so that all compactors plan the same merges.
	largeManifestAge = 5 * time.Second
)

// Tenant is what all jobs know of a tenant. It is safe for concurrent use.
type Tenant struct {
	*Env
	ID tenant.ID

	mu     sync.Mutex
	seen   Seen
	blocks *inventory.Inventory // of a recent version
	shared bool                 // see CheckShared
}

// Seen is what the compactor has last seen of a tenant.
type Seen struct {
	Version    uint64    // of the manifest when it was last read
	Changed    time.Time // when that version was first read
	Unreadable bool      // the last read of the manifest has failed

	// These times come from time.Now rather than Env.Now, as the ages of cached manifests do.
	Notified time.Time // when another process last reported a manifest change
	Active   time.Time // the last event that may have left objects to sweep
}

// NewTenant returns the state of a tenant. Call it once for each.
func NewTenant(e *Env, id tenant.ID) *Tenant {
	e.peers.tenants.Add(1)
	return &Tenant{Env: e, ID: id, seen: Seen{Changed: e.Now()}}
}

// Seen returns what the compactor has last seen of the tenant. It sends no request.
func (t *Tenant) Seen() Seen {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen
}

// Notify records that another process has changed the manifest, or is about to.
func (t *Tenant) Notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen.Notified = time.Now()
	t.seen.Active = t.seen.Notified
}

// MarkActive records an event that may have left objects to sweep.
func (t *Tenant) MarkActive() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen.Active = time.Now()
}

// Manifest returns the manifest, cached for at most MaxManifestAge. The result always includes the changes that this
// process has made.
func (t *Tenant) Manifest(ctx context.Context) (*manifest.State, error) {
	s, err := t.Manifests.Read(ctx, t.ID, t.MaxManifestAge())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen.Unreadable = err != nil
	if err != nil {
		return nil, err
	}
	if s.Version != t.seen.Version {
		if t.seen.Version > 0 {
			t.seen.Active = time.Now()
		}
		t.seen.Version, t.seen.Changed = s.Version, t.Now()
	}
	return s, nil
}

// MaxManifestAge returns how stale the cached manifest may be. If all peers notify the compactor, it rereads the
// manifest after each change. Otherwise it polls, and polls less often the longer the manifest has been unchanged.
func (t *Tenant) MaxManifestAge() time.Duration {
	least := t.Config.Interval
	if t.Shared() {
		least = min(least, largeManifestAge)
	} else if !t.Owned() {
		least *= pollFactor
	}
	notified := t.PeersNotify()
	last, seen := t.peers.lastUnnotified(notified), t.Seen()
	if !notified {
		quiet := t.Now().Sub(seen.Changed)
		if quiet > quietAfter {
			least = max(least, time.Duration(t.peers.tenants.Load())*pollPerTenant)
		}
		return max(least, min(quiet/10, 10*time.Minute))
	}
	if seen.Notified.After(last) {
		last = seen.Notified
	}
	return max(least, time.Since(last)-time.Nanosecond) // a read at the same instant may have preceded the change
}

// Inventory returns the inventory of a version of the manifest.
func (t *Tenant) Inventory(s *manifest.State) *inventory.Inventory {
	t.mu.Lock()
	known := t.blocks
	t.mu.Unlock()
	blocks := known.Update(s.Blocks)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.blocks = blocks
	return blocks
}

// peers is what the polling of all tenants depends on.
type peers struct {
	tenants atomic.Int64

	mu         sync.Mutex
	notify     bool // the last result of Env.PeersNotify
	unnotified time.Time
}

// lastUnnotified records whether all peers notify the compactor now, and returns when it may last have missed a
// change. That includes the moment at which they all begin to notify it.
func (p *peers) lastUnnotified(notify bool) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !notify || !p.notify {
		p.notify, p.unnotified = notify, time.Now()
	}
	return p.unnotified
}
