package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	oteltrace "go.opentelemetry.io/otel/trace"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/heap"
	"github.com/clewtrace/clew/cmd/internal/loglevel"
	"github.com/clewtrace/clew/cmd/internal/registry"
	"github.com/clewtrace/clew/cmd/internal/warnings"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/upgrade"
	"github.com/clewtrace/clew/internal/cluster/certs"
	"github.com/clewtrace/clew/internal/cluster/committer"
	"github.com/clewtrace/clew/internal/cluster/health"
	"github.com/clewtrace/clew/internal/cluster/owner"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/deleter"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// process holds the components of one process and their shared state. Components that are not in the
// target are nil.
type process struct {
	c      *config.Config
	roles  ring.Roles
	logs   *slog.Logger // the parent of all component loggers
	log    *slog.Logger // the logger of this package
	level  *slog.LevelVar
	memory config.MemoryLimit // the limit in effect
	reg    *registry.Registry

	warnings *warnings.List
	certs    *certs.Reloader // for TLS between components; nil without TLS
	limits   *limits.Source
	stores   *stores.Stores
	store    backend.Store // stores.Store, or just the bucket if the process reads no blocks; may be nil
	// findMode is manifest.Options.FindMode for a process that has just the bucket.
	findMode  func(context.Context) (bool, error)
	clock     *storeclock.Clock // of store; nil without one
	bucket    *health.Bucket    // nil without a bucket
	health    *health.Monitor
	cache     *block.Cache
	manifests *manifest.Manifests
	blocks    *blocklist.List
	forwarder atomic.Pointer[committer.Forwarder] // nil without a ring
	// archive and newestManifest are set in compactors, queriers and frontends that have a store.
	archive        *archive.Store
	newestManifest archive.ManifestFunc
	// bucketIsOwn is closed once a process without a ring is known to be alone on its store.
	bucketIsOwn chan struct{}
	claim       *owner.Claim // nil without a bucket
	cluster     *cluster     // nil without a ring
	writes      *upgrade.Choice
	places      places
	compactor   *compactor.Compactor
	ingester    *ingester.Ingester
	distributor *distributor.Distributor
	// zipkinSpans receives Zipkin spans when the frontend opens the Zipkin port.
	zipkinSpans   http.Handler
	querier       *querier.Querier
	deleter       *deleter.Deleter
	queries       *frontend.Queries
	duties        *duties
	remoteWrite   *remotewrite.Writer // nil without targets
	ruler         *ruler.Ruler
	notifications *notify.Notifier
	incidents     *incidents.Keeper
	// runningRuler is ruler, and runningDuties is duties, for notifications, which can arrive during startup.
	runningRuler  atomic.Pointer[ruler.Ruler]
	runningDuties atomic.Pointer[duties]
	held          *memory.Budget    // see queryMemory
	local         gateway.Upstreams // the upstreams that this process serves itself

	tracing     oteltrace.TracerProvider // for self-tracing
	stopTracing func(context.Context)

	stopping atomic.Bool // shutdown has begun

	guards    *portGuards
	listeners []*listener
	tasks     []func(context.Context) error // run in the background until shutdown
	closes    []func() error                // called in reverse order at shutdown
}

// newProcess sets up what every process needs: logging, metrics and the memory limit.
func newProcess(c *config.Config, out io.Writer) (*process, error) {
	level, err := loglevel.New(c.LogLevel)
	if err != nil {
		return nil, err
	}
	p := &process{c: c, roles: c.Roles(), level: level, memory: config.ProcessMemoryLimit(c), reg: registry.New(buildinfo.Read(version)), bucketIsOwn: make(chan struct{})}
	p.logs = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: hideURLsInLog}))
	p.log = p.component("clew")
	p.guards = newPortGuards(c, p.log, p.reg)
	p.writes = upgrade.New(!c.Ring.Enabled, c.Storage.BlockFormat, p.component("upgrade"), p.reg)
	slog.SetDefault(p.component("library")) // for the logs of net/http and OpenTelemetry
	heap.UseHugePages(int64(p.memory.Bytes))
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(heap.GCPercent)
		if p.hasRole(ring.Ingester) {
			p.background(func(ctx context.Context) error { return heap.Keep(ctx, int64(p.memory.Bytes)) })
		}
	}
	p.memory.Use()
	p.warnOfDoubts()
	p.warnings = warnings.New(c, p.log)
	p.background(func(ctx context.Context) error { p.warnings.WatchSettings(ctx); return nil })
	return p, nil
}

