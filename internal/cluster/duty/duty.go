// Package duty runs continuous per-tenant work, such as remote write and rules. One process owns each tenant,
// and another takes over when the ring changes.
//
// For a few seconds, two processes may both believe that they own a tenant. So the work keeps its progress in
// a State, which only one of them can replace, and publishes a result only after saving it.
package duty

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// checkInterval is how often a process checks which tenants it owns. The check sends no request.
	checkInterval = time.Second
	// restartDelay is the pause before work that has returned is restarted. It lets the ring settle if two
	// processes both believed that they owned the tenant.
	restartDelay = 5 * time.Second
	// tenantsAge is how long the list of all tenants is cached. Each refresh costs a LIST request. While
	// every tenant with new spans is known to be in the list, it is cached for quietTenantsAge.
	tenantsAge, quietTenantsAge = time.Minute, 15 * time.Minute
)

// Options are the dependencies of a Runner.
type Options struct {
	Store backend.Store
	// Owns reports whether this process owns all duties of a tenant. The answer may change at any time. nil
	// means that it owns every tenant.
	Owns func(tenant.ID) bool
	// HearsAll reports whether Runner.Wake is called for every tenant that gets new spans. If it is nil or
	// returns false, no work pauses: see Idle.
	HearsAll   func() bool
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Duty is a kind of work.
type Duty struct {
	// Name appears in logs, metrics and the key of the state object.
	Name string
	// Tenants returns the tenants that have this work, whoever owns them. It is called every second. After an
	// error, the previous list stays in use.
	Tenants func(context.Context) ([]tenant.ID, error)
	// Work runs for one tenant, and begins with State.Load. Its context ends when this process loses the
	// tenant, or the tenant no longer has this work. If Work returns earlier, as it must after ErrTakenOver,
	// it is called again after a few seconds with a new State. Calls for one tenant never overlap.
	Work func(context.Context, tenant.ID, *State) error
	// MayIdle is set if Work can return Idle.
	MayIdle bool
}

// Runner runs the duties of a process. It is safe for concurrent use.
type Runner struct {
	o           Options
	owned       *prometheus.GaugeVec
	idleTenants *prometheus.GaugeVec
	restarts    *prometheus.CounterVec
	activity    activity

	mu        sync.Mutex // guards the list of all tenants
	tenants   []tenant.ID
	listErr   error
	listedAt  time.Time
	checkedAt time.Time // when knowsActiveTenants was last called
}

// New returns a Runner, which does nothing before Run.
func New(o Options) *Runner {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Owns == nil {
		o.Owns = func(tenant.ID) bool { return true }
	}
	f := promauto.With(o.Registerer)
	return &Runner{o: o, activity: activity{hearsAll: o.HearsAll, wokenAt: map[tenant.ID]time.Time{}},
		idleTenants: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_duty_idle_tenants", Help: "Tenants for which this process has paused remote write or incident detection until they have new spans. They are not in clew_duty_tenants."}, []string{"duty"}),
		owned:       f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_duty_tenants", Help: "Tenants for which this process runs remote write, rules or incident detection."}, []string{"duty"}),
		restarts:    f.NewCounterVec(prometheus.CounterOpts{Name: "clew_duty_restarts_total", Help: "Times that remote write, the rules or the incident detection of a tenant restarted from their saved state, after an error or because the state had changed in the store."}, []string{"duty"}),
	}
}

// Store returns the store that holds the states.
func (r *Runner) Store() backend.Store { return r.o.Store }

// Owns reports whether this process currently owns a tenant.
func (r *Runner) Owns(id tenant.ID) bool { return r.o.Owns(id) }

// AllTenants returns the sorted tenants that have objects in the store, as an earlier LIST request found them. A
// new tenant appears within a minute of its first block. The caller must not modify the slice.
func (r *Runner) AllTenants(ctx context.Context) ([]tenant.ID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := time.Since(r.listedAt); r.listErr == nil && age < tenantsAge || age < restartDelay {
		return r.tenants, r.listErr
	}
	if r.listErr == nil && time.Since(r.listedAt) < quietTenantsAge {
		if time.Since(r.checkedAt) < tenantsAge {
			return r.tenants, nil
		}
		if r.checkedAt = time.Now(); r.knowsActiveTenants() {
			return r.tenants, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	names, err := r.o.Store.Folders(ctx, "")
	if r.listedAt, r.listErr = time.Now(), nil; err != nil {
		r.listErr = fmt.Errorf("list tenants: %w", err)
		return r.tenants, r.listErr
	}
	r.tenants = nil
	for _, name := range names {
		if id, err := tenant.Parse(name); err == nil {
			r.tenants = append(r.tenants, id)
		}
	}
	slices.Sort(r.tenants)
	return r.tenants, nil
}

// knowsActiveTenants reports whether the cached list has all tenants with new spans. The caller holds mu.
func (r *Runner) knowsActiveTenants() bool {
	return r.activity.reliable() && !r.activity.anyAwake(func(id tenant.ID) bool {
		_, listed := slices.BinarySearch(r.tenants, id)
		return !listed
	})
}
