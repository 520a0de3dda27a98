// Package remotewrite sends span metrics to Prometheus-compatible receivers, as counters.
//
//	rollups.Source ─► counter ─► ledger ─► state in the store ─► sender ─► receiver
//
// A feed does this for one tenant and one target, one round at a time, in the process that owns the tenant. It
// saves changed counters with their sample time before it sends them, so the next owner can resend them and
// continue. Counters are not queued: while a receiver is down its feed waits, and afterwards it counts the
// minutes that it missed. resume.go handles a state that is lost or outdated. shares.go divides max_series
// among services, and overflow.go counts the calls that get no series.
//
// The series of recording rules go to the same targets; see Writer.Record.
//
// # Invariants
//
//   - Each span counts once. Counters are saved with their sample time before they are sent, and late spans are found
//     by counting earlier minutes again. A call that this shows under other labels is not sent again (moves.go).
//   - A counter never decreases, except to 0. A receiver would take any other decrease for a reset, and would count the
//     old values again.
//   - IDs in names do not push out useful series. At max_series, a service that needs a new series takes it from a
//     noisier service (frontend/remotewrite/shares.go).
//   - A round reads at most 32 MiB of series. A service that has more is counted in its overflow series.
//
// # When something fails
//
// After a crash or a handover, the next owner sends the saved counters again and continues. While a receiver is down,
// nothing is queued, and the missed minutes are counted afterwards.
//
// If the state is lost or outdated, the counters restart at 0. A watermark in TENANT/remote_write/ and the receiver's
// out-of-order errors tell that case from a first start.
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

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// rereadInterval is how often the targets file is reloaded.
	rereadInterval = 10 * time.Second
	// maxConcurrentCounts bounds the feeds that query at the same time. All feeds are due at the same moment.
	maxConcurrentCounts = 4
)

// Options are the dependencies of a Writer.
type Options struct {
	Source rollups.Source
	Duties *duty.Runner
	Limits func(tenant.ID) *limits.Limits
	// ReadManifest, if not nil, is called before a state is loaded. The first read of a restored local store rebuilds its
	// manifest, and so deletes the state.
	ReadManifest func(context.Context, tenant.ID) error
	// Retention returns how long the spans of a tenant are kept. 0, or a nil function, means forever.
	Retention    func(tenant.ID) time.Duration
	Multitenancy bool
	Version      string                // of the program
	Logger       *slog.Logger          // may be nil
	Registerer   prometheus.Registerer // may be nil
	// Transport, if not nil, replaces the connections to all targets. Tests and simulations set it.
	Transport http.RoundTripper

	reread time.Duration // for tests
}

// Writer sends the metrics of the tenants that this process owns. It is safe for concurrent use.
type Writer struct {
	cfg      Config
	o        Options
	m        *metrics
	first    []Target // as read by New
	counting chan struct{}
	running  sync.WaitGroup

	started  chan struct{} // closed when Run has set up the first targets
	logLimit loglimit.Limiter

	mu           sync.RWMutex
	destinations map[string]*destination
	stopped      bool // Run has ended
}

// destination is the runtime state of a target. It lives as long as the targets file lists its name.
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
	purges        map[tenant.ID]*purgeRequests
}

// New reads the targets file, if one is configured. Nothing is sent before Run.
func New(cfg Config, o Options) (*Writer, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	w := &Writer{cfg: cfg, o: o, m: newMetrics(o.Registerer), counting: make(chan struct{}, maxConcurrentCounts), started: make(chan struct{}), destinations: map[string]*destination{}}
	if err := cfg.Check(); err != nil || cfg.File == "" {
		return w, err
	}
	var err error
	if w.first, err = Read(cfg.File, o.Multitenancy); err != nil {
		return nil, fmt.Errorf("remote_write.file: %w", err)
	}
	return w, nil
}

// Run sends until ctx ends, and returns when all feeds have stopped. It reloads the targets file and the files
// that it names. While they are invalid, the previous targets stay in use.
func (w *Writer) Run(ctx context.Context) {
	defer w.running.Wait()
	defer func() { _ = w.update(ctx, nil) }() // it creates no client, so it cannot fail
	watcher := reload.Watcher{
		Interval: cmp.Or(w.o.reread, rereadInterval),
		Load:     func() error { return w.update(ctx, w.first) },
		Failed: func(err error) {
			w.o.Logger.Error("the remote write targets are invalid; keeping the previous ones", "err", err)
		},
		Stale: w.m.stale,
	}
	_ = watcher.Reload() // the watcher has logged the error
	close(w.started)
	watcher.Load = func() error { return w.reload(ctx) }
	watcher.Run(ctx)
}

func (w *Writer) reload(ctx context.Context) error {
	targets, err := Read(w.cfg.File, w.o.Multitenancy)
	if err != nil {
		return err
	}
	return w.update(ctx, targets)
}

// update replaces the targets. A target that keeps its name keeps its counters.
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
				w.o.Logger.Info("remote write target removed", "target", name)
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
		w.o.Logger.Info("remote write target loaded", "target", t.Name)
		if d != nil {
			d.client.Swap(c).http.CloseIdleConnections()
			continue
		}
		d = &destination{w: w, name: t.Name, recorded: map[tenant.ID]*recordedQueue{}, progress: map[tenant.ID]progress{}, purges: map[tenant.ID]*purgeRequests{}}
		d.client.Store(c)
		d.ctx, d.end = context.WithCancel(ctx)
		w.destinations[t.Name] = d
		w.running.Go(func() {
			w.o.Duties.Run(d.ctx, duty.Duty{Name: dutyPrefix + d.name, Tenants: d.tenants, Work: d.work, MayIdle: true})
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
	if len(named) == 1 {
		return all, err
	}
	return slices.DeleteFunc(slices.Concat(named, all), func(id tenant.ID) bool { return id == allTenants }), err
}

// latenessOf returns how far back late spans are searched. It ends well before retention does, because a span
// that arrives and one that expires at the same time would cancel out.
func (w *Writer) latenessOf(id tenant.ID) time.Duration {
	if w.o.Retention == nil || w.o.Retention(id) == 0 {
		return w.cfg.MaxLateness
	}
	return min(w.cfg.MaxLateness, w.o.Retention(id)/2)
}
