package incidents

import (
	"context"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// A tenant without new spans can still get a finding: a service falls silent, or a periodic job does not run. So
// its findings are still computed, but less often the longer it has been idle, and in the end no more.
const (
	// idleAfter is how long a tenant must have no spans before its rounds become rarer. With an open incident it
	// is idleWithIncidentAfter, by which time only silence is still ongoing.
	idleAfter, idleWithIncidentAfter = 10 * time.Minute, time.Hour
	// dormantAfter is the idle time after which nothing can be found: it covers a job that runs every few days,
	// and the day for which its absence is reported.
	dormantAfter = 4 * 24 * time.Hour
	// The pause between two rounds equals the idle time, up to maxPause, which is less than that day. With
	// notifications it is 1/notifyFactor of the idle time.
	maxPause, notifyFactor = 12 * time.Hour, 16
	// maxExpiryPause is how soon a shorter retention removes the stored incidents of a dormant tenant.
	maxExpiryPause = 24 * time.Hour
	// idleStep is the resolution of the idle time.
	idleStep = 5
)

// idleTime returns how long the tenant has had no spans, up to dormantAfter. It returns 0 if that is less than
// idleAfter, or not known.
func (w *worker) idleTime(ctx context.Context) time.Duration {
	if _, quiet := w.object.Quiet(idleAfter); !quiet {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout)
	defer cancel()
	now := time.Now()
	to := (rollups.Of(now)/idleStep + 1) * idleStep
	from := to - rollups.Minute(dormantAfter/time.Minute) - idleStep
	a, err := w.o.Querier.Rollups(ctx, w.id, &rollups.Request{Subject: rollups.Operations, From: from, To: to, Step: idleStep})
	if err != nil || !a.Completeness.Complete() {
		return 0 // the round reports the problem
	}
	idle := dormantAfter
	for i := range a.Series {
		for k := range a.Series[i].Points {
			idle = min(idle, now.Sub((a.Series[i].Points[k].Minute + idleStep).Time()))
		}
	}
	if idle < idleAfter {
		return 0
	}
	return idle
}

// pauseUntil decides after a successful round whether the worker can stop until the tenant has new spans, and
// when the next round is due otherwise. The zero time means never.
func (w *worker) pauseUntil(now time.Time, notify bool) (until time.Time, ok bool) {
	pause := min(w.idle, maxPause)
	if notify {
		pause = w.idle / notifyFactor
	}
	switch {
	case len(w.alerts) > 0, w.feed.Busy(), w.recomputing, pause < idleAfter/2, pause < w.cfg.HistoryInterval, w.opened > 0 && w.idle < idleWithIncidentAfter:
		return time.Time{}, false
	case w.idle < dormantAfter || w.opened > 0:
		until = now.Add(pause)
	case w.expiry.IsZero():
		return time.Time{}, true
	default:
		until = now.Add(maxExpiryPause)
	}
	if !w.expiry.IsZero() && w.expiry.Before(until) {
		until = w.expiry
	}
	return until, until.After(now)
}
