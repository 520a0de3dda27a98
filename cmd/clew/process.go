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

	oteltrace "go.opentelemetry.io/otel/trace"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/upgrade"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/remotewrite"
	"github.com/clewtrace/clew/ruler"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/certs"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
)

// process is what the parts of one process share, and the parts themselves. Those
// that its target does not have are nil.
type process struct {
	c      *config
	roles  ring.Roles
	out    io.Writer
	logs   *slog.Logger // of all components
	log    *slog.Logger // of this package
	level  *slog.LevelVar
	memory memoryLimit // in force
	reg    *registry

	certs  *certs.Reloader // of the components; nil: they speak without TLS
	limits *limits.Source
	stores *stores.Stores
	store  backend.Store // that of stores, or the bucket where no blocks are kept; nil: none is known
	cache  *block.Cache
	lists  *manifest.Manifests
	blocks *blocklist.List
	// bucketIsOwn is closed when the bucket is known to be no cluster's that others belong to.
	bucketIsOwn chan struct{}
	cluster     *cluster // nil: the process is alone
	writes      *upgrade.Choice
	compactor   *compactor.Compactor
	ingester    *ingester.Ingester
	distributor *distributor.Distributor
	// zipkinSpans takes those of Zipkin's clients, on a port that the frontend opens.
	zipkinSpans http.Handler
	querier     *querier.Querier
	queries     *frontend.Queries
	duties      *duties
	remoteWrite *remotewrite.Writer // nil also without targets
	ruler       *ruler.Ruler
	held        *memory.Budget    // see queryMemory
	local       gateway.Upstreams // what this process answers itself

	tracing     oteltrace.TracerProvider // of Clew's own spans
	stopTracing func(context.Context)

	stopping atomic.Bool // it was told to

	listeners []*listener
	tasks     []func(context.Context) error // run from start to stop
	closes    []func() error                // of parts, called in reverse
}

// newProcess sets up what every process has: logs, metrics, a bound for memory.
func newProcess(c *config, out io.Writer) (*process, error) {
	level, err := newLogLevel(c.LogLevel)
	if err != nil {
		return nil, err
	}
	p := &process{c: c, roles: c.roles(), out: out, level: level, memory: processMemoryLimit(c), reg: newRegistry(), bucketIsOwn: make(chan struct{})}
	p.logs = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))
	p.log = p.component("clew")
	p.writes = upgrade.New(!c.Ring.Enabled, p.component("upgrade"), p.reg)
	slog.SetDefault(p.component("library")) // what net/http and OpenTelemetry have to say
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
		if p.hasRole(ring.Ingester) {
			p.background(p.memory.keepHeap)
		}
	}
	p.memory.use(c, p.log)
	return p, nil
}

// component returns the logger of a part.
func (p *process) component(name string) *slog.Logger { return p.logs.With("component", name) }

// hasRole reports whether the process has one of some roles.
func (p *process) hasRole(r ring.Roles) bool { return p.roles&r != 0 }

// background has a task run from the start to the stop; its error ends the process.
func (p *process) background(task func(context.Context) error) { p.tasks = append(p.tasks, task) }

// atEnd has a part closed when the process ends, however that comes.
func (p *process) atEnd(fn func() error) { p.closes = append(p.closes, fn) }

// close closes the listeners and the parts, the last first.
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

// serve runs the parts until one fails or ctx ends, and stops them. ready, if not
// nil, is called when the ports are open.
func (p *process) serve(ctx context.Context, ready func(*process)) error {
	for _, d := range p.listeners {
		fmt.Fprintf(p.out, "%-30s %s\n", d.name, d.socket.Addr())
	}
	if p.cluster != nil {
		fmt.Fprintf(p.out, "%-30s %s\n", "Gossip of the ring", p.cluster.ring.Address())
	}
	if host := p.c.ListenHost; p.certs == nil && !loopback(host) {
		p.log.Warn("listening beyond loopback without login: anyone who reaches these ports can read and write", "listen_host", host)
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
