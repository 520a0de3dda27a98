package bucket

import (
	"context"
	"sync"
	"time"
)

const (
	// At most one in hedgeShare reads is hedged, in bursts of at most hedgeBurst.
	hedgeShare = 10
	hedgeBurst = 10
	// slowRate is the throughput, in bytes per second, below which a large read counts as slow.
	slowRate = 10 << 20
)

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

// Hedged calls get, which reads about length bytes. If the call is slow, Hedged starts a second one. It
// returns the first success and cancels the other call.
func Hedged[T any](ctx context.Context, c *Client, length int64, get func(context.Context) (T, error)) (T, error) {
	c.hedges.read()
	if c.cfg.HedgeAfter == 0 {
		return get(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 2) // so that the slower one can end
	run := func() {
		value, err := get(ctx)
		results <- result{value, err}
	}
	go run()
	running := 1
	slow := time.NewTimer(c.cfg.HedgeAfter + time.Duration(length)*time.Second/slowRate)
	defer slow.Stop()
	for {
		select {
		case r := <-results:
			running--
			if r.err == nil || running == 0 {
				return r.value, r.err
			}
		case <-slow.C:
			if c.hedges.hedge() {
				c.Metrics.hedges.Inc()
				go run()
				running++
			}
		}
	}
}
