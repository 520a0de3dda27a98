package job

import (
	"context"
	"errors"
	"time"
)

// Lock is a mutex whose waiters are served in order and can give up. It admits as many holders as it has capacity.
type Lock chan struct{}

// Hold takes the lock, and returns the function that releases it. Unlike a sync.Mutex, it lets a virtual clock
// advance while the holder waits for the store.
func (l Lock) Hold() (release func()) {
	l <- struct{}{}
	return l.Release
}

// Do calls fn while it holds the lock.
func (l Lock) Do(ctx context.Context, fn func() error) error {
	select {
	case l <- struct{}{}:
		defer l.Release()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ErrBusy reports that Try has not got the lock.
var ErrBusy = errors.New("the compactor is busy with a merge or an index")

// Try is like Do, but waits only briefly, so that the caller can attend to other deletions meanwhile.
func (l Lock) Try(ctx context.Context, fn func() error) error {
	select {
	case l <- struct{}{}:
		defer l.Release()
		return fn()
	case <-time.After(time.Minute):
		return ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TryNow takes the lock if it is free. The caller must then call Release.
func (l Lock) TryNow() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

// Release releases the lock.
func (l Lock) Release() { <-l }
