package ruler

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// saveDelay lets other rules finish before a save. savePause is the minimum time between saves while no
	// alert changes.
	saveDelay, savePause = 250 * time.Millisecond, 10 * time.Second
	// firstRetry is the first backoff after a failure. It doubles up to the interval.
	firstRetry = 2 * time.Second
	// ledgerGrace is how long a ledger is kept that no objective uses. The objective may have been removed by
	// mistake, and the ledger may be the only record of several weeks.
	ledgerGrace = 24 * time.Hour
)

// worker evaluates the rules of one tenant, as long as this process owns the tenant.
type worker struct {
	*Ruler
	id  tenant.ID
	log *slog.Logger
	// began is when this process got the tenant.
	began time.Time
	// changed signals that there is something to save, and urgent that the save must not wait.
	changed, urgent chan struct{}
	recorder        recorder
	feed            *notify.Feed
	idle            atomic.Bool // see watchIdle
	// reportedRetention is the record of the history's retention that the log knows of.
	reportedRetention retention.Limit
	// blindChecks belongs to watchBlindness. It is here so that a change of the rules postpones no check.
	blindChecks map[[2]string]*blindCheck

	stateMu    sync.Mutex
	state      *state
	alertBytes int64 // of state.Rules
}

// work is duty.Duty.Work.
func (r *Ruler) work(ctx context.Context, id tenant.ID, saved *duty.State) error {
	w := &worker{Ruler: r, id: id, log: r.o.Logger.With("tenant", id), began: time.Now(), changed: make(chan struct{}, 1), urgent: make(chan struct{}, 1)}
	// A worker that did not know the stored rules yet would resolve their alerts.
	err := r.refreshStored(ctx, id)
	if errors.Is(err, stored.ErrUnreadable) {
		w.log.Error("cannot read the stored rules; evaluating the others", "err", err)
	} else if err != nil {
		return err
	}
	if w.state, err = loadState(ctx, saved); errors.Is(err, duty.ErrDamaged) {
		w.log.Error("the state of the rules is damaged; alerts and SLOs are reset", "err", err)
	} else if err != nil {
		return err
	}
	for _, rs := range w.state.Rules {
		if time.Since(rs.Evaluated) > validity {
			rs.Lapsed = true
			rs.Failing = slices.DeleteFunc(rs.Failing, func(a alert) bool { return !a.firing() })
		}
	}
	w.recorder = recorder{log: w.log, saveSoon: func() { signal(w.urgent) }, send: func(ctx context.Context, samples duty.Recorded) bool {
		return r.o.Record != nil && r.o.Record(ctx, id, samples)
	}}
	w.recorder.load(w.state.Recorded)
	w.state.Recorded = nil
	// The previous owner may have ended between saving this state and offering it.
	w.feed = w.newFeed()
	w.feed.Offer(notify.Offer{Alerts: w.toOffer(w.state), Quiet: true})
	r.mu.Lock()
	r.workers[id] = w
	r.mu.Unlock()
	var wg sync.WaitGroup
	ctx, stop := context.WithCancel(ctx)
	defer func() {
		stop()
		wg.Wait()
		r.mu.Lock()
		delete(r.workers, id)
		r.mu.Unlock()
		r.m.alerts.DeletePartialMatch(prometheus.Labels{"tenant": string(id)})
		r.m.failing.DeleteLabelValues(string(id))
		r.m.silent.DeleteLabelValues(string(id))
	}()
	wg.Go(func() { w.feed.Run(ctx) })
	wg.Go(func() { w.watchIdle(ctx) })
	wg.Go(func() {
		for ctx.Err() == nil {
			w.evaluateAll(ctx, r.rulesOf(id))
		}
	})
	return w.keepSaved(ctx, saved)
}

