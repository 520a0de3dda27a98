package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
)

// The rules of an idle tenant are evaluated as usual, but cost few requests to the store.
const (
	// idleAfter is how long a tenant must have no spans to count as idle.
	idleAfter = 5 * time.Minute
	// idleManifestAge is how old a manifest its queries may use. They still find new spans at once.
	idleManifestAge = 30 * time.Minute
	// idleSaveInterval is how often its state is saved while no alert changes. Other frontends read the series
	// of objectives from the state, so with objectives the interval is below PromQL's lookback.
	idleSaveInterval, idleObjectivesSaveInterval = 10 * time.Minute, 3 * time.Minute
)

// watchIdle keeps w.idle up to date until ctx ends.
func (w *worker) watchIdle(ctx context.Context) {
	const window = rollups.Minute(idleAfter / time.Minute)
	for {
		w.withLimits(ctx, func(ctx context.Context) {
			to := rollups.Of(time.Now().Add(-w.cfg.QueryOffset))
			a, err := w.o.Querier.Rollups(ctx, w.id, &rollups.Request{Subject: rollups.Operations, From: to - window, To: to, Step: uint32(window)})
			w.idle.Store(err == nil && len(a.Series) == 0 && a.Completeness.Complete())
		})
		// Queries at the same moment share one read of the manifest, and most rules are due at this one.
		if !wait.Sleep(ctx, time.Until(floor(time.Now().Add(-w.cfg.QueryOffset), time.Minute).Add(time.Minute+w.cfg.QueryOffset))) {
			return
		}
	}
}

// queryContext returns the context for the queries of the tenant.
func (w *worker) queryContext(ctx context.Context) context.Context {
	if w.idle.Load() {
		return blocklist.WithMaxAge(ctx, idleManifestAge)
	}
	return ctx
}

// maySkipSave reports whether a state can stay unsaved, some time after the last save. Timers of alerts add up
// from one evaluation to the next, so a state with a running timer is always saved.
func (w *worker) maySkipSave(s *state, sinceSave time.Duration) bool {
	interval := idleSaveInterval
	if len(w.rulesOf(w.id).Objectives) > 0 {
		interval = idleObjectivesSaveInterval
	}
	if !w.idle.Load() || sinceSave >= interval {
		return false
	}
	timerRuns := func(a alert) bool { return !a.firing() || !a.KeepFiringSince.IsZero() }
	for _, rs := range s.Rules {
		if slices.ContainsFunc(rs.Alerts, timerRuns) || slices.ContainsFunc(rs.Failing, timerRuns) {
			return false
		}
	}
	return true
}
