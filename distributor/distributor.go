// Package distributor receives spans and sends them to the ingesters that own their traces. It
// acknowledges a request only when the spans are durable. A request passes through these steps:
//
//	otlp_grpc.go, otlp_http.go, …   authorize, reserve memory, read, translate to OTLP
//	expansion.go                    remove the spans that would take too much memory
//	logs.go                         convert log records to the spans that store them
//	push.go                         apply limits, and call the next two
//	otlpwire                        check IDs, and split into one part per list of owners
//	replicate                       send each part to its owners, until a quorum has it on disk
//
// cmd/clew opens the ports, using RegisterOTLP, RegisterJaeger, NewHTTPHandler, NewJaegerHandler,
// NewZipkinHandler, NewJaegerCompactUDP and NewJaegerBinaryUDP.
//
// # Invariants
//
//   - A push is acknowledged only when its spans are durable and searchable. Replication has the rules.
//   - Memory is reserved before a body is read, from distributor.max_in_flight_bytes. A request waits up to
//     distributor.push_timeout for that memory. Reading and decompression stop at distributor.max_request_bytes.
//   - A slow client cannot block other clients, because it loses its reservation until its body has arrived.
//   - Attributes pass through unchanged, unless the tenant has attribute rules. distributor/otlpwire parses a span only
//     as far as its IDs, and storage/spanlimit measures only a sample of the spans of a large request.
//   - All formats share one path. distributor/formats first converts Jaeger and Zipkin spans to OTLP.
//
// The conversion costs several times as much CPU as the whole write path for OTLP. Heavy traffic should therefore
// arrive as OTLP, if necessary through a Collector.
//
// # When something fails
//
// A span with an invalid ID is rejected, and the rest of its request is kept. If a client disconnects, its push runs to
// completion, and the spans may be stored. A panic fails only its own request.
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

	"github.com/clewtrace/clew/distributor/forward"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/distributor/usagetracker"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Options holds the dependencies and settings of a Distributor that are not in its Config.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
	// Multitenancy makes the receivers require X-Scope-OrgID.
	Multitenancy bool
	// Forward receives copies of accepted requests. It may be nil.
	Forward *forward.Forwarder
	// Limits holds the per-tenant limits. nil means no limits.
	Limits *limits.Source
	// Distributors returns the number of distributors that share the global limits. nil means one.
	Distributors func() int
	// Trace starts a span for a push, if that push is to be traced. nil disables tracing.
	Trace func(context.Context) (context.Context, oteltrace.Span)
}

// Distributor is safe for concurrent use.
type Distributor struct {
	cfg        Config
	opts       Options
	ingesters  *replicate.Replicator
	m          *metrics
	tracker    *usagetracker.Tracker
	inFlight   *semaphore.Weighted // bytes of Config.MaxInFlightBytes
	waiting    *semaphore.Weighted // bytes of requests that have been read, and wait for inFlight
	records    recordShare
	recentSize atomic.Int64 // estimated size of the next request with spans
	scratch    sync.Pool    // *scratch
	buffers    bufferPool
	logLimit   loglimit.Limiter

	pushes pushRecord
	outage atomic.Pointer[Outage] // nil while spans can be written

	slowBodyGrace, readTimeout, maxConnectionIdle time.Duration // see the constants

	mu      sync.Mutex // guards tenants
	tenants map[tenant.ID]*tenantState
}

// tenantState holds a Distributor's state for one tenant.
type tenantState struct {
	id           tenant.ID
	spans, bytes prometheus.Counter // nil for a companion
	rate         bucket

	mu        sync.Mutex // guards what follows
	attribute string     // the attribute whose values key usage
	usage     map[string]usage
	purged    []string // see PurgeUsage
}

// New returns a Distributor that sends spans to the given ingesters.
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
		cfg: cfg, opts: opts, m: m, tracker: usagetracker.New(cfg.UsageMetrics),
		ingesters: replicate.New(cfg.Replication, to, replicate.Options{Logger: opts.Logger, Registerer: opts.Registerer}),
		inFlight:  semaphore.NewWeighted(int64(cfg.MaxInFlightBytes)), waiting: semaphore.NewWeighted(int64(cfg.MaxInFlightBytes)),
		slowBodyGrace: slowBodyGrace, readTimeout: readTimeout, maxConnectionIdle: maxConnectionIdle,
		scratch: sync.Pool{New: func() any { return new(scratch) }},
		buffers: bufferPool{rpc.NewBuffers(s2.MaxEncodedLen(int(cfg.MaxRequestBytes)))}, // compressed data can be larger than the request
		tenants: map[tenant.ID]*tenantState{},
	}, nil
}

// Close waits until all in-flight spans have reached their owners or timed out. Call it only after all
// requests have ended.
func (d *Distributor) Close() { d.ingesters.Wait() }

func (d *Distributor) tenant(id tenant.ID) *tenantState {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.tenants[id]
	if t == nil {
		t = &tenantState{id: id}
		if !id.IsLogs() {
			t.spans, t.bytes = d.m.spans.WithLabelValues(string(id)), d.m.bytes.WithLabelValues(string(id))
		}
		d.tenants[id] = t
	}
	return t
}

// countThrottled counts and logs a push that the client should retry.
func (d *Distributor) countThrottled(id tenant.ID, r *portion.Refusal) {
	if id.IsLogs() {
		d.m.recordsThrottled.WithLabelValues(string(id.Owner()), r.Reason).Inc()
		d.logLimited(string(id)+r.Reason, "push of log records refused", "tenant", id.Owner(), "reason", r.Reason, "detail", r.Detail)
		return
	}
	d.m.throttled.WithLabelValues(string(id), r.Reason).Inc()
	d.logLimited(string(id)+r.Reason, "push refused", "tenant", id, "reason", r.Reason, "detail", r.Detail)
}

// logLimited logs at most once a minute per key.
func (d *Distributor) logLimited(key, msg string, args ...any) {
	if d.logLimit.Allow(key) {
		d.opts.Logger.Warn(msg, args...)
	}
}
