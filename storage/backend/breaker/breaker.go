// Package breaker is a circuit breaker for a remote store. While the store hangs, requests fail at
// once with backend.ErrUnavailable, so queries answer from ingesters and caches without waiting.
//
// The breaker does not count failed requests: a request that hangs takes minutes to fail, and a
// heavy query can make many requests slow on a healthy store. A slow or failed request only makes
// the breaker send health checks, over connections of their own:
//
//	a request is slow ─► read clew.json ── no answer ─► the circuit of the store opens
//	                          │ answer
//	                          ▼
//	     repeat a read that gets no bytes ── no answer ─► the circuit of that object opens
//	                                                      └─ several objects ─► that of all blocks
//
// An open circuit repeats its health check in the background, and closes at the first answer. If
// that answer was slow, later checks wait longer, so a slow store that works stays in use.
package breaker

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/backend"
)

// Config says when the circuit breaker of a bucket opens and closes.
type Config struct {
	// Timeout is how long the bucket may give no answer, not even to a health check, before the
	// circuit breaker opens. Queries then answer at once without the bucket, and are marked
	// incomplete. 0 turns the breaker off.
	Timeout time.Duration `yaml:"timeout" min:"0s" max:"10m"`
	// CheckInterval is the pause between health checks while the circuit breaker is open.
	CheckInterval time.Duration `yaml:"check_interval" min:"10ms" max:"1m"`
}

// DefaultConfig opens after 3 s, and notices a recovery within 4 s.
func DefaultConfig() Config { return Config{Timeout: 3 * time.Second, CheckInterval: time.Second} }

// Options are what a Breaker needs beside its Config.
type Options struct {
	// Checker is a second client of the same store, for health checks. It must not share a
	// connection pool with the first one, and should not retry.
	Checker backend.Store
	// Temporary reports whether an error means that the store gave no usable answer. Any other
	// error, such as "not found", is an answer.
	Temporary func(error) bool
	// Recovered is called before the circuit of the store closes; it may be nil.
	Recovered  func()
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Breaker is a backend.Store with a circuit breaker. Close stops its goroutines, and closes both
// clients.
type Breaker struct {
	backend.Store
	cfg  Config
	opts Options

	ctx   context.Context // of health checks
	stop  context.CancelFunc
	tasks sync.WaitGroup

	openCircuits *prometheus.GaugeVec
	trips        *prometheus.CounterVec
	rejected     prometheus.Counter

	mu        sync.Mutex
	calls     map[*call]struct{} // in flight
	circuits  map[scope]*circuit // the open ones
	examining bool
	lastRead  time.Time // when a whole object or a range last arrived
	lastRange time.Time // when a range last arrived
	checkErr  error     // of the last health check that has ended by itself; nil if it was answered
	// How long the latest health checks took that were answered.
	storeLatency, objectLatency latency
}

// New returns s with a circuit breaker.
func New(s backend.Store, cfg Config, o Options) *Breaker {
	f := promauto.With(o.Registerer)
	b := &Breaker{Store: s, cfg: cfg, opts: o, calls: map[*call]struct{}{}, circuits: map[scope]*circuit{},
		openCircuits: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_storage_breaker_open",
			Help: "Open circuit breakers, by scope: store (the bucket does not answer), blocks (reads of all blocks stall) or object (reads of one object stall)."}, []string{"scope"}),
		trips: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_storage_breaker_trips_total",
			Help: "Times that a circuit breaker of the bucket opened, by scope."}, []string{"scope"}),
		rejected: f.NewCounter(prometheus.CounterOpts{Name: "clew_storage_breaker_rejected_total",
			Help: "Requests to the bucket that were not sent, or were cancelled, because a circuit breaker was open."}),
	}
	for _, kind := range []string{wholeStore.kind, allBlocks.kind, objectKind} {
		b.openCircuits.WithLabelValues(kind)
		b.trips.WithLabelValues(kind)
	}
	b.ctx, b.stop = context.WithCancel(context.Background())
	return b
}

// Close implements backend.Store.
func (b *Breaker) Close() error {
	b.mu.Lock() // no task starts afterwards
	b.stop()
	b.mu.Unlock()
	b.tasks.Wait()
	_ = b.opts.Checker.Close() // it only reads
	return b.Store.Close()
}

// unavailable is the error of requests in the scope of an open circuit.
func (b *Breaker) unavailable(s scope) error {
	what := b.String() + " does not answer"
	switch s.kind {
	case allBlocks.kind:
		what = "reads of blocks in " + b.String() + " stall"
	case objectKind:
		what = "reads of " + s.key + " in " + b.String() + " stall"
	}
	return fmt.Errorf("%s: %w, and closes by itself when a health check succeeds", what, backend.ErrUnavailable)
}
