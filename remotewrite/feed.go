package remotewrite

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage/failpoint"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// headStart is how long before their first round the counters of a tenant begin. A new tenant is
	// found when its first block is stored, and must not lose what came before.
	headStart = 30 * time.Minute
	// idleAfter is how long series without calls get samples. With the next call they go on where they were.
	idleAfter = time.Hour
	// fresh is the age up to which no receiver refuses a sample for it, and exemplars are looked for.
	fresh = 10 * time.Minute
)

// feed is the remote write of one tenant to one target, while this process does it.
type feed struct {
	counter
	w      *Writer
	to     *destination
	state  *duty.State
	sender *sender
	log    *slog.Logger
	batch  batch

	rounds      int
	unsaved     bool // the store has an earlier time than the ledger
	overflowing bool

	uncounted, late, unshown, unstored errorStreak
}

// work is duty.Duty.Work.
func (d *destination) work(ctx context.Context, id tenant.ID, state *duty.State) error {
	log := d.w.o.Logger.With("target", d.name, "tenant", id)
	f := &feed{counter: counter{source: d.w.o.Source, tenant: id}, w: d.w, to: d, state: state, sender: d.newSender(id, log), log: log,
		uncounted: errorStreak{log: log, begins: "remote write cannot count all spans; samples wait", ends: "remote write counts all spans again"},
		late:      errorStreak{log: log, begins: "remote write cannot count all late spans; it is tried again", ends: "remote write counts late spans again", recoverAfter: time.Hour},
		unshown:   errorStreak{log: log, begins: "remote write finds no exemplars; samples go without", ends: "remote write finds exemplars again"},
		unstored:  errorStreak{log: log, begins: "remote write cannot save its counters; samples wait", ends: "remote write saves its counters again"},
	}
	defer d.w.m.forget(d.name, id)
	if err := f.load(ctx); err != nil {
		return err
	}
	// Whoever saved these may have died before sending them. To get them twice does no harm.
	f.report()
	err := f.sendValues(ctx, nil)
	for err == nil {
		f.report()
		var at time.Time
		if at, err = f.waitForRound(ctx); err == nil {
			err = f.round(ctx, at)
		}
	}
	return err
}

func (f *feed) load(ctx context.Context) error {
	data, version, err := f.state.Load(ctx, stateVersion)
	if err == nil && version > 0 {
		if f.ledger, err = decodeLedger(data); err == nil {
			return nil
		}
	}
	begin := time.Now().Add(-f.w.cfg.Delay)
	switch {
	case err == nil:
		begin = begin.Add(-headStart)
	case errors.Is(err, duty.ErrDamaged), errors.Is(err, errState):
		f.log.Error("the counters of remote write are lost, and begin at 0 again", "err", err)
		begin = begin.Add(time.Minute) // behind all samples that were sent
	default:
		return err
	}
	f.ledger = newLedger(minutes.Of(begin))
	return f.save(ctx)
}

// waitForRound returns the time of the next samples, when it has come: a minute on while there is a backlog.
func (f *feed) waitForRound(ctx context.Context) (time.Time, error) {
	cfg, last := &f.w.cfg, time.UnixMilli(f.at)
	for {
		now := time.Now().Add(-cfg.Delay)
		if newest := now.Truncate(cfg.Interval); newest.After(last) {
			next := max(minutes.Of(last)+1, minutes.Of(now.Add(-cfg.MaxBacklog))).Time()
			return slices.MinFunc([]time.Time{newest, next}, time.Time.Compare), ctx.Err()
		}
		if err := sleep(ctx, now.Truncate(cfg.Interval).Add(cfg.Interval).Sub(now)); err != nil {
			return last, err
		}
	}
}

// round counts the spans of the minutes before a time, saves the counters, and sends them.
func (f *feed) round(ctx context.Context, at time.Time) error {
	shown, err := f.count(ctx, at)
	if err != nil {
		return err
	}
	if err := f.wake(ctx); err != nil {
		return err
	}
	before, sending := f.at, false
	var ended []*entry
	for _, e := range f.entries {
		sending = sending || e.active
		switch {
		case !e.active:
		case e.total.exceeds(e.sent):
			for i, v := range e.total {
				e.sent[i] = max(e.sent[i], v)
			}
			e.idleSamples = 0
		case time.Duration(e.idleSamples)*f.w.cfg.Interval > idleAfter:
			e.active, ended = false, append(ended, e)
		}
	}
	f.forget()
	f.at, f.unsaved = at.UnixMilli(), true
	if !sending {
		return nil // an idle tenant costs no writes
	}
	if err := f.save(ctx); err != nil {
		return err
	}
	failpoint.Reach("remote-write-saved")
	// The marker leaves the time of this round free for a sample with which the series wakes in the next.
	if err := f.sendAll(ctx, ended, before+1, nil, true, func([]*entry, bool) {}); err != nil {
		return err
	}
	return f.sendValues(ctx, shown)
}

