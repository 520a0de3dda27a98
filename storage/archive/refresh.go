package archive

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// Every lookup by ID needs the index, but a store that hangs must not delay the lookups of live spans.
const (
	// patience is how long lookups wait for a refresh, and impatience is how long if the previous one failed.
	patience, impatience = 500 * time.Millisecond, 100 * time.Millisecond
	refreshTimeout       = 10 * time.Second
	// failureMemory is how long after its start a failed refresh shortens the wait for the next.
	failureMemory = 2 * refreshTimeout
)

var errSlow = errors.New("the store does not respond")

// refresh is one read of an index in the background, which concurrent lookups share.
type refresh struct {
	began, waitUntil time.Time
	done             chan struct{}
	x                *index // x and err are set when done is closed
	err              error
}

// refreshes holds the latest refresh of each tenant.
type refreshes struct {
	mu     sync.Mutex
	latest map[tenant.ID]*refresh
	swept  time.Time
}

// Prefetch starts to read the index from a remote store, if Has would have to.
func (s *Store) Prefetch(t tenant.ID) {
	if _, fresh := s.indexes.get(t, cacheAge); !fresh && !s.store.Local() {
		s.refresh(t)
	}
}

// indexWithoutHanging is like cachedIndex with cacheAge, but gives up early unless it is patient.
func (s *Store) indexWithoutHanging(ctx context.Context, t tenant.ID, patient bool) (*index, error) {
	known, fresh := s.indexes.get(t, cacheAge)
	if fresh {
		return known, nil
	}
	outdated := s.indexes.lastChange()
	r := s.refresh(t)
	x, err := r.await(ctx, known, patient)
	if err == nil && r.began.Before(outdated) { // it was under way when this process changed an index
		return s.refresh(t).await(ctx, x, patient)
	}
	return x, err
}

// await returns the result of a refresh, or known and an error if it gives up.
func (r *refresh) await(ctx context.Context, known *index, patient bool) (*index, error) {
	var giveUp <-chan time.Time
	if !patient {
		giveUp = time.After(time.Until(r.waitUntil))
	}
	select {
	case <-r.done:
	case <-ctx.Done():
		return known, ctx.Err()
	case <-giveUp:
	}
	if !wait.Closed(r.done) {
		return known, errSlow
	}
	return r.x, r.err
}

// refresh returns the running refresh of a tenant's index, or starts one.
func (s *Store) refresh(t tenant.ID) *refresh {
	all, now := &s.refreshes, time.Now()
	all.mu.Lock()
	defer all.mu.Unlock()
	limit, last := patience, all.latest[t]
	switch {
	case last != nil && !wait.Closed(last.done):
		return last
	case last != nil && last.err != nil && now.Sub(last.began) < failureMemory:
		limit = impatience
	case all.latest == nil:
		all.latest = map[tenant.ID]*refresh{}
	case now.Sub(all.swept) > failureMemory:
		all.swept = now
		maps.DeleteFunc(all.latest, func(_ tenant.ID, r *refresh) bool { return now.Sub(r.began) > failureMemory })
	}
	r := &refresh{began: now, waitUntil: now.Add(limit), done: make(chan struct{})}
	all.latest[t] = r
	go func() {
		defer close(r.done)
		ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
		defer cancel()
		r.x, r.err = s.cachedIndex(ctx, t, cacheAge)
	}()
	return r
}
