// Package memory limits the total memory that the queries of a process hold.
//
// A query enters a Budget before it reads anything. It waits until a guaranteed share is free, and tenants
// are served in turn. The query then charges its memory to an Account, which the context carries. Beyond
// its share, a query draws on a common pool. It never waits for the pool, because queries that hold memory
// while waiting for more could deadlock. Instead it reduces its concurrency, or skips a source and reports
// that in its answer.
//
// A request has its own Account, which outlives the request's queries, so answers stay charged until they
// are sent. Work that cannot run with less memory, such as reading a whole trace, releases what it holds
// and retries: see Turns.
package memory

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/fairqueue"
	"github.com/clewtrace/clew/internal/setting"
)

const (
	// maxQueries is the maximum number of concurrent queries. Their shares make up half of the budget, and
	// the other half is the common pool.
	maxQueries = 64
	// minShare is the memory needed to read one batch of columns. A small budget therefore allows fewer
	// concurrent queries.
	minShare = 16 << 20
	// lightShare is how much a request may hold without drawing on the budget, about as much as its
	// connection uses. Ordinary answers can therefore be sent even when the budget is exhausted.
	lightShare = 256 << 10
)

// Budget is the memory budget that the queries of a process share. It is safe for concurrent use. A nil
// *Budget has no limit.
type Budget struct {
	max, share, pool int64
	key              string       // the configuration key that sets max
	running          atomic.Int64 // queries with a share
	taken            atomic.Int64 // bytes taken from the common pool
	light            atomic.Int64 // the part of taken that accounts without a full share hold
	queue            *fairqueue.Queue
	parts            parts
	unused           func() int64
	heapPercent      func() int64
	waits            prometheus.Histogram
	refusals         prometheus.Counter
}

// New returns a budget of the given size, or nil if the size is 0. key is the configuration key that
// errors name. unused, if not nil, returns how much of the process's other memory budgets is currently
// unused. Queries may borrow half of that, because they end before much of it can be needed.
func New(bytes setting.Bytes, key string, unused func() int64, reg prometheus.Registerer) *Budget {
	return newBudget(bytes, key, unused, reg, maxQueries)
}

// NewForRequests is like New, but for a process without a querier. The memory that would be reserved for
// shares is available to requests instead.
func NewForRequests(bytes setting.Bytes, key string, unused func() int64, reg prometheus.Registerer) *Budget {
	return newBudget(bytes, key, unused, reg, 1)
}

func newBudget(bytes setting.Bytes, key string, unused func() int64, reg prometheus.Registerer, queries int64) *Budget {
	if bytes == 0 {
		return nil
	}
	if unused == nil {
		unused = func() int64 { return 0 }
	}
	b := &Budget{max: int64(bytes), key: key, unused: unused, heapPercent: heapPercent}
	b.share = min(max(b.max/2/maxQueries, minShare), b.max)
	shares := min(max(1, b.max/2/b.share), queries)
	b.pool = b.max - shares*b.share
	b.queue = fairqueue.New(func() int { return int(shares) }, func(string) int { return 0 })
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_querier_memory_max_bytes",
		Help: "Memory budget that all queries share, in bytes.",
	}, func() float64 { return float64(b.max) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_querier_memory_held_bytes",
		Help: "Bytes of the memory budget that queries are using or have reserved.",
	}, func() float64 { return float64(b.running.Load()*b.share + b.taken.Load()) })
	b.waits = f.NewHistogram(prometheus.HistogramOpts{
		Name:    "clew_querier_memory_wait_seconds",
		Help:    "Time that queries waited for their share of the memory budget before they started.",
		Buckets: []float64{.001, .01, .1, 1, 10},
	})
	b.refusals = f.NewCounter(prometheus.CounterOpts{
		Name: "clew_querier_memory_refusals_total",
		Help: "Times that the memory budget refused a query memory that it needed. The query returned an incomplete result or an error.",
	})
	return b
}

// Enter waits until a tenant's query may start, for at most half of the time left in ctx. It returns a
// context with the query's Account. leave releases everything that the query still holds.
func (b *Budget) Enter(ctx context.Context, id string) (_ context.Context, leave func(), err error) {
	if b == nil {
		return ctx, func() {}, nil
	}
	began := time.Now()
	wait, cancel := WithHalfTheTime(ctx)
	defer cancel()
	next, err := b.queue.Enter(wait, id)
	if err == nil {
		if err = b.begin(wait); err != nil {
			next()
		}
	}
	b.waits.Observe(time.Since(began).Seconds())
	switch {
	case ctx.Err() != nil && err != nil:
		return ctx, nil, fmt.Errorf("wait for memory: %w", context.Cause(ctx))
	case err != nil:
		return ctx, nil, b.full(0, false)
	}
	a := &Account{budget: b, share: b.share}
	return With(ctx, a), func() {
		a.close()
		b.running.Add(-1)
		next()
	}, nil
}

// begin counts a query as running. While the heap is tight, it first waits until no other query is
// running.
func (b *Budget) begin(ctx context.Context) error {
	for !b.running.CompareAndSwap(0, 1) {
		if !b.tight() {
			b.running.Add(1)
			break
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
	return nil
}

// tight reports whether the live heap is above its sustainable size, regardless of what the accounts say.
func (b *Budget) tight() bool { return b.heapPercent() > HeldPercent }

// overfull reports whether the live heap is close to the limit. It is always false for a query that runs
// alone, because the last heap measurement may include queries that have ended since.
func (b *Budget) overfull() bool { return b.running.Load() > 1 && b.heapPercent() > fullPercent }

// WithHalfTheTime returns a context for one step of a query. It expires after half of the query's
// remaining time. If the step hangs, the query still has time to answer from what it could read and to
// report what it could not.
func WithHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// Account returns a context with an account for a query that usually needs little memory. The query starts
// immediately and has no share.
func (b *Budget) Account(ctx context.Context) (_ context.Context, leave func()) {
	return b.atOnce(ctx, 0)
}

// Request is like Account, but for a client's request, from its arrival until its response is sent. A
// request is always guaranteed lightShare bytes.
func (b *Budget) Request(ctx context.Context) (_ context.Context, leave func()) {
	return b.atOnce(ctx, lightShare)
}

func (b *Budget) atOnce(ctx context.Context, share int64) (_ context.Context, leave func()) {
	if b == nil {
		return ctx, func() {}
	}
	outer := Of(ctx)
	a := &Account{budget: b, share: share, light: true, tentative: outer != nil && outer.tentative}
	return With(ctx, a), a.close
}

// full returns the error for a failed charge of n bytes. It counts the refusal unless Turns will retry.
func (b *Budget) full(n int64, tentative bool) error {
	if !tentative {
		b.refusals.Inc()
	}
	return &FullError{key: b.key, max: setting.Bytes(b.max), wanted: b.taken.Load() + n, tentative: tentative}
}

// capacity returns the current size of the common pool.
func (b *Budget) capacity() int64 { return b.pool + max(0, b.unused()/2) }

// take takes n bytes from the common pool, if they are available.
func (b *Budget) take(n int64) bool {
	for {
		taken := b.taken.Load()
		if n > b.pool-taken && n > b.capacity()-taken {
			return n <= 0
		}
		if b.taken.CompareAndSwap(taken, taken+n) {
			return true
		}
	}
}
