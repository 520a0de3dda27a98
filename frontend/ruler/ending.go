package ruler

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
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
func (s *subject) setTimes(g *rulefile.Group, at time.Time, window time.Duration) {
	a := s.alert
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
		if a.Edited {
			d = ruleEdited
		}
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
	if d.outcome != "" {
		a.Annotations = (&receivers.Details{Labels: a.Labels, Annotations: a.Annotations}).WithOutcome(d.outcome, d.reason)
	}
}

func (w *worker) alertsOfKey(key string) []alert {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	return slices.Clone(w.state.rule(key).Alerts)
}

// ending returns the firing alerts of a rule that an evaluation has not found. It leaves out those of late spans, whose
// recent calls always seem to be missing.
func (w *worker) ending(key string, found []alert) []alert {
	still := map[string]bool{}
	for i := range found {
		still[found[i].id()] = true
	}
	return slices.DeleteFunc(w.alertsOfKey(key), func(a alert) bool { return !a.firing() || a.OnlyLate || still[a.id()] })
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

// checkCalls sets LastCalls of the alerts that were found, and returns the value for outcome.doubts. ctx is that of the
// rule's queries. It cannot fail, because the rule would then fire no new alerts.
func (w *worker) checkCalls(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, found []alert, at time.Time) map[string]doubt {
	ending := w.ending(rule.Key, found)
	if len(ending)+len(found) == 0 {
		return nil
	}
	c := &callCheck{worker: w, rule: rule, at: at, hints: hintsOf(rules.Set, rule, &w.o.Limits.Of(w.id).Metrics, false)}
	c.window = cmp.Or(c.hints.window, usualPausesRange) // a rule on the series of an SLO has none
	for used := range c.hints.seen {
		tests := selecting(testsOfRule(used))
		c.tests = append(c.tests, onLabel(promnames.LabelOperation, tests)...)
		c.peers = append(c.peers, onLabel(serverLabel, tests)...)
	}
	c.operations = eachName(c.tests)
	if len(c.operations) > 1 {
		c.setLastCalls(ctx, found)
	}
	return c.doubts(ctx, ending)
}

// callCheck reads the calls behind the alerts of one evaluation.
type callCheck struct {
	worker *worker
	rule   *rulefile.Rule
	hints  *spanHints
	at     time.Time
	window time.Duration
	// tests select the operations of the rule, and operations is their eachName.
	tests, operations []nameTest
	// peers select the servers of its edges.
	peers []nameTest
}

// read calls use for each subject, with the calls of some time. These are nil if they could not be read.
func (c *callCheck) read(ctx context.Context, subjects []subject, length time.Duration, use func(*subject, *subjectCalls)) {
	w := c.worker
	for _, batch := range batchesOf(subjects) {
		f := w.own.of(c.rule).newFollower(ctx, w.id, nil, slices.Concat(c.tests, c.operations))
		calls, err := readCalls(ctx, f, requestFor(batch, c.at, length))
		if err != nil && w.logLimit.Allow(string(w.id)+c.rule.Key) {
			w.log.Warn("cannot check whether the alerts of a rule still have calls", "rule", c.rule.Name, "err", err)
		}
		for i := range batch {
			use(&batch[i], calls)
		}
	}
}

func (c *callCheck) setLastCalls(ctx context.Context, found []alert) {
	before := map[string]map[string]rollups.Minute{}
	for _, a := range c.worker.alertsOfKey(c.rule.Key) {
		before[a.id()] = a.LastCalls
	}
	var subjects []subject
	for i := range found {
		found[i].LastCalls = before[found[i].id()]
		if s := c.subjectOf(&found[i]); len(s.operations) > 0 {
			subjects = append(subjects, s)
		}
	}
	c.read(ctx, subjects, c.window, func(s *subject, calls *subjectCalls) {
		if calls != nil {
			s.alert.LastCalls = s.lastCalls(calls)
		}
	})
}

func (c *callCheck) doubts(ctx context.Context, ending []alert) map[string]doubt {
	var subjects []subject
	for i := range ending {
		if s := c.subjectOf(&ending[i]); len(s.tests) > 0 {
			s.setTimes(c.rule.Group, c.at, c.window)
			subjects = append(subjects, s)
		}
	}
	length := max(c.window, min(c.window+c.rule.KeepFiringFor+usualPausesRange, c.worker.own.longestRead(c.worker.id)))
	doubts := map[string]doubt{}
	c.read(ctx, subjects, length, func(s *subject, calls *subjectCalls) {
		doubts[s.alert.id()] = unchecked
		if calls != nil {
			doubts[s.alert.id()] = s.doubt(calls, c.window)
		}
	})
	return doubts
}
