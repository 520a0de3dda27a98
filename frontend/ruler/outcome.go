package ruler

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/internal/mask"
)

const (
	// notEvaluated is the name of the alert about a rule that has been failing for failingFor.
	notEvaluated = "ClewRuleNotEvaluated"
	failingFor   = 5 * time.Minute
	maxErrorText = 1024
)

var (
	errTimeout    = errors.New("it took longer than ruler.timeout: simplify the query, or raise the timeout")
	errIncomplete = errors.New("the answer is incomplete")
)

// outcome is the result of one evaluation of a rule.
type outcome struct {
	key, group, name string
	timing
	at     time.Time // the evaluation time
	offset time.Duration
	took   time.Duration
	found  []alert
	// doubts says which of the alerts that were not found may not have recovered, by alert.id.
	doubts map[string]doubt
	// omission is the value for ruleState.Omission.
	omission string
	err      error
}

// enter applies an outcome to the state, and reports whether it is a success. An error or an incomplete answer
// neither fires nor resolves an alert. If it persists, it becomes an alert itself.
func (w *worker) enter(o outcome) (good bool) {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	old := w.state.rule(o.key)
	rs, now := old, o.at.Add(o.offset)
	rs.Evaluated, rs.Took, rs.Error = time.Now(), o.took, ""
	if o.err == nil {
		active, resolved := o.advance(old.expanded(o.found), o.found, now, o.at.Sub(old.Good))
		active, resolved = applyDoubts(o.doubts, active, resolved)
		if grown := bytesOf(active) - bytesOf(old.Alerts); grown > 0 && w.alertBytes+grown > int64(w.cfg.MaxAlertBytes) {
			o.err = w.tooManyAlerts()
		} else {
			distinguish(active, old.Alerts, old.labelledAt)
			rs.Alerts, rs.Good, rs.Lapsed = active, o.at, false
			rs.Omission, rs.Former = o.omission, outlived(old.Former, active, o.interval)
			w.alertBytes += grown
			w.resolve(o.key, resolved)
		}
	}
	result := "ok"
	var failing, resolved []alert
	if o.err != nil {
		if result = "failed"; errors.Is(o.err, errIncomplete) {
			result = "incomplete"
		}
		rs.Error = errorText(o.err)
		failing = []alert{{Value: 1, Labels: map[string]string{model.AlertNameLabel: notEvaluated, "rule": o.name, "rule_group": o.group, "severity": "warning"},
			Annotations: map[string]string{"summary": fmt.Sprintf("Rule %s cannot be evaluated. Its alerts neither fire nor resolve.", o.name), "description": rs.Error}}}
	}
	rs.Failing, resolved = timing{interval: o.interval, hold: failingFor}.advance(old.Failing, failing, rs.Evaluated, rs.Evaluated.Sub(old.Evaluated))
	w.resolve(o.key, resolved)
	w.state.Rules[o.key] = &rs
	w.m.evaluations.WithLabelValues(string(w.id), result).Inc()
	w.logChanges(&o, &old, &rs)
	return o.err == nil
}

// errorText returns an error as it is stored. It may quote labels, and is sent.
func errorText(err error) string {
	return strings.ToValidUTF8(mask.Shortened(err.Error(), maxErrorText-len("…")), "")
}

// raise applies withRaised to the alerts that an outcome has found. stateMu is held.
func (w *worker) raise(o *outcome, most time.Duration) error {
	if len(o.found) == 0 {
		return nil
	}
	old := w.state.rule(o.key)
	rs := old
	rs.Alerts = withRaised(old.Alerts, o.found, time.Now().Truncate(time.Millisecond), most)
	grown := bytesOf(rs.Alerts) - bytesOf(old.Alerts)
	if grown > 0 && w.alertBytes+grown > int64(w.cfg.MaxAlertBytes) {
		return w.tooManyAlerts()
	}
	distinguish(rs.Alerts, old.Alerts, old.labelledAt)
	w.alertBytes += grown
	w.state.Rules[o.key] = &rs
	w.logChanges(o, &old, &rs)
	return nil
}

// distinguish gives the alerts that have just fired an ID of their own, because a rule that is removed and added
// again can fire twice at one evaluation time. It adds a random part of a millisecond to FiredAt, which is a part
// of the ID. No alert fires before earliest, although the first evaluation of a rule is for a time before it existed.
func distinguish(active, old []alert, earliest time.Time) {
	fired := map[string]bool{}
	for i := range old {
		fired[old[i].id()] = old[i].firing()
	}
	for i := range active {
		if a := &active[i]; a.firing() && !fired[a.id()] {
			a.FiredAt = later(a.FiredAt, earliest.Truncate(time.Millisecond)).Add(1 + rand.N(time.Millisecond-1))
		}
	}
}

func (r *Ruler) tooManyAlerts() error {
	return fmt.Errorf("the alerts of the tenant would have more than %s (ruler.max_alert_bytes): aggregate the series, or shorten the annotations", r.cfg.MaxAlertBytes)
}

// logChanges logs what has changed in the state of a rule, and requests a save.
func (w *worker) logChanges(o *outcome, old, rs *ruleState) {
	switch { // rate limited, because after a start all rules fail for the same reason
	case rs.Error != "" && rs.Error != old.Error && w.logLimit.Allow(string(w.id)+rs.Error):
		w.log.Warn("rule cannot be evaluated; its alerts stay as they are", "group", o.group, "rule", o.name, "err", rs.Error)
	case rs.Error == "" && old.Error != "" && w.logLimit.Allow(string(w.id)+" after "+old.Error):
		w.log.Info("rule evaluation has recovered", "group", o.group, "rule", o.name)
	}
	same := func(a, b alert) bool { return a.ActiveAt.Equal(b.ActiveAt) && a.firing() == b.firing() }
	changed := !slices.EqualFunc(old.Alerts, rs.Alerts, same)
	if changed {
		firing := 0
		for i := range rs.Alerts {
			if rs.Alerts[i].firing() {
				firing++
			}
		}
		w.log.Info("alerts changed", "group", o.group, "rule", o.name, "firing", firing, "pending", len(rs.Alerts)-firing)
	}
	if signal(w.changed); changed || old.Evaluated.IsZero() || old.Lapsed != rs.Lapsed || !slices.EqualFunc(old.Failing, rs.Failing, same) {
		signal(w.urgent)
	}
}

// resolve adds alerts of a rule to the history and to the list for the feed. Entries of that list that are
// too old or exceed the size limit are dropped, and expire in Alertmanager. stateMu is held.
func (w *worker) resolve(key string, alerts []alert) {
	w.addToHistory(key, alerts)
	list := w.state.Resolved
	for _, a := range alerts {
		a.ResolvedAt = time.Now() // the evaluation time may be long ago
		if a.Labels[model.AlertNameLabel] != notEvaluated {
			a.Former = w.state.rule(key).Former
		}
		list = append(list, a)
	}
	var size int64
	if len(alerts) > 0 {
		size = bytesOf(list)
		signal(w.urgent)
	}
	for len(list) > 0 && (size > int64(w.cfg.MaxAlertBytes) || time.Since(list[0].ResolvedAt) > validity) {
		size, list[0] = size-list[0].bytes(), alert{}
		list = list[1:]
	}
	w.state.Resolved = list
}
