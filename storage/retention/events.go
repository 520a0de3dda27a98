package retention

import (
	"context"
	"log/slog"
	"time"

	"github.com/clewtrace/clew/storage/storeclock"
)

// OfEvents is the retention of events that are kept in one object with its Limit, such as incidents.
type OfEvents struct {
	Key        string // for the log
	Configured Setting
	Longest    time.Duration // the highest valid value
	Delay      time.Duration
	Clock      *storeclock.Clock
}

// Apply returns the record after the retention was configured, and for how long events are kept by the machine's clock.
// oldest is the date of the oldest event, or zero. The store is asked only if something is due.
func (r *OfEvents) Apply(ctx context.Context, l Limit, oldest time.Time) (next Limit, keep time.Duration) {
	now := time.Now().Round(0)
	configured := time.Duration(r.Configured.Value)
	if l.IsZero() {
		if oldest.IsZero() && (r.Configured.From == Unset || configured == 0) { // nothing is worth a write
			return l, configured
		}
		l = r.inferred(ctx, oldest, now)
	}
	delay := r.Delay
	if l.IsPending() && delay > 0 && now.Sub(l.ReplacedAt) >= delay {
		delay += r.Clock.Lag(ctx)
	}
	next = l.With(r.Configured, now, delay)
	keep = r.InEffect(next)
	if !oldest.IsZero() && now.Sub(oldest) > keep-storeclock.MaxSkew {
		keep += r.Clock.LagFor(ctx, keep)
	}
	return next, keep
}

func (r *OfEvents) inferred(ctx context.Context, oldest, now time.Time) Limit {
	outlived := func(at time.Time) bool { return !oldest.IsZero() && at.Sub(oldest) > time.Duration(r.Configured.Value) }
	if !outlived(now) {
		return Limit{}
	}
	clock, err := r.Clock.Read(ctx)
	if err != nil { // assume what keeps most
		return Inferred(r.Configured.From, outlived, now, now)
	}
	return Inferred(r.Configured.From, outlived, clock.LastRun, clock.Due)
}

// InEffect returns the retention that applies by a result of Apply.
func (r *OfEvents) InEffect(l Limit) time.Duration {
	return min(time.Duration(max(l.Value(), r.Configured.Value)), r.Longest)
}

// Warn logs why something else than the configured retention applies, if it does.
func (r *OfEvents) Warn(log *slog.Logger, l Limit) {
	switch {
	case l.IsHeld():
		log.Warn("a retention that was set is missing now, and still applies; set the value that you want", "key", r.Key, "applies", Text(r.InEffect(l)))
	case l.IsPending():
		log.Warn("a shorter retention waits for compactor.retention_rules_delay", "key", r.Key, "applies", Text(r.InEffect(l)),
			"in_effect_at", l.ReplacedAt.Add(r.Delay).UTC().Format(time.RFC3339))
	}
}