// count tries until the minutes before a time are counted, and returns exemplars of the last one.
func (f *feed) count(ctx context.Context, at time.Time) (shown map[*entry]*exemplar, err error) {
	for pause := firstRetry; ; pause = min(2*pause, lastRetry) {
		select {
		case f.w.counting <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		shown, err = f.countOnce(ctx, at)
		<-f.w.counting
		if err == nil {
			return shown, nil
		}
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

func (f *feed) countOnce(ctx context.Context, at time.Time) (shown map[*entry]*exemplar, err error) {
	note := func(t *errorStreak, step string, err error) {
		if ctx.Err() != nil {
			return
		}
		if t.note(err); err != nil {
			f.w.m.failed.WithLabelValues(f.to.name, string(f.tenant), step).Inc()
		}
	}
	target, metrics := f.to.client.Load(), f.w.o.Limits(f.tenant).Metrics
	f.maxSeries = target.MaxSeries
	if fields, names := metrics.Dimensions(); f.useAttributes(metrics.Attributes, fields, names) && len(f.entries) > 0 {
		f.log.Info("operations have other labels from now on", "attributes", metrics.Attributes)
	}
	last, to := f.edges[0], minutes.Of(at)
	impatient := !f.uncounted.since.IsZero() && time.Since(f.uncounted.since) >= f.w.cfg.MaxWait
	gap, err := f.advance(ctx, to, impatient)
	if err != nil {
		note(&f.uncounted, "count", err)
		return nil, err
	}
	note(&f.uncounted, "count", gap)
	note(&f.late, "late", f.lookBack(ctx, f.rounds, f.w.latenessOf(f.tenant)))
	f.rounds++
	if wanted := target.Exemplars == nil || *target.Exemplars; wanted && to > last && f.spans(lastMinute) > 0 && f.isFresh(at.UnixMilli()) {
		shown, err = f.exemplars(ctx, to-1)
		note(&f.unshown, "exemplars", err)
	}
	return shown, nil
}

func (f *feed) isFresh(at int64) bool { return time.Since(time.UnixMilli(at)) < f.w.cfg.Delay+fresh }

// wake sends a first sample of the series that have calls and get none: with the value before these
// calls, 0 for a new one, or increase() would miss them. It has the time of the last saved round, in which
// the series had none. So it cannot contradict what another owner sends, and needs no saving itself.
func (f *feed) wake(ctx context.Context) error {
	var waking []*entry
	for _, e := range f.entries {
		if !e.active && e.total.exceeds(e.sent) {
			if waking = append(waking, e); e.sent[atCalls] == 0 {
				e.created = f.at
			}
		}
	}
	if len(waking) > 0 && f.unsaved {
		if err := f.save(ctx); err != nil {
			return err
		}
	}
	return f.sendAll(ctx, waking, f.at, nil, false, func(part []*entry, taken bool) {
		for _, e := range part {
			e.active = taken
		}
	})
}

func (f *feed) sendValues(ctx context.Context, shown map[*entry]*exemplar) error {
	active := slices.DeleteFunc(slices.Clone(f.entries), func(e *entry) bool { return !e.active })
	return f.sendAll(ctx, active, f.at, shown, false, func(part []*entry, taken bool) {
		for _, e := range part {
			if e.idleSamples++; !taken {
				e.idleSamples = 0
			}
		}
	})
}

// sendAll sends what some entries have as sent, or stale markers, and tells done of each request. Samples
// count as taken unless a later one may fare better: not if the receiver has something against a series.
func (f *feed) sendAll(ctx context.Context, entries []*entry, at int64, shown map[*entry]*exemplar, stale bool, done func(part []*entry, taken bool)) error {
	for len(entries) > 0 {
		f.batch.reset()
		n := 0
		for ; n < len(entries) && len(f.batch.samples)+seriesOf(entries[n].subject) <= maxSamples; n++ {
			f.batch.add(entries[n], at, shown[entries[n]])
		}
		for i := 0; stale && i < len(f.batch.samples); i++ {
			f.batch.samples[i].value = staleMarker
		}
		refusal, err := f.sender.send(ctx, f.batch.samples)
		if err != nil {
			return err
		}
		done(entries[:n], refusal == nil || refusal.ofSamples() && f.isFresh(at))
		entries = entries[n:]
	}
	return nil
}

// save tries until the ledger is in the store, or cannot be this process's any more.
func (f *feed) save(ctx context.Context) error {
	data := f.encode()
	for pause := firstRetry; ; pause = min(2*pause, lastRetry) {
		err := f.state.Save(ctx, stateVersion, data)
		if ctx.Err() != nil || errors.Is(err, duty.ErrTakenOver) || errors.Is(err, duty.ErrTooLarge) {
			return errors.Join(err, ctx.Err())
		}
		if f.unstored.note(err); err == nil {
			f.unsaved = false
			return nil
		}
		f.w.m.failed.WithLabelValues(f.to.name, string(f.tenant), "save").Inc()
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// report shows how far the feed is.
func (f *feed) report() {
	m, name, id := f.w.m, f.to.name, string(f.tenant)
	var calls float64
	for _, s := range subjects {
		if e := f.overflow(s); e != nil {
			calls += e.tier[lastMinute][atCalls]
		}
	}
	m.reached.WithLabelValues(name, id).Set(float64(f.at)/1e3 + f.w.cfg.Delay.Seconds())
	m.series.WithLabelValues(name, id).Set(float64(f.series))
	m.overflow.WithLabelValues(name, id).Set(calls)
	if calls > 0 && !f.overflowing {
		f.log.Warn(`some calls have no series of their own, and count in those with metric_overflow="true": raise max_series, or have fewer and shorter names and attributes`, "series", f.series, "max_series", f.maxSeries)
	}
	f.overflowing = calls > 0 || f.overflowing && (f.overflow(minutes.Operations) != nil || f.overflow(minutes.Edges) != nil)
}
