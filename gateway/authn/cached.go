package authn

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// cached caches a document from an issuer, such as its keys. Only refresh blocks on a fetch.
type cached[T any] struct {
	fetch func(ctx context.Context, last *T) (*T, error) // last is nil at first; a nil result keeps it

	flight    singleflight.Group
	mu        sync.Mutex
	value     *T
	fetchedAt time.Time // set even if the fetch failed
	err       error     // of the last fetch
}

// minRefetch is the minimum interval between fetches, because anyone can trigger one with a forged token.
const minRefetch = 10 * time.Second

// get returns the last document, nil if there is none yet, and when it was fetched.
func (a *cached[T]) get() (*T, time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.value, a.fetchedAt
}

// failedWithin reports whether the last fetch has failed, and began at most d before when.
func (a *cached[T]) failedWithin(d time.Duration, when time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err != nil && when.Sub(a.fetchedAt) <= d
}

// refresh fetches the document, unless it was fetched within minRefetch. If the fetch fails, it returns
// the previous document with the error.
func (a *cached[T]) refresh(ctx context.Context, when time.Time) (*T, error) {
	done := a.flight.DoChan("", func() (any, error) {
		last, at := a.get()
		if when.Sub(at) < minRefetch {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout) // other callers wait for the same fetch
		defer cancel()
		said, err := a.fetch(ctx, last)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.fetchedAt = when
		a.err = err
		if said != nil {
			a.value = said
		}
		return nil, nil
	})
	select {
	case <-done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.value, a.err
}
