package incidents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// settleTime is how long it takes until every querier hides what a new tombstone has deleted.
	settleTime = 6 * time.Second
	// lateSpans is how late spans may arrive and still add a namespace to a service.
	lateSpans = 10 * time.Minute
	// hourlyInterval is how often findings are looked for that only steps of an hour show.
	hourlyInterval = 15 * time.Minute
	// maxRecomputed limits the incidents that one round computes again after a deletion.
	maxRecomputed = 5
	// causesShare is the part of a round's time after which no more causes are added. The rest is for the detection in
	// the remaining environments.
	causesShare = 2.0 / 3
)

// An incident that has ended without its traces is examined again up to maxRetries times, retryEvery apart. What has
// made a round run out of time may be over by then.
const (
	maxRetries = 3
	retryEvery = 15 * time.Minute
)

func (r *incident) isDueForRetry(now time.Time) bool {
	if !r.Finding.CauseUnread || r.isOpen() || r.isAbsorbed() || r.Retries >= maxRetries {
		return false
	}
	return elapsed(r.Until, now.UnixMilli()) >= time.Duration(r.Retries+1)*retryEvery
}

// errNewDeletion reports findings that may have been computed from data that is now deleted.
var errNewDeletion = errors.New("data was deleted while the incidents were computed")

// worker follows the findings of one tenant. It holds no state between rounds, except for the alerts: each round
// reads the state, which a deletion may have changed, and replaces it with a conditional write.
type worker struct {
	*Keeper
	id     tenant.ID
	object *duty.State
	log    *slog.Logger
	feed   *notify.Feed
	alarm  *alarm
	// unrouted is set while no Alertmanager or route takes the tenant's alerts.
	unrouted             bool
	limitLog, partialLog loglimit.Streak

	// hourlyDue is when the next round looks at steps of an hour.
	hourlyDue time.Time
	// checked is the end, in milliseconds, of the last round that left no faint change unchecked. It is a time
	// because that round may not have been saved.
	checked int64
	// recomputing is set while incidents wait to be computed again.
	recomputing bool
	// settled covers the deletions that the queriers are known to obey.
	settled mark
	// namespaces is as in incident, for the services of the findings at namespacesAt.
	namespaces   map[string][]string
	namespacesAt time.Time
	ages         ages
	downtime     downtime
	alerts       []Alert
	opened       int // its part of the gauge
	// idle is the result of idleTime in the last round, and expiry when the first of its incidents expires, or zero.
	idle   time.Duration
	expiry time.Time
	// reported is the record of the retention that the log knows of.
	reported retention.Limit
}

func (k *Keeper) newWorker(id tenant.ID, object *duty.State) *worker {
	w := &worker{Keeper: k, id: id, object: object, log: k.o.Logger.With("tenant", id)}
	w.feed = w.newFeed()
	w.alarm = &alarm{worker: w}
	w.limitLog = loglimit.Streak{Log: w.log, Level: slog.LevelWarn, RecoverAfter: time.Hour, // that on bytes is reached only now and then
		Failed: "a limit on incidents is reached", Recovered: "no limit on incidents has been reached for an hour"}
	w.partialLog = loglimit.Streak{Log: w.log, Level: slog.LevelWarn, RecoverAfter: lateSpans,
		Failed: "incident detection is incomplete", Recovered: "incident detection is complete again"}
	return w
}

