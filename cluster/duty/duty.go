// Package duty runs continuous per-tenant work, such as remote write and rules. One process owns each tenant,
// and another takes over when the ring changes.
//
// For a few seconds, two processes may both believe that they own a tenant. So the work keeps its progress in
// a State, which only one of them can replace, and publishes a result only after saving it.
package duty

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/base/loglimit"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// checkInterval is how often a process checks which tenants it owns. The check sends no request.
	checkInterval = time.Second
	// restartDelay is the pause before work that has returned is restarted. It lets the ring settle if two
	// processes both believed that they owned the tenant.
	restartDelay = 5 * time.Second
	// tenantsAge is how long the list of all tenants is cached. Each refresh costs a LIST request.
	tenantsAge = time.Minute
)

// Options are the dependencies of a Runner.
type Options struct {
	Store backend.Store
	// Owns reports whether this process owns all duties of a tenant. The answer may change at any time. nil
	// means that it owns every tenant.
	Owns       func(tenant.ID) bool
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
}

// Runner runs the duties of a process. It is safe for concurrent use.
type Runner struct {
	o        Options
	owned    *prometheus.GaugeVec
	restarts *prometheus.CounterVec

	mu       sync.Mutex // guards the list of all tenants
	tenants  []tenant.ID
	listErr  error
	listedAt time.Time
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
	return &Runner{o: o,
		owned:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_duty_tenants", Help: "Tenants for which this process runs remote write, rules or findings."}, []string{"duty"}),
		restarts: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_duty_restarts_total", Help: "Times that remote write, the rules or the findings of a tenant restarted from their saved state, after an error or because the state had changed in the store."}, []string{"duty"}),
	}
}

// Store returns the store that holds the states.
func (r *Runner) Store() backend.Store { return r.o.Store }

// Owns reports whether this process currently owns a tenant.
func (r *Runner) Owns(id tenant.ID) bool { return r.o.Owns(id) }

// AllTenants returns the sorted tenants that have objects in the store, as of at most a minute ago. A new
// tenant appears with its first block. The caller must not modify the slice.
func (r *Runner) AllTenants(ctx context.Context) ([]tenant.ID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := time.Since(r.listedAt); r.listErr == nil && age < tenantsAge || age < restartDelay {
		return r.tenants, r.listErr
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
	return r.tenants, nil
}

// job is the running work of one duty for one tenant.
type job struct {
	end   context.CancelFunc
	ended chan struct{}
}

// Run runs a duty for the tenants that this process owns. It returns when ctx has ended and all work has
// stopped.
func (r *Runner) Run(ctx context.Context, d Duty) {
	log := r.o.Logger.With("duty", d.Name)
	jobs := map[tenant.ID]job{}
	var wanted []tenant.ID
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	failures := loglimit.Streak{Log: log, Level: slog.LevelWarn, Failed: "cannot discover new tenants; retrying", Recovered: "new tenants are discovered again"}
	for ctx.Err() == nil {
		ids, err := d.Tenants(ctx)
		if err == nil {
			wanted = slices.Sorted(slices.Values(ids))
		}
		if ctx.Err() == nil {
			failures.Note(err)
		}
		for id, t := range jobs {
			if _, ok := slices.BinarySearch(wanted, id); !ok || !r.Owns(id) {
				t.end()
			}
			select {
			case <-t.ended:
				delete(jobs, id)
			default:
			}
		}
		for _, id := range wanted {
			if _, running := jobs[id]; !running && r.Owns(id) {
				jobs[id] = r.begin(ctx, d, id, log.With("tenant", id))
			}
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	for _, t := range jobs {
		<-t.ended
	}
}

func (r *Runner) begin(ctx context.Context, d Duty, id tenant.ID, log *slog.Logger) job {
	ctx, end := context.WithCancel(ctx)
	t := job{end, make(chan struct{})}
	log.Info("duty started")
	r.owned.WithLabelValues(d.Name).Inc()
	go func() {
		defer close(t.ended)
		defer log.Info("duty stopped")
		defer r.owned.WithLabelValues(d.Name).Dec()
		for last := ""; ; {
			began := time.Now()
			err := d.Work(ctx, id, NewState(r.o.Store, id, d.Name))
			if ctx.Err() != nil {
				return
			}
			r.restarts.WithLabelValues(d.Name).Inc()
			switch {
			case errors.Is(err, ErrTakenOver):
				log.Info("the state of the duty was changed in the store; reloading it")
			case err != nil && (err.Error() != last || time.Since(began) > time.Minute):
				last = err.Error()
				log.Error("duty failed; retrying", "err", err)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(restartDelay):
			}
		}
	}()
	return t
}
