package breaker

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// scope is the set of requests that a circuit covers.
type scope struct{ kind, key string }

const objectKind = "object"

var wholeStore, allBlocks = scope{kind: "store"}, scope{kind: "blocks"}

func object(key string) scope { return scope{objectKind, key} }

func (s scope) covers(r read) bool {
	return s == wholeStore || s == allBlocks && r.ranged || s == object(r.key)
}

const (
	// manyObjects is the number of stalled objects from which on all blocks count as stalled.
	manyObjects = 3
	// maxCircuits bounds the open circuits, and so the connections of health checks.
	maxCircuits = 16
	// forgetAfter is when the circuit of an object that nobody reads any more is dropped.
	forgetAfter = time.Minute
)

// circuit is an open circuit. Its fields are guarded by Breaker.mu.
type circuit struct {
	err       error
	opened    time.Time
	lastAsked time.Time
	check     read // the health check that closes it
}

// trip opens a circuit, and cancels the calls that it covers. The caller holds mu.
func (b *Breaker) trip(s scope, check read) {
	if b.circuits[s] != nil || b.ctx.Err() != nil || s.kind == objectKind && len(b.circuits) >= maxCircuits {
		return
	}
	c := &circuit{err: b.unavailable(s), opened: time.Now(), lastAsked: time.Now(), check: check}
	b.circuits[s] = c
	for call := range b.calls {
		if s.covers(call.read) {
			call.cancel(c.err)
		}
	}
	b.openCircuits.WithLabelValues(s.kind).Inc()
	b.trips.WithLabelValues(s.kind).Inc()
	log := b.opts.Logger
	if b.checkErr != nil {
		log = log.With("cause", b.checkErr)
	}
	log.Warn("circuit breaker opened: queries do not wait for the store, and their answers are incomplete", "scope", s.kind, "err", c.err)
	b.tasks.Go(func() { b.closeOnRecovery(s, c) })
}

// closeOnRecovery repeats the health check of a circuit until it is answered, and closes the circuit.
func (b *Breaker) closeOnRecovery(s scope, c *circuit) {
	check, took, answered := b.awaitAnswer(s, c)
	if answered && s == wholeStore && b.opts.Recovered != nil {
		b.opts.Recovered()
	}
	b.mu.Lock()
	delete(b.circuits, s)
	b.mu.Unlock()
	b.openCircuits.WithLabelValues(s.kind).Dec()
	if !answered {
		return
	}
	b.opts.Logger.Info("circuit breaker closed: the store answers again", "scope", s.kind, "key", s.key, "open_for", time.Since(c.opened).Round(time.Millisecond))
	if took > b.slowAfter() {
		// Either the store is slow, or it held this request during the outage. A new one tells.
		b.check(b.ctx, check)
	}
}

// awaitAnswer returns the first health check of a circuit that is answered. It gives up when the
// breaker is closed, or when nobody needs the circuit any more.
func (b *Breaker) awaitAnswer(s scope, c *circuit) (check read, took time.Duration, answered bool) {
	ctx, done := context.WithCancel(b.ctx)
	defer done()
	var first sync.Once
	var lanes sync.WaitGroup
	// A check that was sent during the outage may hang for good, so the short ones notice a
	// recovery. The long ones are for a store that answers slowly; the client's timeouts end them.
	for _, limit := range []time.Duration{b.cfg.Timeout, 3 * b.cfg.Timeout, time.Hour} {
		lanes.Go(func() {
			for {
				b.mu.Lock()
				r, unused := c.check, s != wholeStore && time.Since(c.lastAsked) > forgetAfter
				b.mu.Unlock()
				if unused {
					done()
					return
				}
				one, cancel := context.WithTimeout(ctx, limit)
				began := time.Now()
				ok := b.check(one, r)
				cancel()
				if ok {
					first.Do(func() { check, took, answered = r, time.Since(began), true })
					done()
				}
				if !wait.Sleep(ctx, b.cfg.CheckInterval) {
					return
				}
			}
		})
	}
	lanes.Wait()
	return check, took, answered
}
