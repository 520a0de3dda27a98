package limits

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// forgetAfter is how long an unused tenant's limits stay cached. They are read from the store again on
	// the next use.
	forgetAfter = 5 * time.Minute
	// maxParallelReads is how many objects are read at the same time.
	maxParallelReads = 8
	// storeTimeout is how long a request waits for the store before it uses the cached limits.
	storeTimeout = time.Second
)

// Run periodically reloads the file, and the stored overrides that may have changed, until ctx ends.
func (s *Source) Run(ctx context.Context) {
	for range wait.Every(ctx, s.cfg.Reload*9/10) { // leave the remaining tenth for the reads
		changed, err := s.readFile()
		s.report(fileSource, s.cfg.File, changed, err)
		if s.cfg.PricesFile != "" {
			changed, err = s.readPrices()
			s.report(fileSource, s.cfg.PricesFile, changed, err)
		}
		if s.opts.Store == nil {
			continue
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(maxParallelReads)
		for _, e := range s.dueForReload(time.Now()) {
			g.Go(func() error { s.refresh(ctx, e, func() bool { return true }); return nil })
		}
		_ = g.Wait() // errors are already logged
	}
}

// dueForReload returns the active tenants whose overrides must be read from the store now. An idle
// tenant's overrides are read on its next use, if they may have changed. If all peers send notifications,
// only one tenant is polled per round, in case a notification was lost.
func (s *Source) dueForReload(now time.Time) (due []*entry) {
	polling := s.opts.Store.Local() || s.opts.AllPeersNotify != nil && !s.opts.AllPeersNotify()
	all := polling || s.polling // poll once more when polling ends: the last change may not have been announced
	if polling != s.polling && !s.opts.Store.Local() {
		s.opts.Logger.Info("polling mode for limit overrides changed", "ask_for_each_tenant_in_use", polling)
	}
	s.polling = polling
	var longest *entry
	entriesOf(s).Range(func(_, v any) bool {
		switch e := v.(*entry); {
		case !e.used.Swap(false):
			if now.Sub(e.lastUsed) > forgetAfter {
				entriesOf(s).Delete(e.id)
			} else if all {
				e.changes.Add(1)
			}
		case all || e.failed.Load() || e.stale():
			e.lastUsed, e.lastPolled = now, now
			due = append(due, e)
		default:
			e.lastUsed = now
			if longest == nil || e.lastPolled.Before(longest.lastPolled) {
				longest = e
			}
		}
		return true
	})
	if longest != nil {
		longest.lastPolled = now
		due = append(due, longest)
	}
	return due
}

// Changed notifies the source that another process has changed the limits of a tenant. The
// tenant's next request reads them.
func (s *Source) Changed(id tenant.ID) {
	if v, ok := entriesOf(s).Load(id); ok {
		v.(*entry).changes.Add(1)
	}
}

// stale reports whether the store may have changes that were not read.
func (e *entry) stale() bool { return e.changes.Load() != e.loadedChanges.Load() }

// Stale reports whether Of would wait for a remote store, so that the caller can send its own requests meanwhile.
func (s *Source) Stale(id tenant.ID) bool {
	if s == nil || s.opts.Store == nil || s.opts.Store.Local() {
		return false
	}
	return slices.ContainsFunc(id.Owner().Each(), func(one tenant.ID) bool { return s.mustRefresh(s.entry(one)) })
}

// mustRefresh reports whether a request has to read a tenant's overrides before it uses them. An unresponsive
// store delays only one request, not every request.
func (s *Source) mustRefresh(e *entry) bool {
	return s.opts.Store != nil && !s.storeDown.Load() && e.stale()
}

// refreshIfStale reads a tenant's overrides if mustRefresh says so.
func (s *Source) refreshIfStale(e *entry) {
	if !s.mustRefresh(e) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	s.refresh(ctx, e, e.stale)
}

// refresh reads a tenant's overrides from the store. If another goroutine is reading them, refresh waits
// for it and then reads only if needed still returns true.
func (s *Source) refresh(ctx context.Context, e *entry, needed func() bool) {
	select {
	case e.loading <- struct{}{}:
		defer func() { <-e.loading }()
	case <-ctx.Done():
		return
	}
	if !needed() {
		return
	}
	changes := e.changes.Load()
	e.failed.Store(!s.reload(ctx, e))
	e.loadedChanges.Store(changes) // Run tries again what has failed
}

// reload reads a tenant's overrides if they have changed, and the history of its sampling ratios. It reports
// whether it succeeded.
func (s *Source) reload(ctx context.Context, e *entry) bool {
	s.mu.Lock()
	known, needsRatios := e.tag, s.needsRatios(&e.ratios)
	s.mu.Unlock()
	ratiosFrom := s.opts.Store
	if needsRatios && !s.opts.Store.Local() && !e.failed.Load() {
		var stop func()
		ratiosFrom, stop = readAhead(ctx, s.opts.Store, ratiosDoc(e.id).Key)
		defer stop()
	}
	doc, tag, err := s.fetch(ctx, e.id, known)
	absent := errors.Is(err, backend.ErrNotFound)
	s.storeDown.Store(err != nil && !absent && !errors.Is(err, backend.ErrNotModified) && !errors.Is(err, errDamaged))
	switch {
	case ctx.Err() != nil:
		return false
	case errors.Is(err, backend.ErrNotModified):
		doc, err = nil, nil
	case absent:
		doc, tag, err = []byte(empty), "", nil
	}
	changed := err == nil && doc != nil && tag != known
	if changed {
		err = s.take(e, doc, tag, known)
	}
	if err == nil {
		if err = s.reloadRatios(ctx, ratiosFrom, e); err != nil && ctx.Err() != nil {
			return false
		}
	}
	s.report(storeSource, objectKey(e.id), changed, err)
	return err == nil
}
