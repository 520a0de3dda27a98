package breaker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// read is a read of an object that a health check can repeat. The zero value stands for any other
// request.
type read struct {
	key         string
	ranged      bool
	off, length int64
}

// call is a request in flight.
type call struct {
	read
	began  time.Time
	active atomic.Int64 // nanoseconds from began until bytes last arrived
	cancel context.CancelCauseFunc
}

// silentFor returns how long no bytes have arrived.
func (c *call) silentFor() time.Duration { return time.Since(c.began) - time.Duration(c.active.Load()) }

// slowAfter is the age at which a request makes the breaker check the store.
func (b *Breaker) slowAfter() time.Duration { return b.cfg.Timeout / 6 }

// do sends a request unless a circuit is open, and cancels it if one opens.
func (b *Breaker) do(ctx context.Context, r read, send func(context.Context) error) error {
	if b.cfg.Timeout == 0 {
		return send(ctx)
	}
	c := &call{read: r, began: time.Now()}
	ctx, c.cancel = context.WithCancelCause(ctx)
	defer c.cancel(nil)
	if err := b.admit(c); err != nil {
		b.rejected.Inc()
		return err
	}
	slow := time.AfterFunc(b.slowAfter(), b.suspect)
	err := send(backend.WithProgress(ctx, func() { c.active.Store(int64(time.Since(c.began))) }))
	slow.Stop()
	b.finish(c, err)
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); errors.Is(cause, backend.ErrUnavailable) {
		b.rejected.Inc()
		return cause
	}
	if b.opts.Temporary(err) || errors.Is(err, context.DeadlineExceeded) {
		b.suspect()
	}
	return err
}

// admit registers a call, or returns the error of the open circuit that covers it.
func (b *Breaker) admit(c *call) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range []scope{wholeStore, object(c.key), allBlocks} {
		if open := b.circuits[s]; open != nil && s.covers(c.read) {
			open.lastAsked = c.began
			if s == allBlocks {
				open.check = c.read // a few bad objects must not keep it open
			}
			return open.err
		}
	}
	b.calls[c] = struct{}{}
	return nil
}

func (b *Breaker) finish(c *call, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.calls, c)
	// Only answers with a body prove health: a store may send headers and then stall.
	if err == nil && c.key != "" {
		if b.lastRead = time.Now(); c.ranged {
			b.lastRange = b.lastRead
		}
	}
}

type patientKey struct{}

// Patient returns a context whose range reads bypass the breaker, and wait for the store as long
// as its own timeouts allow. It is for work that nobody waits for and that is costly to repeat.
func Patient(ctx context.Context) context.Context { return context.WithValue(ctx, patientKey{}, true) }

// ReadRange implements backend.Store.
func (b *Breaker) ReadRange(ctx context.Context, key string, off, length int64) (data []byte, err error) {
	if ctx.Value(patientKey{}) != nil {
		return b.Store.ReadRange(ctx, key, off, length)
	}
	err = b.do(ctx, read{key, true, off, length}, func(ctx context.Context) (err error) {
		data, err = b.Store.ReadRange(ctx, key, off, length)
		return err
	})
	return data, err
}

// Read implements backend.Store.
func (b *Breaker) Read(ctx context.Context, key string, known backend.Tag) (data []byte, tag backend.Tag, err error) {
	err = b.do(ctx, read{key: key}, func(ctx context.Context) (err error) {
		data, tag, err = b.Store.Read(ctx, key, known)
		return err
	})
	return data, tag, err
}

// Stat implements backend.Store.
func (b *Breaker) Stat(ctx context.Context, key string) (o backend.Object, err error) {
	err = b.do(ctx, read{}, func(ctx context.Context) (err error) {
		o, err = b.Store.Stat(ctx, key)
		return err
	})
	return o, err
}

// List implements backend.Store.
func (b *Breaker) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	return b.do(ctx, read{}, func(ctx context.Context) error { return b.Store.List(ctx, prefix, fn) })
}

// Folders implements backend.Store.
func (b *Breaker) Folders(ctx context.Context, prefix string) (names []string, err error) {
	err = b.do(ctx, read{}, func(ctx context.Context) (err error) {
		names, err = b.Store.Folders(ctx, prefix)
		return err
	})
	return names, err
}

// Put implements backend.Store.
func (b *Breaker) Put(ctx context.Context, key string, data []byte) error {
	return b.Do(ctx, func(ctx context.Context) error { return b.Store.Put(ctx, key, data) })
}

// Swap implements backend.Store. Small writes go through the breaker because their callers hold
// locks that queries wait for. Create does not: an upload may outlast an outage.
func (b *Breaker) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (tag backend.Tag, err error) {
	err = b.Do(ctx, func(ctx context.Context) (err error) {
		tag, err = b.Store.Swap(ctx, key, data, old)
		return err
	})
	return tag, err
}

// Delete implements backend.Store.
func (b *Breaker) Delete(ctx context.Context, keys ...string) error {
	return b.Do(ctx, func(ctx context.Context) error { return b.Store.Delete(ctx, keys...) })
}

// Do runs other requests to the store under the circuit of the whole store.
func (b *Breaker) Do(ctx context.Context, send func(context.Context) error) error {
	return b.do(ctx, read{}, send)
}
