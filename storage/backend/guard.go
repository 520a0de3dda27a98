package backend

import (
	"context"
	"sync"
	"sync/atomic"
)

// Gate runs a check until it has succeeded once. Callers that arrive while it runs wait for its
// result. It is safe for concurrent use.
type Gate struct {
	check  func(context.Context) error
	passed atomic.Bool

	mu      sync.Mutex
	running *attempt // nil if none is
}

// NewGate returns a gate whose check has not run yet.
func NewGate(check func(context.Context) error) *Gate { return &Gate{check: check} }

// attempt is one run of the check.
type attempt struct {
	ended     chan struct{}
	err       error
	abandoned bool // the context of the caller that ran it has ended
}

// Pass runs the check unless it has succeeded before, and returns its error.
func (g *Gate) Pass(ctx context.Context) error {
	for !g.passed.Load() {
		g.mu.Lock()
		a, first := g.running, g.running == nil
		if g.passed.Load() {
			g.mu.Unlock()
			break
		}
		if first {
			a = &attempt{ended: make(chan struct{})}
			g.running = a
		}
		g.mu.Unlock()
		if first {
			a.err = g.check(ctx)
			a.abandoned = ctx.Err() != nil
			g.mu.Lock()
			g.passed.Store(a.err == nil)
			g.running = nil
			g.mu.Unlock()
			close(a.ended)
			return a.err
		}
		select {
		case <-a.ended:
			if !a.abandoned {
				return a.err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Guard returns s with a Gate before its writes: a write fails until check has succeeded once.
func Guard(s Store, check func(context.Context) error) Store {
	return &guarded{Store: s, gate: NewGate(check)}
}

type guarded struct {
	Store
	gate *Gate
}

// Create implements Store.
func (g *guarded) Create(ctx context.Context, key string) (Writer, error) {
	if err := g.gate.Pass(ctx); err != nil {
		return nil, err
	}
	return g.Store.Create(ctx, key)
}

// Put implements Store.
func (g *guarded) Put(ctx context.Context, key string, data []byte) error {
	if err := g.gate.Pass(ctx); err != nil {
		return err
	}
	return g.Store.Put(ctx, key, data)
}

// Swap implements Store.
func (g *guarded) Swap(ctx context.Context, key string, data []byte, old Tag) (Tag, error) {
	if err := g.gate.Pass(ctx); err != nil {
		return "", err
	}
	return g.Store.Swap(ctx, key, data, old)
}

// Delete implements Store.
func (g *guarded) Delete(ctx context.Context, keys ...string) error {
	if err := g.gate.Pass(ctx); err != nil {
		return err
	}
	return g.Store.Delete(ctx, keys...)
}
