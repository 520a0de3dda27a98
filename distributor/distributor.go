// Package distributor receives spans and gives them to the ingesters that own their traces. It
// answers a client only when the spans are durable.
//
//	otlp_grpc.go, otlp_http.go, … ─► push.go ─► otlpwire: IDs are checked, and one part made for
//	 authorize, reserve memory,                 each list of owners
//	 read, translate to OTLP                └─► replicate: each part to all of its owners, until a
//	                                            quorum has it on disk
//
// cmd/clew opens its ports: RegisterOTLP, RegisterJaeger, NewHTTPHandler, NewJaegerHandler,
// NewZipkinHandler, NewJaegerCompactUDP and NewJaegerBinaryUDP.
package distributor

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/client_golang/prometheus"
	oteltrace "go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/distributor/forward"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/rpc"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options are what a Distributor is built from beside its Config.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
	// Multitenancy makes the receivers ask for X-Scope-OrgID.
	Multitenancy bool
	// Forward gets copies of what was accepted; it may be nil.
	Forward *forward.Forwarder
	// Limits are those of the tenants; nil: there are none.
	Limits *limits.Source
	// Distributors returns how many there are, for limits that hold for all of them
	// together; nil: this one.
	Distributors func() int
	// Trace begins a span for a push that is to have one. Nil: none has.
	Trace func(context.Context) (context.Context, oteltrace.Span)
}

// Distributor is safe for concurrent use.
type Distributor struct {
	cfg        Config
	opts       Options
	ingesters  *replicate.Replicator
	m          *metrics
	inFlight   *semaphore.Weighted // bytes of Config.MaxInFlightBytes
	waiting    *semaphore.Weighted // bytes of requests that have been read, and wait for inFlight
	recentSize atomic.Int64        // size that the next request may have
	scratch    sync.Pool           // *scratch
	buffers    bufferPool
	logLimit   loglimit.Limiter

	pushes pushRecord
	outage atomic.Pointer[Outage] // nil while spans can be written

	slowBodyGrace, readTimeout, maxConnectionIdle time.Duration // see the constants

	mu      sync.Mutex // guards tenants
	tenants map[tenant.ID]*tenantState
}

// tenantState is what a Distributor keeps of a tenant.
type tenantState struct {
	id           tenant.ID
	spans, bytes prometheus.Counter
	rate         bucket

	mu        sync.Mutex // guards what follows
	attribute string     // by whose values usage is counted
	usage     map[string]usage
}

// New returns a Distributor that gives spans to some ingesters.
func New(cfg Config, to replicate.Ingesters, opts Options) (*Distributor, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("distributor.%w", err)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Trace == nil {
		opts.Trace = func(ctx context.Context) (context.Context, oteltrace.Span) { return ctx, noop.Span{} }
	}
	m := newMetrics(opts.Registerer)
	m.budget.Set(float64(cfg.MaxInFlightBytes))
	return &Distributor{
		cfg: cfg, opts: opts, m: m,
		ingesters: replicate.New(cfg.Replication, to, replicate.Options{Logger: opts.Logger, Registerer: opts.Registerer}),
		inFlight:  semaphore.NewWeighted(int64(cfg.MaxInFlightBytes)), waiting: semaphore.NewWeighted(int64(cfg.MaxInFlightBytes)),
		slowBodyGrace: slowBodyGrace, readTimeout: readTimeout, maxConnectionIdle: maxConnectionIdle,
		scratch: sync.Pool{New: func() any { return new(scratch) }},
		buffers: bufferPool{rpc.NewBuffers(s2.MaxEncodedLen(int(cfg.MaxRequestBytes)))}, // more than the request itself
		tenants: map[tenant.ID]*tenantState{},
	}, nil
}

// Close waits until all owners have the spans that are under way, or have had their time.
// There must be no request any more.
func (d *Distributor) Close() { d.ingesters.Wait() }

func (d *Distributor) tenant(id tenant.ID) *tenantState {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.tenants[id]
	if t == nil {
		t = &tenantState{id: id, spans: d.m.spans.WithLabelValues(string(id)), bytes: d.m.bytes.WithLabelValues(string(id))}
		d.tenants[id] = t
	}
	return t
}

// countThrottled counts and logs a push that the client is to try again.
func (d *Distributor) countThrottled(id tenant.ID, r *portion.Refusal) {
	d.m.throttled.WithLabelValues(string(id), r.Reason).Inc()
	d.logLimited(string(id)+r.Reason, "push refused", "tenant", id, "reason", r.Reason, "detail", r.Detail)
}

// logLimited logs at most once a minute per key.
func (d *Distributor) logLimited(key, msg string, args ...any) {
	if d.logLimit.Allow(key) {
		d.opts.Logger.Warn(msg, args...)
	}
}
