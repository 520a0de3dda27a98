package remotewrite

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// A feed whose series have all gone stale stops until its tenant has new spans (duty.Idle). It then continues from
// its saved state, as it does after a restart.

func (f *feed) hasActiveSeries() bool {
	return slices.ContainsFunc(f.entries, func(e *entry) bool { return e.active })
}

// mayStop reports whether every span is counted and every sample sent. began is when the feed started.
func (f *feed) mayStop(began time.Time) bool {
	lastWake, quiet := f.state.Quiet(idleAfter)
	if !quiet || f.at <= began.UnixMilli() || !f.recounted.After(lastWake) || !f.countErrors.Since().IsZero() || !f.lateErrors.Since().IsZero() {
		return false
	}
	f.purges.mu.Lock()
	purging := len(f.purges.open) > 0
	f.purges.mu.Unlock()
	// The first sample of a series is retried until the receiver accepts it.
	return !purging && len(f.evicted) == 0 && !slices.ContainsFunc(f.entries, func(e *entry) bool { return e.active || e.total.exceeds(e.sent) })
}

// skipIdleTime skips the rounds that were due while the feed was stopped. They would send nothing, and would give
// late spans samples that are too old for some receivers.
func (f *feed) skipIdleTime() {
	if until := f.state.IdleUntil(); !until.IsZero() && !f.hasActiveSeries() {
		f.at = max(f.at, until.Add(-f.w.cfg.Delay).Truncate(time.Minute).UnixMilli())
	}
}

// skipEmptyBacklog returns the time of the newest round that is due, if no span has arrived up to then and no series
// is active. Otherwise it returns next. After a restart, each idle tenant would run hours of rounds without it.
func (f *feed) skipEmptyBacklog(ctx context.Context, next time.Time) time.Time {
	newest := time.Now().Add(-f.w.cfg.Delay).Truncate(f.w.cfg.Interval)
	if newest.Sub(next) < freshFor || !f.wasIdle || f.hasActiveSeries() {
		return next
	}
	select {
	case f.w.counting <- struct{}{}:
		defer func() { <-f.w.counting }()
	case <-ctx.Done():
		return next
	}
	if f.skipIfUnchanged(ctx, rollups.Of(newest)) {
		return newest
	}
	return next
}

// forgetPurges frees the record of a tenant's purges, unless Writer.Purge may still ask for one.
func (d *destination) forgetPurges(f *feed) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f.purges.mu.Lock()
	defer f.purges.mu.Unlock()
	if len(f.purges.open)+len(f.purges.done) == 0 {
		delete(d.purges, f.tenant)
	}
}
