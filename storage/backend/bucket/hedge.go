package bucket

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// At most one in hedgeShare reads is hedged, in bursts of at most hedgeBurst.
	hedgeShare = 10
	hedgeBurst = 10
	// slowRate is the throughput, in bytes per second, below which a large read counts as slow.
	slowRate = 10 << 20
	// A response is late after lateFactor times the median of at least minLatencies reads. Below minHedgeAfter, the
	// delay is as likely to be in this process as in the server.
	lateFactor, minLatencies = 3, 8
	minHedgeAfter            = 50 * time.Millisecond
)

// DefaultHedgeAfter is the value of Config.HedgeAfter with which the observed latency counts too.
const DefaultHedgeAfter = 500 * time.Millisecond

// budget limits hedged requests, so that they do not double the load on a slow server.
type budget struct {
	mu    sync.Mutex
	reads int // credit: each read adds 1, and each hedge costs hedgeShare
}

func (b *budget) read() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads = min(b.reads+1, hedgeShare*hedgeBurst)
}

func (b *budget) hedge() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reads < hedgeShare {
		return false
	}
	b.reads -= hedgeShare
	return true
}

// latencies has the times to first byte of the latest reads.
type latencies struct {
	mu     sync.Mutex
	latest [64]time.Duration
	reads  int
}

func (l *latencies) add(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latest[l.reads%len(l.latest)] = d
	l.reads++
}

// late returns the time after which a response that has not begun is late. ok is false if too few reads are known.
func (l *latencies) late() (after time.Duration, ok bool) {
	l.mu.Lock()
	latest, n := l.latest, min(l.reads, len(l.latest))
	l.mu.Unlock()
	if n < minLatencies {
		return 0, false
	}
	slices.Sort(latest[:n])
	return max(minHedgeAfter, lateFactor*latest[n/2]), true
}

// hedged calls get, which reads about length bytes, and calls responded once the server has begun its response. If the
// call is slow, hedged starts a second one. It returns the first success and cancels the other call.
func hedged[T any](ctx context.Context, c *Client, length int64, get func(ctx context.Context, responded func()) (T, error)) (T, error) {
	c.hedges.read()
	if c.cfg.HedgeAfter == 0 {
		return get(ctx, func() {})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 2) // so that the slower one can end
	var responding atomic.Bool
	run := func() {
		began := time.Now()
		value, err := get(ctx, func() {
			if responding.Store(true); ctx.Err() == nil {
				c.latencies.add(time.Since(began))
			}
		})
		results <- result{value, err}
	}
	slow := time.After(c.cfg.HedgeAfter + time.Duration(length)*time.Second/slowRate)
	var late <-chan time.Time
	if after, ok := c.latencies.late(); ok && c.cfg.HedgeAfter == DefaultHedgeAfter {
		late = time.After(after)
	}
	go run()
	for running := 1; ; {
		select {
		case r := <-results:
			if running--; r.err == nil || running == 0 {
				return r.value, r.err
			}
			continue
		case <-late:
			if responding.Load() {
				continue
			}
		case <-slow:
		}
		if c.hedges.hedge() {
			c.Metrics.hedges.Inc()
			go run()
			running, slow, late = running+1, nil, nil
		}
	}
}
