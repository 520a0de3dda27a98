package remotewrite

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// idleAfter is how long a series without calls gets samples. With the next call it continues from its
	// last value.
	idleAfter = time.Hour
	// freshFor is the age up to which no receiver rejects a sample as too old. Older rounds get no exemplars.
	freshFor = 10 * time.Minute
	// recountInterval is how often all tiers are counted again, also for an idle tenant.
	recountInterval = time.Hour
)

// feed is the remote write of one tenant to one target, while this process owns the tenant.
type feed struct {
	counter
	w      *Writer
	to     *destination
	state  *duty.State
	sender *sender
	log    *slog.Logger
	batch  batch
	purges *purgeRequests

	rounds      int
	recounted   time.Time // when all tiers were last counted
	wasIdle     bool      // idle() in the last round
	overflowing bool

	// Sample times, in milliseconds.
	savedAt        int64 // of the stored state
	sentAt         int64 // of the last finished round
	inheritedUntil int64 // an earlier feed may have sent samples up to here
	savedIdle      bool  // idle() of the stored state
	markedKey      string
	markedAt       int64 // of the watermark

	countErrors, lateErrors, exemplarErrors, saveErrors loglimit.Streak
}

// work is duty.Duty.Work.
func (d *destination) work(ctx context.Context, id tenant.ID, state *duty.State) error {
	log := d.w.o.Logger.With("target", d.name, "tenant", id)
	f := &feed{counter: counter{source: d.w.o.Source, tenant: id}, w: d.w, to: d, state: state, sender: d.newSender(id, log), log: log, purges: d.purgeRequests(id),
		countErrors:    warnings(log, "remote write cannot count all spans; samples are delayed", "remote write counts all spans again", 0),
		lateErrors:     warnings(log, "remote write cannot count all late spans; retrying", "remote write counts late spans again", time.Hour),
		exemplarErrors: warnings(log, "remote write cannot find exemplars; samples are sent without them", "remote write finds exemplars again", 0),
		saveErrors:     warnings(log, "remote write cannot save its counters; samples are delayed", "remote write saves its counters again", 0),
	}
	defer d.w.m.forget(d.name, id)
	began := time.Now()
	err := f.resume(ctx)
	for {
		if errors.Is(err, errReceiverAhead) {
			err = f.reset(ctx, time.Now(), err)
		}
		if err != nil {
			break
		}
		f.sentAt = f.at
		if f.mayStop(began) {
			d.forgetPurges(f)
			return duty.Idle(time.Time{})
		}
		f.report()
		var at time.Time
		if at, err = f.waitForRound(ctx); err == nil {
			err = f.round(ctx, f.skipEmptyBacklog(ctx, at))
		}
	}
	if errors.Is(err, duty.ErrTakenOver) && f.savedAt > 0 {
		f.leaveProgress()
	}
	return err
}

// waitForRound waits until the next samples are due and returns their time. A backlog advances by minutes.
func (f *feed) waitForRound(ctx context.Context) (time.Time, error) {
	cfg, last := &f.w.cfg, time.UnixMilli(f.at)
	for {
		now := time.Now().Add(-cfg.Delay)
		if newest := now.Truncate(cfg.Interval); newest.After(last) {
			next := max(rollups.Of(last)+1, rollups.Of(now.Add(-cfg.MaxBacklog))).Time()
			return slices.MinFunc([]time.Time{newest, next}, time.Time.Compare), ctx.Err()
		}
		select {
		case <-ctx.Done():
			return last, ctx.Err()
		case <-f.purges.wake:
			if err := f.purge(ctx); err != nil {
				return last, err
			}
		case <-time.After(now.Truncate(cfg.Interval).Add(cfg.Interval).Sub(now)):
		}
	}
}

// round counts the spans of the minutes before a time, saves the counters, and sends them.
func (f *feed) round(ctx context.Context, at time.Time) error {
	kindsBefore := f.kinds
	counted, err := f.count(ctx, at)
	if err != nil {
		return err
	}
	f.settleMoves()
	f.fitState()
	var switched []*entry // that get other kinds of histograms
	if f.kinds != kindsBefore {
		switched = f.activeEntries()
	}
	if err := f.sendFirst(ctx, switched, f.kinds&^kindsBefore, nil); err != nil {
		return err
	}
	if err := f.activate(ctx); err != nil {
		return err
	}
	ended := slices.DeleteFunc(f.evicted, func(e *entry) bool { return f.byID[e.id] != nil && f.byID[e.id].active })
	before, sending := f.at, len(ended) > 0
	f.evicted = nil
	for _, e := range f.entries {
		sending = sending || e.active
		switch {
		case !e.active:
		case e.total.exceeds(e.sent):
			e.sent.raiseTo(e.total)
			e.idleSamples = 0
		case time.Duration(e.idleSamples)*f.w.cfg.Interval > idleAfter:
			e.active, ended = false, append(ended, e)
		}
	}
	f.forget(uint32(f.w.latenessOf(f.tenant) / f.w.cfg.Interval))
	f.at, f.wasIdle = at.UnixMilli(), f.idle()
	if !sending {
		return nil
	}
	// Repeating the saved values needs no save. The conditional write also stops a process that has lost the
	// tenant, so it is skipped only if the spans show that another owner cannot have higher values.
	if !counted.unchanged || !f.savedIdle || !f.wasIdle || len(ended)+len(switched) > 0 {
		if err := f.save(ctx); err != nil {
			return err
		}
		failpoint.Reach("remote-write-saved")
	}
	// The marker leaves this round's time free for the sample with which a series may resume in the next.
	if err := f.sendAll(ctx, ended, sampling{at: before + 1, kinds: f.kinds, stale: true}, nil); err != nil {
		return err
	}
	if err := f.sendAll(ctx, slices.Concat(switched, ended), sampling{at: before + 1, kinds: kindsBefore &^ f.kinds, stale: true}, nil); err != nil {
		return err
	}
	return f.sendValues(ctx, counted.exemplars)
}

