package read

import (
	"context"
	"sync"
)

// readLock is a mutex that is held while reading from the store. Waiting for it can be cancelled.
type readLock chan struct{}

func newReadLock() readLock { return make(readLock, 1) }

func (l readLock) lock(ctx context.Context) error {
	if l.tryLock() {
		return nil
	}
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l readLock) tryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l readLock) unlock() { <-l }

// readOnce is sync.OnceValues with a readLock.
func readOnce[T any](ctx context.Context, read func() (T, error)) func() (T, error) {
	l, once := newReadLock(), sync.OnceValues(read)
	return func() (v T, err error) {
		if err := l.lock(ctx); err != nil {
			return v, err
		}
		defer l.unlock()
		return once()
	}
}
