package importer

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// alertWindow is the longest window of a burn rate alert, 3 days, which starts at a full hour.
	alertWindow = 73 * time.Hour
	// remoteWriteSlack is how much longer than its lateness remote write may watch a minute, because it gives up
	// old minutes an hour at a time.
	remoteWriteSlack = 2 * time.Hour
	// remoteWriteBackfill is how far back remote write counts when it starts for a tenant, with a margin.
	remoteWriteBackfill = time.Hour
)

// Watchers are the features that react to new spans, even if those started a while ago.
type Watchers struct {
	Alerts      bool          // rules, objectives or findings can raise alerts
	RemoteWrite bool          // it is configured
	MaxLateness time.Duration // of remote write
}

// RecentFrom returns the time from which imported spans would change a tenant's alerts or the counters of
// remote write, and which of the two it is. The time is zero if nothing watches the tenant.
func (w Watchers) RecentFrom(ctx context.Context, store backend.Store, id tenant.ID, p *retention.Policy, now time.Time) (from time.Time, what string, err error) {
	var saved time.Time
	err = store.List(ctx, string(id)+"/state/remote_write.", func(o backend.Object) error {
		if o.Modified.After(saved) {
			saved = o.Modified
		}
		return nil
	})
	if err != nil {
		return from, "", fmt.Errorf("look for the state of remote write: %w", err)
	}
	switch {
	case !saved.IsZero() && (w.RemoteWrite || now.Sub(saved) < time.Hour): // only frontends may have the setting
		// After a pause, remote write goes on from where it was.
		from, what = saved.Add(-min(w.MaxLateness, p.Shortest()/2)-remoteWriteSlack), "the counters of remote write"
	case w.RemoteWrite:
		from, what = now.Add(-remoteWriteBackfill), "the counters of remote write"
	}
	switch alerts := now.Add(-alertWindow); {
	case !w.Alerts:
	case from.IsZero():
		from, what = alerts, "alerts"
	case alerts.Before(from):
		from = alerts
		fallthrough
	default:
		what = "alerts or " + what
	}
	return from, what, nil
}