// idle reports whether the receiver has had the current value of every active series for a minute. A state
// of which that is true tells the next owner that more samples may have followed without a save.
func (f *feed) idle() bool {
	return !slices.ContainsFunc(f.entries, func(e *entry) bool { return e.active && time.Duration(e.idleSamples)*f.w.cfg.Interval < time.Minute })
}

// countResult is what a round has found besides the counts.
type countResult struct {
	exemplars map[*entry]*exemplar // of the last minute
	unchanged bool                 // no span has arrived, in any tier
}

// count retries until the minutes before a time are counted.
func (f *feed) count(ctx context.Context, at time.Time) (countResult, error) {
	retry := wait.Backoff{First: firstRetry, Max: lastRetry}
	for {
		select {
		case f.w.counting <- struct{}{}:
		case <-ctx.Done():
			return countResult{}, ctx.Err()
		}
		out, err := f.countOnce(ctx, at)
		<-f.w.counting
		if err == nil {
			return out, nil
		}
		if !retry.Sleep(ctx) {
			return out, ctx.Err()
		}
	}
}

func (f *feed) countOnce(ctx context.Context, at time.Time) (out countResult, err error) {
	note := func(s *loglimit.Streak, step string, err error) {
		if ctx.Err() != nil {
			return
		}
		if s.Note(err); err != nil {
			f.w.m.failed.WithLabelValues(f.to.name, string(f.tenant), step).Inc()
		}
	}
	target, metrics := f.to.client.Load(), &f.w.o.Limits(f.tenant).Metrics
	failingSince := f.countErrors.Since()
	acceptGap := !failingSince.IsZero() && time.Since(failingSince) >= f.w.cfg.MaxWait
	if metrics.Weighted {
		if err := f.switchToWeights(ctx, acceptGap); err != nil {
			note(&f.countErrors, "count", err)
			return out, err
		}
	}
	if f.configure(&target.Target, metrics) && len(f.entries) > 0 {
		f.log.Info("the settings of span metrics have changed; they apply from the next minute", "attributes", metrics.Attributes, "weighted", metrics.Weighted,
			"histograms", target.Histograms, "name_label", target.NameLabel, "namespace_labels", target.NamespaceLabels)
	}
	last, to := f.edges[0], rollups.Of(at)
	if time.Since(f.recounted) >= recountInterval-f.w.cfg.Interval/2 {
		f.rounds = 0
	} else if f.wasIdle && f.skipIfUnchanged(ctx, to) {
		note(&f.countErrors, "count", nil)
		f.rounds++
		return countResult{unchanged: true}, nil
	}
	gap, err := f.advance(ctx, to, acceptGap)
	if errors.Is(err, errOtherRules) { // the ledger has adopted them
		gap, err = f.advance(ctx, to, acceptGap)
	}
	if err != nil {
		note(&f.countErrors, "count", err)
		return out, err
	}
	note(&f.countErrors, "count", gap)
	if f.rounds%agingStep == 0 {
		f.recounted = time.Now()
	}
	note(&f.lateErrors, "late", f.lookBack(ctx, f.rounds, f.w.latenessOf(f.tenant)))
	f.rounds++
	if wanted := target.Exemplars == nil || *target.Exemplars; wanted && to > last && f.spans(lastMinute).calls > 0 && f.isFresh(at.UnixMilli()) {
		out.exemplars, err = f.exemplars(ctx, to-1)
		note(&f.exemplarErrors, "exemplars", err)
	}
	return out, nil
}

func (f *feed) isFresh(at int64) bool { return time.Since(time.UnixMilli(at)) < f.w.cfg.Delay+freshFor }

// activate sends a first sample for each inactive series that has new calls. It has the value from before
// these calls, 0 for a new series, because increase() would miss them otherwise. Its time is that of the last
// saved round, in which the series had no sample, so it cannot contradict what another owner sends.
func (f *feed) activate(ctx context.Context) error {
	var starting []*entry
	for _, e := range f.entries {
		if !e.active && e.total.exceeds(e.sent) {
			if starting = append(starting, e); e.sent.calls() == 0 {
				e.created = f.at
			}
		}
	}
	return f.sendFirst(ctx, starting, f.kinds, func(part []*entry, accepted bool) {
		for _, e := range part {
			e.active = accepted
		}
	})
}