func (k *Keeper) work(ctx context.Context, id tenant.ID, object *duty.State) error {
	w := k.newWorker(id, object)
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { w.feed.Run(ctx) })
	defer func() { k.open.Sub(float64(w.opened)) }()

	failures := loglimit.Streak{Log: w.log, Level: slog.LevelError, Failed: "cannot compute or store incidents; retrying", Recovered: "incidents are computed and stored again"}
	var due time.Time // of the next round without notifications
	if k.o.Notifier.Configured() {
		due = time.Now().Add(rand.N(k.cfg.HistoryInterval)) // spreads the tenants
	}
	stall := &watchdog{worker: w}
	defer stall.stop()
	defer w.alarm.stop()
	last := k.lastRounds(ctx, id)
	finished := time.UnixMilli(cmp.Or(last.Finished, time.Now().UnixMilli()))
	w.downtime = k.downtimeSince(last.lastJudged())
	w.alarm.begin(last)
	for {
		began := time.Now()
		l := k.o.Limits(id).Findings
		w.checkRoutes(l)
		notifies := l.Notify && !w.unrouted
		stall.expect(finished, notifies)
		w.alarm.expect(notifies)
		if notifies || len(w.alerts) > 0 || !began.Before(due) {
			due = began.Add(k.cfg.HistoryInterval)
			err := w.round(ctx, l)
			for tries := 0; errors.Is(err, errNewDeletion) && tries < 3; tries++ {
				err = w.round(ctx, l)
			}
			if ctx.Err() != nil || errors.Is(err, duty.ErrTakenOver) {
				return err
			}
			failures.Note(err)
			k.evaluations.WithLabelValues(outcomeOf(err)).Inc()
			if err == nil {
				finished = time.Now()
				stall.expect(finished, notifies)
			}
			if until, ok := w.pauseUntil(time.Now(), notifies); ok && err == nil {
				return duty.Idle(until)
			}
		}
		pause := k.cfg.HistoryInterval
		if k.o.Notifier.Configured() { // the tenant may turn notifications on
			pause = min(pause, k.cfg.Interval)
		}
		next := began.Add(pause)
		if notifies {
			next = k.nextRound(began, pause)
		}
		if !wait.Sleep(ctx, time.Until(next)) {
			return nil
		}
	}
}

// nextRound returns when the round after one that began at a time is due. Conditions are judged by whole minutes, so a
// round begins just after the spans of one have had time to arrive. It then also sees the first spans of the next.
func (k *Keeper) nextRound(began time.Time, interval time.Duration) time.Time {
	offset := k.o.QueryOffset
	return began.Add(-offset).Truncate(interval).Add(interval + offset + time.Microsecond)
}

// checkRoutes sets w.unrouted, and warns when the notifications of the tenant begin to reach nobody.
func (w *worker) checkRoutes(l limits.Findings) {
	unrouted := l.Notify && !w.o.Notifier.Notifies(w.id)
	if unrouted && !w.unrouted {
		w.log.Warn("incidents are not sent to any Alertmanager or receiver: limits.findings.notify is set, but ruler.alertmanager.urls is empty, and ruler.receivers_file has no route for the tenant")
	}
	w.unrouted = unrouted
}

// round computes the findings once, saves the incidents, and then offers their alerts. Where the findings cannot be
// computed, the incidents stay as they are, and it returns an error after it has done the rest.
func (w *worker) round(ctx context.Context, l limits.Findings) error {
	turns := w.otherTurns
	if l.Notify && !w.unrouted {
		turns = w.urgentTurns
	}
	if err := take(ctx, turns); err != nil {
		return err
	}
	defer func() { <-turns }()
	w.idle = w.idleTime(ctx)
	s, err := w.load(ctx)
	if err != nil {
		return err
	}
	before, err := json.Marshal(s)
	if err != nil {
		return err
	}
	keep := w.applyRetention(ctx, s, l)
	l.Retention = w.retentionOf(l).InEffect(s.Retention)
	if s.Retention != w.reported {
		w.retentionOf(l).Warn(w.log, s.Retention)
		w.reported = s.Retention
	}
	wanted := (l.Notify || l.Retention > 0) && w.idle < dormantAfter
	if wanted || len(s.Incidents) > 0 {
		if err := w.applyDeletions(ctx, s); err != nil {
			return err
		}
	}
	if wanted && s.Retried == 0 && w.alarm.isOverdue() {
		s.Retried = time.Now().UnixMilli()
		if err := w.save(ctx, s, before); err != nil {
			return err
		}
		before = nil
	}
	wasResolved := s.resolvedIDs()
	var reached []string
	var findErr error
	if wanted {
		reached, findErr = w.follow(ctx, s, l)
	} else {
		s.abandon(l)
	}
	w.applyReviews(ctx, s)
	w.noteEvents(ctx, s)
	s.notify(time.Now(), l, !w.unrouted)
	w.noteClock(ctx, s, wasResolved)
	s.expire(time.Now(), keep)
	if err := w.save(ctx, s, before); err != nil {
		return err
	}
	if s.full {
		reached = append(reached, limitBytes)
	}
	w.reportLimits(reached)
	if w.expiry = s.firstEnd(); !w.expiry.IsZero() {
		w.expiry = w.expiry.Add(l.Retention + time.Second)
	}
	w.recomputing = wanted && slices.ContainsFunc(s.Incidents, func(r *incident) bool { return r.Recompute })
	w.publish(s)
	return findErr
}