// evaluateAll evaluates rules until they are replaced or ctx ends.
func (w *worker) evaluateAll(ctx context.Context, rules *tenantRules) {
	w.inheritLedgers(rules)
	w.applyDeletions(rules)
	watched := watchedRules(rules.Set, &w.o.Limits.Of(w.id).Metrics)
	w.keepOnly(rules, watched)
	w.expireLedgers(ctx, rules)
	w.recorder.setSources(ctx, sourceNames(rules))
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, g := range rules.Groups {
		wg.Go(func() { w.runGroup(ctx, rules, g, watched) })
	}
	wg.Go(func() { w.watchLate(ctx, rules, watched) })
	wg.Go(func() { w.watchNames(ctx, rules) })
	wg.Go(func() { w.watchBlindness(ctx, rules) })
	if rules.unmigrated != "" {
		wg.Go(func() { w.keepMigrating(ctx, rules) })
	}
	shared := byIndicator(rules.Objectives)
	// Each rule of a group queues anew for its slot, and must not wait behind all objectives every time. So the objectives
	// get as many places in the queue as the groups have, or enough to use all slots.
	places := semaphore.NewWeighted(int64(max(len(rules.Groups), w.cfg.Concurrency)))
	for _, objectives := range shared {
		wg.Go(func() { w.runObjectives(ctx, objectives, places, backlogTime/time.Duration(len(shared))) })
	}
	if rules == noRules { // which are never replaced
		for w.rulesOf(w.id) == noRules && wait.Sleep(ctx, time.Second) {
		}
	} else {
		select {
		case <-ctx.Done():
		case <-rules.replaced:
		}
	}
	stop()
	wg.Wait()
}

// every calls evaluate for each multiple of interval, offset later, beginning with the latest one that is due.
// After a failure it may call evaluate again for the same time.
func (w *worker) every(ctx context.Context, interval, offset time.Duration, evaluate func(at time.Time, again bool) (ok bool)) {
	var last time.Time
	backoff := wait.Backoff{First: firstRetry, Max: interval}
	for {
		at := floor(time.Now().Add(-offset), interval)
		if missed := at.Sub(last)/interval - 1; !last.IsZero() && missed > 0 {
			w.m.missed.WithLabelValues(string(w.id)).Add(float64(missed))
		}
		ok := evaluate(at, at.Equal(last))
		pause := min(time.Until(at.Add(interval+offset)), interval) // the clock may have been set back
		last = at
		if ok {
			backoff.Reset()
		} else {
			pause = min(pause, backoff.Next())
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

// floor returns the last multiple of an interval since the Unix epoch that is not after t.
func floor(t time.Time, interval time.Duration) time.Time {
	return time.Unix(0, t.UnixNano()-t.UnixNano()%int64(interval))
}

// withSlot runs one evaluation within withLimits, and measures it. It reports false if ctx has ended; the
// result of the evaluation is void then.
func (w *worker) withSlot(ctx context.Context, evaluate func(context.Context)) (took time.Duration, ok bool) {
	w.withLimits(ctx, func(ctx context.Context) {
		began := time.Now()
		evaluate(ctx)
		took = time.Since(began)
		w.m.seconds.Observe(took.Seconds())
	})
	return took, ctx.Err() == nil
}

// withLimits runs queries when ruler.concurrency allows, with the timeout and the memory budget. It does
// nothing if ctx ends first.
func (w *worker) withLimits(ctx context.Context, query func(context.Context)) {
	leave, err := w.turns.Enter(ctx, string(w.id))
	if err != nil {
		return
	}
	defer leave()
	if ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeoutCause(tenant.NewContext(w.queryContext(ctx), w.id), w.cfg.Timeout, errTimeout)
	defer cancel()
	ctx, release := w.o.Memory.Account(ctx)
	defer release()
	query(ctx)
}

// snapshot returns a copy of the current state.
func (w *worker) snapshot() *state {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	return w.state.clone()
}

// keepOnly adapts the state to a set of rules.
func (w *worker) keepOnly(rules *tenantRules, watched map[string]*watchedRule) {
	definitions, of := w.definitionsOf(rules), w.o.Limits.Of(w.id)
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	for key, r := range w.state.Late {
		if watched[key] == nil || watched[key].query(of) != r.Query {
			w.forgetPast(key)
		}
	}
	if len(watched) == 0 {
		w.state.Tally = nil
	}
	w.followEdits(definitions)
	signal(w.urgent)
}

// expireLedgers removes the ledgers that no objective has used for ledgerGrace. While ruler.path is no longer set, they
// stay for as long as any window could include them.
func (w *worker) expireLedgers(ctx context.Context, rules *tenantRules) {
	needed := byIndicator(rules.Objectives)
	w.stateMu.Lock()
	w.state.HadFiles = w.state.HadFiles || w.cfg.Path != "" && len(needed) > 0
	w.stateMu.Unlock()
	s := w.snapshot()
	grace := ledgerGrace
	if s.HadFiles && w.cfg.Path == "" {
		grace = objective.MaxWindow
	}
	for key, l := range s.Ledgers {
		if needed[key] == nil && w.o.Clock.Passed(ctx, l.To.Time(), grace) {
			w.stateMu.Lock()
			delete(w.state.Ledgers, key)
			w.stateMu.Unlock()
			signal(w.urgent)
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
