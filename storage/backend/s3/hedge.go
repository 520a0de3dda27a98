package s3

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

// hedged calls get, which reads about length bytes. If the call is slow, hedged starts a second one. It
// returns the first success and cancels the other call.
func (s *Store) hedged(ctx context.Context, length int64, get func(context.Context) (content, error)) (content, error) {
	s.hedges.read()
	if s.cfg.HedgeAfter == 0 {
		return get(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		content
		err error
	}
	results := make(chan result, 2) // so that the slower one can end
	run := func() {
		c, err := get(ctx)
		results <- result{c, err}
	}
	go run()
	running := 1
	slow := time.NewTimer(s.cfg.HedgeAfter + time.Duration(length)*time.Second/slowRate)
	defer slow.Stop()
	for {
		select {
		case r := <-results:
			running--
			if r.err == nil || running == 0 {
				return r.content, r.err
			}
		case <-slow.C:
			if s.hedges.hedge() {
				s.m.hedges.Inc()
				go run()
				running++
			}
		}
	}
}
