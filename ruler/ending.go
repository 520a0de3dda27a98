package ruler

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/notify/receivers"
	"github.com/clewtrace/clew/ruler/objective"
	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
)

// An alert ends when its query no longer finds it. That is a recovery only if its service, operation or peer still has calls.

// usualPausesRange is the time before a rule's window in which the usual pauses of its calls are measured.
const usualPausesRange = time.Hour

const mayNotBeOver = "so Clew cannot tell whether it has recovered."

// doubt says why the end of an alert may be no recovery. The zero value is for a recovery.
type doubt struct {
	outcome, reason string
	// isEarly is set if the next minute will tell. The alert fires until then.
	isEarly bool
}

func vanishedBecause(reason string) doubt {
	return doubt{outcome: receivers.Vanished, reason: reason + ", " + mayNotBeOver}
}

var unchecked = doubt{outcome: receivers.Unchecked, reason: "Its recent calls could not be read, " + mayNotBeOver}

// activity says when the subject of an alert has had calls.
type activity struct {
	starts []rollups.Minute // of the steps with calls, in order
	step   rollups.Minute
}

// doubt returns one if the calls have vanished by the start of a minute. They have if a whole window lacks them, or if
// their present pause is over twice as long as any before. Calls without pauses must also reach the minute proof, because
// they may have ended within the one before.
func (a activity) doubt(now, proof rollups.Minute, window time.Duration) doubt {
	if len(a.starts) == 0 {
		return vanishedBecause("It no longer has calls under this name")
	}
	var longest rollups.Minute
	for i := 1; i < len(a.starts); i++ {
		longest = max(longest, a.starts[i]-a.starts[i-1]-a.step)
	}
	last := a.starts[len(a.starts)-1]
	pause := now - min(now, last+a.step)
	if pause > 2*longest || pause >= rollups.Minute(max(window/time.Minute, 1)) {
		return vanishedBecause("Its last call was at about " + last.Time().UTC().Format("2006-01-02 15:04 UTC"))
	}
	return doubt{isEarly: longest == 0 && last+a.step <= proof}
}

// setTimes sets those of the subject of an alert that an evaluation has not found.
func (s *subject) setTimes(a *alert, g *rulefile.Group, at time.Time, window time.Duration) {
	if !a.KeepFiringSince.IsZero() {
		at = a.KeepFiringSince.Add(-g.Offset)
	}
	s.counted = rollups.Of(at.Add(-g.Interval - window))
	if g.Interval <= time.Minute && !a.Unconfirmed {
		s.proof = rollups.Of(at.Add(time.Minute - time.Nanosecond))
	}
}

// applyDoubts changes the results of timing.advance.
func applyDoubts(doubts map[string]doubt, active, resolved []alert) (_, ended []alert) {
	for _, a := range resolved {
		d := doubts[a.id()]
		if d.isEarly {
			active = append(active, a)
			continue
		}
		a.endWith(d)
		ended = append(ended, a)
	}
	if len(ended) < len(resolved) {
		slices.SortFunc(active, func(a, b alert) int { return strings.Compare(a.id(), b.id()) })
	}
	return active, ended
}

// endWith gives a resolved alert the outcome of a doubt, if there is one.
func (a *alert) endWith(d doubt) {
	if d.outcome == "" {
		return
	}
	annotations := map[string]string{}
	maps.Copy(annotations, a.Annotations)
	annotations[receivers.OutcomeAnnotation] = d.outcome
	annotations["summary"] = d.reason
	if summary := strings.TrimRight(a.Annotations["summary"], ". \n"); summary != "" {
		annotations["summary"] = summary + ". " + d.reason
	}
	a.Annotations = annotations
}

// ending returns the firing alerts of a rule that an evaluation has not found.
func (w *worker) ending(key string, found []alert) []alert {
	w.stateMu.Lock()
	old := slices.Clone(w.state.rule(key).Alerts)
	w.stateMu.Unlock()
	still := map[string]bool{}
	for i := range found {
		still[found[i].id()] = true
	}
	return slices.DeleteFunc(old, func(a alert) bool { return !a.firing() || still[a.id()] })
}

// doubtsOfObjective returns the value for outcome.doubts.
func (w *worker) doubtsOfObjective(b burnRule, l *objective.Ledger, found []alert) map[string]doubt {
	calls := activity{step: 1}
	for _, s := range l.Slots {
		if s.Start >= l.Fine {
			calls.starts = append(calls.starts, s.Start)
		}
	}
	doubts := map[string]doubt{}
	for _, a := range w.ending(b.key(), found) {
		doubts[a.id()] = calls.doubt(l.To, 0, b.Burns(b.fast)[0].Short)
	}
	return doubts
}

// doubtsOfRule returns the value for outcome.doubts. ctx is that of the rule's queries. It cannot fail, because the rule
// would then fire no new alerts.
func (w *worker) doubtsOfRule(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, found []alert, at time.Time) map[string]doubt {
	ending := w.ending(rule.Key, found)
	if len(ending) == 0 {
		return nil
	}
	hints := hintsOf(rules.Set, rule, &w.o.Limits.Of(w.id).Metrics, false)
	window := cmp.Or(hints.window, usualPausesRange) // a rule on the series of an SLO has none
	var tests []operationTest
	for used := range hints.seen {
		tests = append(tests, selecting(testsOfRule(used))...)
	}
	var subjects []subject
	for _, a := range ending {
		if s := subjectOf(&a, rule, hints, tests); len(s.tests) > 0 {
			s.setTimes(&a, rule.Group, at, window)
			subjects = append(subjects, s)
		}
	}
	f := w.own.of(rule).newFollower(ctx, w.id, nil, tests)
	length := max(window, min(window+rule.KeepFiringFor+usualPausesRange, w.own.longestRead(w.id)))
	doubts := map[string]doubt{}
	for _, batch := range batchesOf(subjects) {
		req := requestFor(batch, at, length)
		series, err := readCalls(ctx, f, req)
		if err != nil && w.logLimit.Allow(string(w.id)+rule.Key) {
			w.log.Warn("cannot check whether the alerts that end still have calls", "rule", rule.Name, "err", err)
		}
		for _, s := range batch {
			doubts[s.alertID] = unchecked
			if err == nil {
				doubts[s.alertID] = s.doubt(series, f, req, window)
			}
		}
	}
	return doubts
}
