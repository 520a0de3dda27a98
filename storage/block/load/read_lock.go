package load

import (
	"context"
	"sync"
)

// ReadLock is a mutex that is held while reading from the store. Waiting for it can be cancelled.
type ReadLock chan struct{}

func NewReadLock() ReadLock { return make(ReadLock, 1) }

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

func (l ReadLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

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
