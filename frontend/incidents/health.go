package incidents

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// minStall is the shortest time without a finished round that is reported. A restart takes less.
const minStall = 3 * time.Minute

// The limits on incidents, as the metric names them.
const (
	limitOpen         = "open_incidents"
	limitFindings     = "findings"
	limitEnvironments = "environments"
	limitBytes        = "bytes"
)

// limitEffects has what the log says of each limit.
var limitEffects = map[string]error{
	limitOpen:         errors.New(tooManyOpen.Text),
	limitFindings:     errors.New("an environment has more problems than one round follows, so those with the least impact get no incident"),
	limitEnvironments: errors.New("there are more environments than one round examines, so some get no incidents: temporary ones first, then the least busy, and production last"),
	limitBytes:        errors.New("the stored incidents have reached findings.max_bytes, so ended ones are removed"),
}

var historyUnread = findings.NewLack(findings.LackStalled, "the stored incidents cannot be read, so new ones may be neither stored nor sent")

// limitsOf returns the limits that have left findings out of a detection.
func limitsOf(a *findings.Answer) (limits []string) {
	if a.Lacks.Has(findings.LackMoreFindings) || a.Lacks.Has(findings.LackIncidentLimit) {
		limits = append(limits, limitFindings)
	}
	if a.Lacks.Has(findings.LackEnvironmentsOmitted) {
		limits = append(limits, limitEnvironments)
	}
	return limits
}

// failuresOf returns what a detection could not read or check. An incident that it has not found may then go on.
func failuresOf(a *findings.Answer) (failures []error) {
	if !a.Completeness.Complete() {
		failures = append(failures, errors.New("some spans cannot be read, so no incident is opened for missing calls"))
	}
	for _, l := range a.Lacks {
		if l.Kind == findings.LackCheckFailed || l.Kind == findings.LackNotExamined {
			failures = append(failures, errors.New(l.Text))
		}
	}
	return failures
}

// reportLimits counts and logs the limits that a round has reached.
func (w *worker) reportLimits(limits []string) {
	var effects []error
	for _, limit := range limits {
		w.limited.WithLabelValues(limit).Inc()
		effects = append(effects, limitEffects[limit])
	}
	w.limitLog.Note(effects...)
}

// stallAfter returns the time in which a tenant's next round must have finished, even if one in between fails.
func (k *Keeper) stallAfter(notifies bool) time.Duration {
	interval := k.cfg.HistoryInterval
	if notifies {
		interval = k.cfg.Interval
	}
	return max(2*interval+k.cfg.Timeout, minStall)
}

// notifies reports whether the incidents of a tenant are sent to anybody.
func (k *Keeper) notifies(id tenant.ID) bool {
	return k.o.Limits(id).Findings.Notify && k.o.Notifier.Notifies(id)
}

// warningsOf returns what keeps the present problems of a tenant from being stored and sent, whichever process owns it.
// s must have all open incidents.
func (k *Keeper) warningsOf(id tenant.ID, s *state) (warnings findings.Lacks) {
	finished := time.UnixMilli(s.Finished)
	notifies := k.notifies(id)
	expectedSince := finished
	if !notifies { // the first round of a new process is not urgent
		expectedSince = later(finished, k.started)
	}
	isStalled := s.Finished != 0 && time.Since(expectedSince) > k.stallAfter(notifies)
	if own, known := k.stalls.Load(id); known { // the state may never have been saved
		finished = own.(time.Time)
		isStalled = true
	}
	if isStalled {
		stalled := findings.NewLack(findings.LackStalled, "detection has not finished a round since %s", finished.UTC().Format("2006-01-02 15:04 UTC"))
		warnings.Add(stalled.So("new incidents may be neither stored nor sent: see the log of the frontends"))
	}
	if s.open() >= maxOpen {
		warnings.Add(tooManyOpen)
	}
	return warnings
}

// lastRounds returns a state with only the times of the last rounds of any process, so that a frontend that crashes in
// each round is reported too. It is empty without notifications: a new worker's first round is then not urgent.
func (k *Keeper) lastRounds(ctx context.Context, id tenant.ID) *state {
	if !k.notifies(id) || take(ctx, k.listTurns) != nil {
		return &state{}
	}
	defer func() { <-k.listTurns }()
	s, _ := load(ctx, duty.NewState(k.o.Store, id, dutyName)) // the first round reports an error
	return &state{Finished: s.Finished, Judged: s.Judged, Retried: s.Retried}
}

// watchdog tells the operator of a worker whose next finished round is overdue. It has a timer of its own, because
// the worker may be waiting for a turn or for the store.
type watchdog struct {
	*worker

	mu    sync.Mutex
	timer *time.Timer
	// raised is the series that counts this worker, or nil.
	raised prometheus.Gauge
}

// expect sets the time of the last finished round.
func (d *watchdog) expect(finished time.Time, notifies bool) {
	by := finished.Add(d.stallAfter(notifies))
	label := "off"
	if notifies {
		label = "on"
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.raised != nil && !by.After(time.Now()) {
		return
	}
	if d.raised != nil {
		d.log.Info("detection has resumed")
	}
	d.clear()
	var timer *time.Timer
	timer = time.AfterFunc(time.Until(by), func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.timer == timer {
			d.raised = d.stalled.WithLabelValues(label)
			d.raised.Inc()
			d.stalls.Store(d.id, finished)
			d.log.Error("detection has stalled; new incidents may be neither stored nor sent")
		}
	})
	d.timer = timer
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.clear()
}

// clear ends the wait and the report. The caller holds mu.
func (d *watchdog) clear() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	if d.raised != nil {
		d.raised.Dec()
		d.raised = nil
		d.stalls.Delete(d.id)
	}
}
