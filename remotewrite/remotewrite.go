// Package remotewrite sends the metrics out of spans to Prometheus and its kin, as counters.
//
//	minutes.Source ─► counter ─► ledger ─► state in the store ─► sender ─► receiver
//
// A feed does that for one tenant and one target, in the process that has the tenant's duties, a round
// at a time. It saves the counters with their time and then sends them, so whoever takes over sends the
// same again, and goes on from there. Nothing queues: while a receiver is away its feed stands still, and
// afterwards counts the minutes that it has missed.
//
// Series that others work out, those of recording rules, go to the same targets: see Writer.Record.
package remotewrite

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// rereadInterval is how often the file of targets is read.
	rereadInterval = 10 * time.Second
	// countingAtOnce bounds the feeds that ask at the same time: the minutes of all end together.
	countingAtOnce = 4
)

// Options are what a Writer is made with beside its configuration.
type Options struct {
	Source minutes.Source
	Duties *duty.Runner
	Limits func(tenant.ID) *limits.Limits
	// Retention is how long the spans of a tenant are kept; 0, or nil: for ever.
	Retention    func(tenant.ID) time.Duration
	Multitenancy bool
	Version      string                // of the program
	Logger       *slog.Logger          // may be nil
	Registerer   prometheus.Registerer // may be nil

	// Of tests.
	transport http.RoundTripper
	reread    time.Duration
}

// Writer sends for the tenants whose duties fall to this process. It is safe for concurrent use.
type Writer struct {
	cfg      Config
	o        Options
	m        *metrics
	first    []Target // what the file said at the start
	counting chan struct{}
	running  sync.WaitGroup

	started  chan struct{} // closed when Run has set up the first targets
	logLimit loglimit.Limiter

	mu           sync.RWMutex
	destinations map[string]*destination
	stopped      bool // Run has ended
}

// destination is a target for as long as the file has its name.
type destination struct {
	w      *Writer
	name   string
	client atomic.Pointer[client]
	ctx    context.Context
	end    context.CancelFunc

	mu            sync.Mutex
	recorded      map[tenant.ID]*recordedQueue
	recordedBytes int
	progress      map[tenant.ID]progress
}

// New reads the file of targets, if there is one. Nothing is sent before Run.
func New(cfg Config, o Options) (*Writer, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	w := &Writer{cfg: cfg, o: o, m: newMetrics(o.Registerer), counting: make(chan struct{}, countingAtOnce), started: make(chan struct{}), destinations: map[string]*destination{}}
	if err := cfg.Check(); err != nil || cfg.File == "" {
		return w, err
	}
	var err error
	if w.first, err = Read(cfg.File, o.Multitenancy); err != nil {
		return nil, fmt.Errorf("remote_write.file: %w", err)
	}
	return w, nil
}

// Run sends until ctx ends, and returns when all has stopped. It follows the file of targets and the
// files that it names; while they cannot be used, the old targets stay.
func (w *Writer) Run(ctx context.Context) {
	defer w.running.Wait()
	defer func() { _ = w.update(ctx, nil) }() // which makes no client
	targets, err := w.first, error(nil)
	markStarted := sync.OnceFunc(func() { close(w.started) })
	for last := ""; ; targets, err = Read(w.cfg.File, w.o.Multitenancy) {
		if err == nil {
			err = w.update(ctx, targets)
		}
		markStarted()
		switch {
		case err == nil:
			w.m.stale.Set(0)
			last = ""
		case err.Error() != last:
			w.m.stale.Set(1)
			last = err.Error()
			w.o.Logger.Error("targets of remote write cannot be used; the old ones stay", "err", err)
		}
		if sleep(ctx, cmp.Or(w.o.reread, rereadInterval)) != nil {
			return
		}
	}
}

// update has other targets from now on. One that keeps its name keeps its counters.
func (w *Writer) update(ctx context.Context, targets []Target) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = ctx.Err() != nil
	for name, d := range w.destinations {
		if !slices.ContainsFunc(targets, func(t Target) bool { return t.Name == name }) {
			d.end()
			d.client.Load().http.CloseIdleConnections()
			delete(w.destinations, name)
			if ctx.Err() == nil {
				w.o.Logger.Info("target of remote write is gone", "target", name)
			}
		}
	}
	for _, t := range targets {
		d := w.destinations[t.Name]
		if d != nil && reflect.DeepEqual(d.client.Load().Target, t) {
			continue
		}
		c, err := newClient(t, &w.o)
		if err != nil {
			return fmt.Errorf("target %q: %w", t.Name, err)
		}
		w.o.Logger.Info("target of remote write read", "target", t.Name)
		if d != nil {
			d.client.Swap(c).http.CloseIdleConnections()
			continue
		}
		d = &destination{w: w, name: t.Name, recorded: map[tenant.ID]*recordedQueue{}, progress: map[tenant.ID]progress{}}
		d.client.Store(c)
		d.ctx, d.end = context.WithCancel(ctx)
		w.destinations[t.Name] = d
		w.running.Go(func() {
			w.o.Duties.Run(d.ctx, duty.Duty{Name: "remote_write." + d.name, Tenants: d.tenants, Work: d.work})
		})
	}
	return nil
}

func (d *destination) tenants(ctx context.Context) ([]tenant.ID, error) {
	named := d.client.Load().Tenants
	if !slices.Contains(named, allTenants) {
		return named, nil
	}
	all, err := d.w.o.Duties.AllTenants(ctx)
	return slices.DeleteFunc(slices.Concat(named, all), func(id tenant.ID) bool { return id == allTenants }), err
}

// latenessOf is how far back late spans are looked for. It ends well before they expire: a span that
// comes and one that goes at the same time would leave no mark.
func (w *Writer) latenessOf(id tenant.ID) time.Duration {
	if w.o.Retention == nil || w.o.Retention(id) == 0 {
		return w.cfg.MaxLateness
	}
	return min(w.cfg.MaxLateness, w.o.Retention(id)/2)
}
