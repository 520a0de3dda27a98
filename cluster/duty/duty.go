// Package duty runs work of a tenant that goes on for ever, such as remote write and rules: one
// process does it, and another takes over when the ring says so.
//
// For some seconds two processes may both believe that a tenant is theirs. So work keeps what it
// must not forget in a State, which only one of them can replace, and lets others see a result
// after it has saved it, never before.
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
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// lookInterval is how often a process looks which tenants are its own. It costs no request.
	lookInterval = time.Second
	// restartDelay is the pause before work that has ended by itself begins again. It lets the ring
	// settle, if two processes took the work for theirs.
	restartDelay = 5 * time.Second
	// tenantsAge is how old the list of all tenants may be: it costs a LIST.
	tenantsAge = time.Minute
)

// Options are what a Runner is made with.
type Options struct {
	Store backend.Store
	// Owns reports whether the duties of a tenant fall to this process, all of them alike; nil: those
	// of every tenant do. The answer may change at any time.
	Owns       func(tenant.ID) bool
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Duty is a kind of work.
type Duty struct {
	// Name is that in logs, metrics and the key of the state: small letters and underscores.
	Name string
	// Tenants returns those that have such work now, whoever owns them. It is called every second.
	// After an error work goes on for those of before.
	Tenants func(context.Context) ([]tenant.ID, error)
	// Work works for one tenant, beginning with State.Load. Its context ends when the tenant is no
	// longer this process's, or has no such work. If it returns before, as it must after ErrTakenOver,
	// it is called again some seconds later, with a new State. Calls for one tenant never overlap.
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
		owned:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_duty_tenants", Help: "Tenants whose remote write or rules this process does."}, []string{"duty"}),
		restarts: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_duty_restarts_total", Help: "Times that remote write or the rules of a tenant began again from their saved state, after an error or because another process had saved."}, []string{"duty"}),
	}
}

// Store returns the store that holds the states.
func (r *Runner) Store() backend.Store { return r.o.Store }

// Owns reports whether the duties of a tenant fall to this process now.
func (r *Runner) Owns(id tenant.ID) bool { return r.o.Owns(id) }

// AllTenants returns those that have anything in the store, sorted, as of at most a minute ago. A
// new tenant is among them when its first block is. Do not write.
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

// tenure is the time for which a process does a duty for a tenant.
type tenure struct {
	end   context.CancelFunc
	ended chan struct{}
}

// Run does a duty for the tenants of this process until ctx ends, and returns when all work has.
func (r *Runner) Run(ctx context.Context, d Duty) {
	log := r.o.Logger.With("duty", d.Name)
	turns := map[tenant.ID]tenure{}
	var wanted []tenant.ID
	tick := time.NewTicker(lookInterval)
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
		for id, t := range turns {
			if _, ok := slices.BinarySearch(wanted, id); !ok || !r.Owns(id) {
				t.end()
			}
			select {
			case <-t.ended:
				delete(turns, id)
			default:
			}
		}
		for _, id := range wanted {
			if _, running := turns[id]; !running && r.Owns(id) {
				turns[id] = r.begin(ctx, d, id, log.With("tenant", id))
			}
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	for _, t := range turns {
		<-t.ended
	}
}

func (r *Runner) begin(ctx context.Context, d Duty, id tenant.ID, log *slog.Logger) tenure {
	ctx, end := context.WithCancel(ctx)
	t := tenure{end, make(chan struct{})}
	log.Info("duty taken")
	r.owned.WithLabelValues(d.Name).Inc()
	go func() {
		defer close(t.ended)
		defer log.Info("duty given up")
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
				log.Info("another process has done the duty meanwhile; it goes on from there")
			case err != nil && (err.Error() != last || time.Since(began) > time.Minute):
				last = err.Error()
				log.Error("duty cannot go on; it is tried again", "err", err)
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
