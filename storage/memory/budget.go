// Package memory bounds what the queries of a process hold, all of them together.
//
// A query enters a Budget before it reads anything: it waits until its share is free, in turn with those
// of other tenants. What it holds later is charged to its Account, which the context carries. Past its
// share a query takes of what is left to all, and never waits for that: queries that hold memory and wait
// for more would wait for each other. It does less at once instead, or goes without a source, which its
// answer names.
//
// A request has an Account of its own, which outlives its queries: answers count until they are sent. Work that
// cannot do with less, such as reading a whole trace, lets go what it has and tries again, see Turns.
package memory

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/fairqueue"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxQueries is how many queries run at the same time. Their shares are half of the budget, the other half
	// is for whoever needs more.
	maxQueries = 64
	// minShare is what reading a batch of columns takes. In a small budget fewer queries run at the same time.
	minShare = 16 << 20
	// lightShare is what a request may hold without being counted, about what its connection takes. So ordinary
	// answers go out whatever others hold.
	lightShare = 256 << 10
)

// Budget is what the queries of a process may hold together. It is safe for concurrent use. A nil *Budget
// has no bound.
type Budget struct {
	max, share, rest int64
	key              string       // that changes max
	running          atomic.Int64 // queries with a share
	taken            atomic.Int64 // of the rest
	light            atomic.Int64 // of that, by accounts that have not waited for a share
	queue            *fairqueue.Queue
	parts            parts
	unused           func() int64
	heapPercent      func() int64
	waits            prometheus.Histogram
	refusals         prometheus.Counter
}

// New returns a budget of so many bytes, none if that is 0. key is named where they do not suffice.
// unused, if not nil, returns how much of the other budgets of the process is not used at the moment. Queries may
// take half of that too: they end before much of it can be needed.
func New(bytes setting.Bytes, key string, unused func() int64, reg prometheus.Registerer) *Budget {
	return newBudget(bytes, key, unused, reg, maxQueries)
}

// NewForRequests is New for a process without a querier: its requests have the room that shares would take.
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
	b.rest = b.max - shares*b.share
	b.queue = fairqueue.New(func() int { return int(shares) }, func(tenant.ID) int { return 0 })
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_querier_memory_max_bytes",
		Help: "Bytes that all queries may hold together.",
	}, func() float64 { return float64(b.max) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_querier_memory_held_bytes",
		Help: "Bytes that queries hold, or that are reserved for them.",
	}, func() float64 { return float64(b.running.Load()*b.share + b.taken.Load()) })
	b.waits = f.NewHistogram(prometheus.HistogramOpts{
		Name:    "clew_querier_memory_wait_seconds",
		Help:    "How long queries waited for their share of the memory before they began.",
		Buckets: []float64{.001, .01, .1, 1, 10},
	})
	b.refusals = f.NewCounter(prometheus.CounterOpts{
		Name: "clew_querier_memory_refusals_total",
		Help: "How often a query could not have the memory that it needed; its answer said so, or was an error.",
	})
	return b
}

// Enter waits until a query of a tenant may begin, for half of the time that it has at most, and returns the
// context that has its Account. leave gives everything back that the query still holds.
func (b *Budget) Enter(ctx context.Context, id tenant.ID) (_ context.Context, leave func(), err error) {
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

// begin counts a query as running, once the heap has room or no other one runs.
func (b *Budget) begin(ctx context.Context) error {
	for !b.running.CompareAndSwap(0, 1) {
		if !b.tight() {
			b.running.Add(1)
			break
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lookAgain):
		}
	}
	return nil
}

// tight reports whether the process holds more than it should for long, whatever the accounts say.
func (b *Budget) tight() bool { return b.heapPercent() > HeldPercent }

// overfull reports whether it is about to hold too much. What the heap had says nothing about a query that
// is alone: others may have ended since.
func (b *Budget) overfull() bool { return b.running.Load() > 1 && b.heapPercent() > fullPercent }

// WithHalfTheTime is the context of a step of a query. It ends when half of the time is over
// that the query still has: whatever hangs, there is time left to answer from what
// could be read, and to name what could not.
func WithHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// Account returns the context of a query that begins at once, as it mostly takes little: it has no share.
func (b *Budget) Account(ctx context.Context) (_ context.Context, leave func()) {
	return b.atOnce(ctx, 0)
}

// Request is Account for what a client waits for, from its arrival until it is answered. A little is always there
// for it.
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

// full returns the error for so many bytes that could not be had, and counts it unless Turns tries again.
func (b *Budget) full(n int64, tentative bool) error {
	if !tentative {
		b.refusals.Inc()
	}
	return &FullError{key: b.key, max: setting.Bytes(b.max), wanted: b.taken.Load() + n, tentative: tentative}
}

// capacity is what may be taken beside the shares, at the moment.
func (b *Budget) capacity() int64 { return b.rest + max(0, b.unused()/2) }

// take takes bytes of the rest, if there are so many.
func (b *Budget) take(n int64) bool {
	for {
		taken := b.taken.Load()
		if n > b.rest-taken && n > b.capacity()-taken {
			return n <= 0
		}
		if b.taken.CompareAndSwap(taken, taken+n) {
			return true
		}
	}
}