// component returns the logger of a component.
func (p *process) component(name string) *slog.Logger { return p.logs.With("component", name) }

// hasRole reports whether the process has any of the roles in r.
func (p *process) hasRole(r ring.Roles) bool { return p.roles&r != 0 }

// background registers a task that runs from startup until shutdown. If the task fails, the process stops.
func (p *process) background(task func(context.Context) error) { p.tasks = append(p.tasks, task) }

// atEnd registers a function that is called when the process ends, even after a failed start.
func (p *process) atEnd(fn func() error) { p.closes = append(p.closes, fn) }

// close closes the listeners, and then the components in reverse order.
func (p *process) close() error {
	for _, d := range p.listeners {
		d.socket.Close()
	}
	var errs []error
	for _, fn := range slices.Backward(p.closes) {
		errs = append(errs, fn())
	}
	p.closes = nil
	return errors.Join(errs...)
}

// serve runs the components until one fails or ctx ends, and then stops them. It prints its ports and the
// directions to out. If ready is not nil, it is called when the ports are open.
func (p *process) serve(ctx context.Context, out io.Writer, ready func(*process)) error {
	for _, d := range p.listeners {
		fmt.Fprintf(out, "%-30s %s\n", d.name, d.socket.Addr())
	}
	if p.cluster != nil {
		fmt.Fprintf(out, "%-30s %s\n", "Gossip of the ring", p.cluster.ring.Address())
	}
	p.memory.Log(p.c, p.log)
	if p.c.NeedsLogin() {
		p.log.Info("other machines must use the gateway for queries, the UI and status pages", "unauthenticated_access", p.c.UnauthenticatedAccess)
	} else if host := p.c.ListenHost; p.certs == nil && !config.Loopback(host) {
		p.log.Warn("listening on a non-loopback address without authentication: anyone who can reach these ports can read and write", "listen_host", host)
	}
	runCtx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	var wg sync.WaitGroup
	for _, d := range p.listeners {
		wg.Go(func() {
			if err := d.serve(); err != nil {
				cancel(err)
			}
		})
	}
	for _, task := range p.tasks {
		wg.Go(func() {
			if err := task(runCtx); err != nil {
				cancel(err)
			}
		})
	}
	p.log.Info("started", "version", version, "target", p.c.Target, "data_dir", p.c.DataDir)
	fmt.Fprint(out, "\n"+p.c.Directions(p.portNumbers()).String())
	if ready != nil {
		ready(p)
	}
	select {
	case <-ctx.Done():
	case <-runCtx.Done():
	}
	cause := context.Cause(runCtx)
	p.log.Info("stopping")
	p.stop()
	cancel(nil)
	wg.Wait()
	err := p.close()
	p.log.Info("stopped")
	return errors.Join(cause, err)
}

// warnOfDoubts logs the doubtful values, and counts them for an alert.
func (p *process) warnOfDoubts() {
	doubts := p.c.Doubtful()
	for _, doubt := range doubts {
		p.log.Warn("a setting is a likely mistake, and is not used as it is written", "err", doubt)
	}
	promauto.With(p.reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_storage_doubtful_settings",
		Help: "Values in the configuration and in limits.file that are likely mistakes, such as 6m for months, and that were replaced by safe ones.",
	}, func() float64 { return float64(len(doubts) + len(p.limits.Doubts())) })
}