// sendFirst sends samples for the time of the last round, to series that had none then.
func (f *feed) sendFirst(ctx context.Context, entries []*entry, kinds seriesKinds, done func(part []*entry, accepted bool)) error {
	if len(entries) > 0 && f.savedAt != f.at {
		if err := f.save(ctx); err != nil {
			return err
		}
	}
	return f.sendAll(ctx, entries, sampling{at: f.at, kinds: kinds}, done)
}

func (f *feed) activeEntries() []*entry {
	return slices.DeleteFunc(slices.Clone(f.entries), func(e *entry) bool { return !e.active })
}

func (f *feed) sendValues(ctx context.Context, exemplars map[*entry]*exemplar) error {
	return f.sendAll(ctx, f.activeEntries(), sampling{at: f.at, kinds: f.kinds, exemplars: exemplars}, func(part []*entry, accepted bool) {
		for _, e := range part {
			if e.idleSamples++; !accepted {
				e.idleSamples = 0
			}
		}
	})
}

// sendAll sends the sent values of some entries, or stale markers, and calls done, if not nil, after each request.
// Rejected samples count as accepted if later ones would be rejected too, as when a label is invalid.
func (f *feed) sendAll(ctx context.Context, entries []*entry, what sampling, done func(part []*entry, accepted bool)) error {
	for len(entries) > 0 && what.kinds != 0 {
		f.batch.reset()
		n := 0
		for room := maxSamples; n < len(entries); n++ {
			// A native histogram takes about as many bytes as a classic one.
			if room -= (what.kinds | classicHistograms).seriesOf(entries[n].subject); room < 0 {
				break
			}
			f.batch.add(entries[n], what)
		}
		refusal, err := f.sender.send(ctx, f.batch.samples)
		if err != nil {
			return err
		}
		if refusal != nil && refusal.outOfOrder() && what.at <= f.inheritedUntil {
			return errReceiverAhead
		}
		f.sender.account(len(f.batch.samples), refusal)
		if done != nil {
			done(entries[:n], refusal == nil || refusal.accepted || refusal.rejectsSamples() && f.isFresh(what.at))
		}
		entries = entries[n:]
	}
	return nil
}

// save stores the ledger, and then the watermark if that is due.
func (f *feed) save(ctx context.Context) error {
	write := func() error {
		data := f.encode()
		return f.retryStore(ctx, func() error { return f.state.Save(ctx, stateVersion, data) })
	}
	err := write()
	if errors.Is(err, duty.ErrTooLarge) && len(f.parked) > 0 {
		clear(f.parked)
		err = write()
	}
	if err != nil {
		return err
	}
	// An idle state is not sent again when it is loaded, so the receiver cannot show that it is outdated.
	endsIdle := f.savedIdle && !f.idle()
	f.savedAt, f.savedIdle = f.at, f.idle()
	return f.writeWatermark(ctx, endsIdle)
}

// retryStore retries a write until it succeeds or cannot succeed.
func (f *feed) retryStore(ctx context.Context, write func() error) error {
	retry := wait.Backoff{First: firstRetry, Max: lastRetry}
	for {
		err := write()
		if ctx.Err() != nil || errors.Is(err, duty.ErrTakenOver) || errors.Is(err, duty.ErrTooLarge) {
			return errors.Join(err, ctx.Err())
		}
		f.saveErrors.Note(err)
		if err == nil {
			return nil
		}
		f.w.m.failed.WithLabelValues(f.to.name, string(f.tenant), "save").Inc()
		if !retry.Sleep(ctx) {
			return ctx.Err()
		}
	}
}

// report updates the gauges, and warns when calls begin to overflow.
func (f *feed) report() {
	m, name, id := f.w.m, f.to.name, string(f.tenant)
	var calls float64
	var most *entry // the overflow with the most calls
	for _, e := range f.entries {
		if e.level == ownSeries {
			continue
		}
		if calls += e.tier[lastMinute].calls(); most == nil || e.tier[lastMinute].calls() > most.tier[lastMinute].calls() {
			most = e
		}
	}
	m.reached.WithLabelValues(name, id).Set(float64(f.at)/1e3 + f.w.cfg.Delay.Seconds())
	m.series.WithLabelValues(name, id).Set(float64(f.series))
	m.overflow.WithLabelValues(name, id).Set(calls)
	if calls > 0 && !f.overflowing {
		f.log.Warn(`too many series; some calls are counted in the series with metric_overflow="true": raise max_series, leave out name_label, or use fewer and shorter operations and attributes`,
			"series", f.series, "max_series", f.to.client.Load().MaxSeries, "service", valueOf(most.labels, "service"))
	}
	f.overflowing = calls > 0 || f.overflowing && most != nil
}
