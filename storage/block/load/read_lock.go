package load

import (
	"context"
	"sync"
)

// ReadLock is a mutex that is held while reading from the store. Waiting for it can be cancelled.
type ReadLock chan struct{}

// NewReadLock returns an unlocked ReadLock.
func NewReadLock() ReadLock { return make(ReadLock, 1) }

// Lock waits for the lock, or fails when ctx ends.
func (l ReadLock) Lock(ctx context.Context) error {
	if l.TryLock() {
		return nil
	}
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// TryLock takes the lock if it is free, and reports whether it did.
func (l ReadLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock releases the lock.
func (l ReadLock) Unlock() { <-l }

// ReadOnce is sync.OnceValues with a ReadLock.
func ReadOnce[T any](ctx context.Context, read func() (T, error)) func() (T, error) {
	l, once := NewReadLock(), sync.OnceValues(read)
	return func() (v T, err error) {
		if err := l.Lock(ctx); err != nil {
			return v, err
		}
		defer l.Unlock()
		return once()
	}
}
