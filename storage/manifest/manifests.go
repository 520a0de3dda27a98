package manifest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options configure Manifests.
type Options struct {
	Cluster string // ID of the cluster that owns the store
	// ListMode is for a store without conditional writes (backend.ErrNoConditions).
	ListMode bool
	// FindMode is for a store that may not have been reached yet. It reports whether the store needs ListMode,
	// and must be cheap once it has succeeded. It is called before every change, and when a root is missing.
	// It may be nil.
	FindMode func(context.Context) (listMode bool, err error)
	// Shared registers new tenants in TenantsKey, so that other processes find them with DiscoverTenants. It
	// has no effect in ListMode.
	Shared bool
	// Changed is called when this process has changed, or may have changed, a tenant's manifest, and when
	// it starts a block for the tenant. It may be nil, and must not block.
	Changed func(tenant.ID)
	// Forward sends a request to the process that commits a busy tenant's changes, which passes it to
	// CommitForwarded. It returns when that call has returned, or with ErrNoCommitter. If Forward is nil, this
	// process writes all its changes itself.
	Forward    func(ctx context.Context, id tenant.ID, request []byte) error
	Decoded    *Decoded              // nil, except in simulations
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Manifests reads, caches and updates the manifests of all tenants in a store. It is safe for concurrent
// use. Only Prefetch starts a goroutine.
type Manifests struct {
	store    backend.Store
	cluster  string
	listMode atomic.Bool // never turned off
	findMode func(context.Context) (bool, error)
	shared   bool
	changed  func(tenant.ID)
	forward  func(context.Context, tenant.ID, []byte) error
	decoded  *Decoded
	limits   limits
	logLimit loglimit.Limiter
	log      *slog.Logger
	m        *metrics

	mu      sync.Mutex
	tenants map[tenant.ID]*tenantManifest

	namesMu     sync.Mutex // guards tenantNames; held during reads and writes of TenantsKey
	tenantNames [len(nameKeys)]document.Version[[]tenant.ID]
}

// Open returns the manifests in a store. It reads nothing yet.
func Open(store backend.Store, o Options) (*Manifests, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Changed == nil {
		o.Changed = func(tenant.ID) {}
	}
	m := &Manifests{store: store, cluster: o.Cluster, findMode: o.FindMode, shared: o.Shared, changed: o.Changed,
		forward: o.Forward, decoded: o.Decoded, limits: defaultLimits, log: o.Logger, m: newMetrics(o.Registerer), tenants: map[tenant.ID]*tenantManifest{}}
	if o.ListMode {
		m.enterListMode()
	}
	return m, nil
}

var errNotBuilt = errors.New("the manifest must be rebuilt first: start Clew with this store once")

// OpenReadOnly is Open for commands that must not change the store. It finds manifests that were written in
// either mode. Reading fails, with the remedy, where it would have to build a manifest, as after a restore.
func OpenReadOnly(store backend.Store) (*Manifests, error) {
	return Open(backend.Guard(store, func(context.Context) error { return errNotBuilt }), Options{ListMode: true})
}

func (m *Manifests) forTenant(id tenant.ID) *tenantManifest {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.tenants[id]
	if l == nil {
		l = &tenantManifest{Manifests: m, id: id, reading: make(chan struct{}, 1), writing: make(chan struct{}, 1), latest: snapshot{state: new(State)}}
		m.tenants[id] = l
	}
	return l
}

// Read returns a version of the tenant's manifest that was the newest at most maxAge ago. A maxAge of 0
// always asks the store, which costs one small request if nothing has changed. A tenant without a manifest
// has an empty State of version 0. On error, Read also returns the last known State.
func (m *Manifests) Read(ctx context.Context, id tenant.ID, maxAge time.Duration) (*State, error) {
	k, err := m.forTenant(id).read(ctx, time.Now().Add(-maxAge))
	return k.state, err
}

// Prefetch starts a Read from a remote store in the background, unless the cached version will do. The read ends with
// ctx. A Read that follows waits for it, and gets its result.
func (m *Manifests) Prefetch(ctx context.Context, id tenant.ID, maxAge time.Duration) {
	if m.store.Local() {
		return
	}
	if l, at := m.forTenant(id), time.Now().Add(-maxAge); l.cached().at.Before(at) {
		go func() { _, _ = l.read(ctx, at) }()
	}
}

// Commit applies ops atomically in one version, and returns the first version known to contain them.
//
// With ErrRefused, nothing was changed, and Commit also returns the version that refused the operations.
// After any other error the outcome is unknown. Operations are idempotent, so the caller may repeat the
// call.
//
// Without ops, Commit creates the tenant's manifest if it does not exist. Call it that way before writing
// the tenant's first block.
func (m *Manifests) Commit(ctx context.Context, id tenant.ID, ops ...Op) (*State, error) {
	l := m.forTenant(id)
	if s := l.cached().state; len(ops) == 0 && s.Version > 0 {
		m.changed(id)
		return s, nil
	}
	if err := m.settleMode(ctx); err != nil {
		return l.cached().state, fmt.Errorf("change manifest of tenant %s: %w", id, err)
	}
	if m.ListMode() && slices.ContainsFunc(ops, func(o Op) bool { _, is := o.(Abort); return is }) {
		return l.cached().state, fmt.Errorf("abort blocks of tenant %s: %w: in LIST mode another process may be adding them", id, ErrRefused)
	}
	if m.shared && !m.ListMode() && l.cached().state.Version == 0 {
		// Register the tenant first. Otherwise a crash could leave a manifest that other processes never
		// discover.
		if err := m.nameTenant(ctx, id); err != nil {
			return l.cached().state, err
		}
	}
	return l.commit(ctx, ops)
}

// ListMode reports whether each version is a separate object because the store has no conditional writes.
// In that mode, the orphans that crashes leave are never aborted. With Options.FindMode, it can turn true
// until the first Commit has succeeded.
func (m *Manifests) ListMode() bool { return m.listMode.Load() }