// follow brings the incidents of a state up to date, and returns the limits that it has reached.
func (w *worker) follow(ctx context.Context, s *state, l limits.Findings) (reached []string, err error) {
	s.Finished = cmp.Or(s.Finished, time.Now().UnixMilli())
	s.Downtime = cmp.Or(w.downtime, s.Downtime)
	o, err := w.observe(ctx, s)
	s.isUnjudged = err != nil || o.isUnjudged
	if err != nil {
		return nil, err
	}
	if !s.isUnjudged {
		s.Judged = time.Now().UnixMilli()
		s.Retried = 0
	}
	s.advance(o)
	for _, r := range o.recomputed {
		r.Recompute = r.Recompute && (o.partial || o.failed[r.Finding.Environment] != nil)
	}
	w.findOwners(ctx, s, l.LabelAttributes, o.at)
	reached = o.limits
	if s.open() >= maxOpen {
		reached = append(reached, limitOpen)
		o.examined.Lacks = append(o.examined.Lacks, lack{Kind: tooManyOpen.Kind, Text: tooManyOpen.Text, From: o.start.UnixMilli(), Until: o.examined.Until})
	}
	s.Examined.update(o, time.Now().Add(-l.Retention))
	if len(o.failed) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(o.failed)))
		return reached, fmt.Errorf("examine the environment %q: %w", name, o.failed[name])
	}
	s.Finished = time.Now().UnixMilli()
	s.Judged = 0
	if w.idle > 0 || !o.hasSpans && s.open() == 0 {
		s.Finished = 0
	}
	return reached, nil
}

func (w *worker) load(ctx context.Context) (*state, error) {
	s, err := load(ctx, w.object)
	if errors.Is(err, duty.ErrDamaged) {
		w.log.Error("the stored incidents are damaged; starting with none", "err", err)
		err = w.object.Save(ctx, version, []byte("{}"))
	}
	return s, err
}

// observe computes the findings that a state may lack: those of the newest minutes, of the last hours if spans
// have arrived late, and some that a deletion has stripped.
func (w *worker) observe(ctx context.Context, s *state) (*observation, error) {
	whole := ctx
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout)
	defer cancel()
	now := time.Now()
	d := w.detector(w.o.Querier, w.id)
	d.ages = &w.ages
	end := now.Add(-w.o.QueryOffset)
	recent := findings.Period{Start: end.Truncate(time.Hour).Add(-time.Hour), End: end}
	if s.Examined.Until == 0 {
		recent.Start = earlier(recent.Start, end.Add(-w.cfg.backlog).Truncate(time.Hour))
	}
	// Spans that arrive after they are counted make a gap, so the count goes first.
	examined, err := d.coverageOf(ctx, recent)
	if err != nil {
		return nil, err
	}
	o := &observation{at: now, hold: w.cfg.ResolveAfter, hasSpans: len(examined.Spans) > 0}
	if o.late, err = s.Examined.gapsIn(ctx, d, recent); err != nil {
		return nil, err
	}
	gaps := append(slices.Clone(o.late), s.Examined.newest(recent))
	for _, r := range slices.Backward(s.Incidents) {
		if r.Recompute && len(o.recomputed) < maxRecomputed {
			o.recomputed, gaps = append(o.recomputed, r), append(gaps, r.period(end))
		}
	}
	if r := s.find(func(r *incident) bool { return r.isDueForRetry(now) }); r != nil {
		r.Retries++
		gaps = append(gaps, r.period(end))
	}
	request := s.request(gaps, end)
	request.Causes = true
	request.IsBackground = true
	request.Cache = w.traces
	request.CausesBy = now.Add(time.Duration(causesShare * float64(w.cfg.Timeout)))
	if s.Examined.Until != 0 {
		request.LastRound = time.UnixMilli(s.Examined.Until)
	}
	if len(gaps) == 1 && s.Examined.Until != 0 { // nothing that the history has is in doubt
		request.Followed = request.LastRound
		request.Checked = w.checked == s.Examined.Until
	}
	request.SkipHourly = request.SkipHourly && now.Before(w.hourlyDue)
	a, err := d.detect(ctx, request)
	if err = cmp.Or(err, whole.Err()); err != nil {
		return nil, err
	}
	o.found = a.Findings
	o.conditions = a.Conditions
	o.isUnjudged = a.Unjudged != nil
	o.failed = a.Failed
	o.partial = !a.Completeness.Complete()
	o.limits = limitsOf(a)
	failures := failuresOf(a)
	w.partialLog.Note(failures...)
	o.cut = len(failures) > 0 || slices.Contains(o.limits, limitFindings)
	if !request.SkipHourly && len(o.failed) == 0 {
		w.hourlyDue = now.Add(hourlyInterval)
	}
	if !a.Unchecked && len(o.failed) == 0 {
		w.checked = examined.Until
	}
	if !o.partial && len(o.failed) == 0 {
		added := findings.Period{Start: later(recent.Start, time.UnixMilli(s.Examined.Until)), End: end}
		for _, gap := range o.late {
			added.Start = earlier(added.Start, gap.Start)
		}
		o.examined, o.start, o.hourly = examined, s.Examined.newest(recent).Start, !request.SkipHourly
		o.examined.Lacks = lacksOf(a, added, o.hourly)
	}
	if err := w.findNamespaces(whole, services(o.found), now); err != nil && whole.Err() == nil {
		w.log.Warn("cannot find the namespaces of services; namespace-restricted users may not see their incidents", "err", err)
	}
	o.namespaces = w.namespaces
	return o, nil
}

