package breaker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

// ping is the health check of the whole store. The object is small, and has a body.
var ping = read{key: backend.ClaimKey}

const (
	// maxCheckBytes bounds the range that a health check reads.
	maxCheckBytes = 256 << 10
	// latencyValid is how long a slow answer makes health checks wait longer.
	latencyValid = 10 * time.Minute
)

// latency is how long a health check took.
type latency struct {
	took time.Duration
	at   time.Time
}

// latencyOf returns the measurement for checks like r. The caller holds mu.
func (b *Breaker) latencyOf(r read) *latency {
	if r == ping {
		return &b.storeLatency
	}
	return &b.objectLatency
}

// patience is how long the health check r may take before its circuit opens.
func (b *Breaker) patience(r read) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	d := b.cfg.Timeout - b.slowAfter()
	for _, l := range []*latency{&b.storeLatency, b.latencyOf(r)} {
		if time.Since(l.at) < latencyValid {
			d = max(d, 3*l.took)
		}
	}
	return d
}

// check sends one health check, and reports whether the store has answered.
func (b *Breaker) check(ctx context.Context, r read) bool {
	began := time.Now()
	var err error
	if r.ranged {
		_, err = b.opts.Checker.ReadRange(ctx, r.key, r.off, min(r.length, maxCheckBytes))
	} else {
		_, _, err = b.opts.Checker.Read(ctx, r.key, "")
	}
	if err != nil && ctx.Err() != nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil && b.opts.Temporary(err) {
		b.checkErr = err
		return false
	}
	b.checkErr = nil
	*b.latencyOf(r) = latency{time.Since(began), time.Now()}
	return true
}

// responds reports whether the health check r is answered in time. It repeats a check that fails,
// and sends a second one at half time in case the first one is on a dead connection.
func (b *Breaker) responds(r read) bool {
	ctx, done := context.WithCancel(b.ctx)
	var checks sync.WaitGroup
	defer checks.Wait()
	defer done()
	// Time is counted in steps, so that a pause of this process does not count against the store.
	const steps = 10
	step := b.patience(r) / steps
	var inFlight atomic.Int32
	for n := range steps {
		if inFlight.Load() == 0 || n == steps/2 {
			inFlight.Add(1)
			checks.Go(func() {
				defer inFlight.Add(-1)
				if b.check(ctx, r) {
					done()
				}
			})
		}
		if !wait.Sleep(ctx, step) {
			return true
		}
	}
	return false
}

// suspect starts health checks after a slow or failed request, unless they are running.
func (b *Breaker) suspect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.examining || b.circuits[wholeStore] != nil || b.ctx.Err() != nil {
		return
	}
	b.examining = true
	b.tasks.Go(func() {
		for again := true; again; again = b.stillSlow() {
			if b.examineStore() {
				b.examineObjects()
				wait.Sleep(b.ctx, b.slowAfter())
			}
		}
	})
}

// stillSlow reports whether a slow request is in flight. If none is, the health checks end.
func (b *Breaker) stillSlow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.circuits[wholeStore] == nil && b.ctx.Err() == nil {
		for c := range b.calls {
			if time.Since(c.began) >= b.slowAfter() {
				return true
			}
		}
	}
	b.examining = false
	return false
}

// examineStore opens the circuit of the store if that does not answer, and reports whether it does.
func (b *Breaker) examineStore() (healthy bool) {
	began := time.Now()
	b.mu.Lock()
	healthy = began.Sub(b.lastRead) < b.slowAfter()
	b.mu.Unlock()
	if healthy || b.responds(ping) {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// A read that ended just after the check began may have been answered before the outage.
	if b.lastRead.Sub(began) > b.slowAfter() {
		return true
	}
	b.trip(wholeStore, ping)
	return false
}

// examineObjects repeats some reads that get no bytes, and opens the circuits of the objects for
// which the repetition gets no answer either.
func (b *Breaker) examineObjects() {
	began := time.Now()
	silent := map[string]*call{}
	b.mu.Lock()
	for c := range b.calls {
		if c.key != "" && c.read != ping && len(silent) < manyObjects && c.silentFor() >= b.cfg.Timeout/2 {
			silent[c.key] = c
		}
	}
	b.mu.Unlock()
	var checks sync.WaitGroup
	for _, c := range silent {
		checks.Go(func() {
			if b.responds(c.read) {
				return
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			if _, waiting := b.calls[c]; !waiting || c.silentFor() < time.Since(began) {
				return // it is only slow
			}
			b.trip(object(c.key), c.read)
			if c.ranged && b.lastRange.Before(began) && len(b.circuits) >= manyObjects {
				b.trip(allBlocks, c.read)
			}
		})
	}
	checks.Wait()
}
