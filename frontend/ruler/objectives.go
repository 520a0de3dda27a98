package ruler

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
)

// backlogTime is how long the objectives of a tenant together may spend in one evaluation on recounting older hours,
// and again on deciding older calls.
const backlogTime = 10 * time.Second

// byIndicator groups objectives by the key of the ledger that they share.
func byIndicator(list []*rulefile.Objective) map[string][]*rulefile.Objective {
	out := map[string][]*rulefile.Objective{}
	for _, o := range list {
		out[o.Key()] = append(out[o.Key()], o)
	}
	return out
}

// keptWindow returns how much of a ledger is kept: its window, and what the store's clock still has within it.
// Those counts may be all that is left of their spans.
func (w *worker) keptWindow(ctx context.Context, l *objective.Ledger, at time.Time, window time.Duration) time.Duration {
	if len(l.Slots) == 0 {
		return window
	}
	whole := at.Sub(l.Slots[0].Start.Time()) - objective.History
	if whole <= window {
		return window
	}
	return min(whole, window+w.o.Clock.LagFor(ctx, window))
}

// runObjectives updates a ledger and the alerts of the objectives that share it, until ctx ends. It holds one of
// places while it waits for a slot or has one.
func (w *worker) runObjectives(ctx context.Context, list []*rulefile.Objective, places *semaphore.Weighted, backlog time.Duration) {
	indicator, window := &list[0].Indicator, time.Duration(0)
	for _, o := range list {
		window = max(window, o.Window)
	}
	ledger := w.snapshot().Ledgers[indicator.Key()]
	if ledger == nil {
		ledger = &objective.Ledger{}
	}
	loggedNoCalls := false
	src := w.own.callsOf(w.id, indicator)
	var countedBy []string
	judged := map[string]*objective.Ledger{} // see raiseMissed
	for _, o := range list {
		for _, b := range burnRules(o) {
			judged[b.key()] = ledger
		}
	}
	isFirst := true
	w.every(ctx, time.Minute, w.cfg.QueryOffset, func(at time.Time, _ bool) (good bool) {
		next := ledger.Clone()
		metrics := &w.o.Limits.Of(w.id).Metrics
		if entries := slices.Concat(metrics.Roles, metrics.Outcomes); indicator.Requests && !slices.Equal(entries, countedBy) {
			countedBy = entries
			next.ReviewNow()
			if !isFirst {
				clear(judged) // no call has arrived
			}
		}
		isFirst = false
		kept := w.keptWindow(ctx, ledger, at, window)
		if places.Acquire(ctx, 1) != nil {
			return true
		}
		var unread error
		took, ok := w.withSlot(ctx, func(ctx context.Context) {
			ctx = withRenameReport(ctx)
			next.Update(ctx, src, indicator, kept, rollups.Of(at), w.o.Limits.Of(w.id).Metrics.Weighted, backlog)
			next.Renamed = next.Renamed || isRenamed(ctx, indicator.Operation)
			began := time.Now()
			unread = next.Decide(ctx, src, indicator, func() bool { return time.Since(began) < backlog })
		})
		places.Release(1)
		if !ok {
			return true
		}
		if unread != nil && w.logLimit.Allow(string(w.id)+indicator.Key()) {
			w.log.Warn("cannot read the spans near the latency threshold of an SLO; these calls stay undecided", "objective", list[0].Name, "err", unread)
		}
		w.stateMu.Lock()
		ledger, w.state.Ledgers[indicator.Key()] = next, next
		w.stateMu.Unlock()
		signal(w.changed)
		good = ledger.Lacks(window) == ""
		if good && len(ledger.Slots) == 0 && !loggedNoCalls {
			w.log.Warn(noCallsWarning, "objective", list[0].Name, "at", list[0].Place)
			loggedNoCalls = true
		}
		for _, o := range list {
			for _, b := range burnRules(o) {
				out := outcome{key: b.key(), group: b.group(), name: b.name(), interval: time.Minute, at: at, offset: w.cfg.QueryOffset, took: took}
				missedErr := w.raiseMissed(b, judged, ledger)
				out.found, out.err = b.evaluate(ledger, w.searchPageOf(w.id))
				out.err = cmp.Or(out.err, missedErr)
				out.doubts = w.doubtsOfObjective(b, ledger, out.found)
				good = w.enter(out) && good
			}
		}
		if w.o.Record != nil && ledger.Lacks(time.Minute) == "" {
			for _, o := range list {
				w.recorder.record(ctx, objectiveSource(o, ledger), at, objectiveSamples(o, ledger)) // its history cannot fail
			}
		}
		return good
	})
}

// raiseMissed raises the alert that the late calls of a ledger show. judged has the last version for each rule in which its
// windows were complete.
func (w *worker) raiseMissed(b burnRule, judged map[string]*objective.Ledger, l *objective.Ledger) error {
	if !b.isCounted(l) {
		return nil
	}
	if old := judged[b.key()]; old != nil && b.isCounted(old) {
		out := &outcome{key: b.key(), group: b.group(), name: b.name(), found: b.missed(old, l, w.searchPageOf(w.id))}
		w.stateMu.Lock()
		defer w.stateMu.Unlock()
		if err := w.raise(out, max(b.Burns(b.fast)[0].Short, objective.ReviewInterval)); err != nil {
			return err
		}
	}
	judged[b.key()] = l
	return nil
}

// objectiveSource returns an objective for the recorder. Like objectiveSamples, its history has only the
// series that are exact.
func objectiveSource(o *rulefile.Objective, l *objective.Ledger) source {
	name := "objective " + o.Name
	return source{key: name, name: name, interval: time.Minute, history: func(_ context.Context, first, last time.Time) (m promql.Matrix, _ error) {
		for _, g := range gaugesOf(o) {
			s := promql.Series{Metric: g.labels}
			for at := rollups.Of(first); at <= rollups.Of(last) && countGap(l, g.window) == ""; at++ {
				s.Floats = append(s.Floats, promql.FPoint{T: at.Time().UnixMilli(), F: g.value(l.Count(at, g.window))})
			}
			m = append(m, s)
		}
		return m, nil
	}}
}