// findNamespaces sets w.namespaces for some services. While the services stay the same, it reads only the spans
// that may have arrived since the last time. It has time of its own, because routes may need the label of an alert that
// was found just before a timeout.
func (w *worker) findNamespaces(ctx context.Context, services []string, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout/2)
	defer cancel()
	known, from := w.namespaces, w.namespacesAt.Add(-lateSpans)
	if slices.ContainsFunc(services, func(name string) bool { _, ok := known[name]; return !ok }) {
		known, from = nil, now.Add(-namespaceRange)
	}
	w.namespaces = nil
	found := map[string][]string{}
	if len(services) > 0 {
		a, err := w.o.Querier.Rollups(ctx, w.id, byAttributes(services, []string{semconv.K8sNamespace}, rollups.Of(from.Add(-w.o.QueryOffset)), rollups.Of(now)+1))
		if err != nil {
			return err
		}
		if !a.Completeness.Complete() { // a service may have more
			return errors.New("some spans could not be read")
		}
		for _, s := range a.Series {
			value := s.AttributeValues()[0]
			names := traffic.K8sNamespaces(value)
			if names[0] != value {
				names = append(names, disputed)
			}
			found[s.Service] = append(found[s.Service], names...)
		}
	}
	for _, name := range services {
		found[name] = slices.Compact(slices.Sorted(slices.Values(append(found[name], known[name]...))))
	}
	w.namespaces, w.namespacesAt = found, now
	return nil
}

// applyDeletions waits until the queriers obey all deletions, and applies the new ones to a state.
func (w *worker) applyDeletions(ctx context.Context, s *state) error {
	stones, err := w.o.Tombstones(ctx, w.id)
	if err != nil {
		return err
	}
	if !w.settled.covers(stones) {
		wait.Sleep(ctx, settleTime)
		w.settled, w.namespaces = w.settled.with(stones), nil
		w.ages = ages{}
	}
	return w.erase(ctx, w.id, s, stones)
}

// save stores a state, unless it is the same as before, or data was deleted while it was computed.
func (w *worker) save(ctx context.Context, s *state, before []byte) error {
	data, err := s.encode(time.Now(), int(w.cfg.MaxBytes))
	if err != nil || bytes.Equal(data, before) {
		return err
	}
	if len(s.Incidents) > 0 { // only incidents can quote deleted data
		stones, err := w.o.Tombstones(ctx, w.id)
		if err != nil {
			return err
		}
		if !w.settled.covers(stones) {
			return errNewDeletion
		}
	}
	return w.object.Save(ctx, version, data)
}

// publish acts on a state that is saved.
func (w *worker) publish(s *state) {
	open := s.open()
	w.open.Add(float64(open - w.opened))
	w.opened, w.alerts = open, w.alertsOf(s, time.Now())
	w.alarm.offer(s, w.alerts)
}
