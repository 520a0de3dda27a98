package releasecheck

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/derived"
)

// The limits. The reasons and docs/release-check.md state them too.
const (
	// A pass rules out that a share of bad calls has risen by maxRise, and a typical value by maxFactor.
	maxRise, maxFactor = 0.05, 2
	// A typical value fails if it has risen by leastFactor, and certainly by more than driftFactor.
	leastFactor, driftFactor = 1.5, 1.2
	// leastRise is the smallest rise of the error ratio that can fail.
	leastRise = 0.001
	// The nanoseconds by which the calls of the service, or of a single operation, may always be slower.
	serviceSlack, operationSlack = 1e6, 5e6
	// maxUncompared is the share of a side's calls that may belong to operations that the other side lacks.
	maxUncompared = 0.2
	// maxUncomparedRise is how much the failures of such operations may add to the error ratio.
	maxUncomparedRise = 0.01
	// leastMended is the fall of an operation's error ratio from which the failures alone can explain its durations.
	leastMended = 0.25
	// leastAboveQuantile is how many of such an operation's successful calls in the baseline must lie above a quantile, to
	// show where it is.
	leastAboveQuantile = 10
	// maxNamed limits the operations or exceptions that get a reason for one measure.
	maxNamed = 3
)

// measure is a way in which a version can be worse.
type measure struct {
	of string
	// test runs over the whole service, or over one of several operations.
	test func(parts []part, isOperation bool) outcome
	// say describes an outcome, without a capital or a full stop.
	say func(outcome) string
	// limit is the worsening that a pass rules out. If it is empty, a pass does not depend on the measure.
	limit string
	// where returns the TraceQL condition for the calls of an operation that show the worsening. It may be nil.
	where func(*operation) string
	// outcomes has those of which such calls have one. It is empty for any.
	outcomes []derived.Outcome
}

// verdictAt returns the verdict on some evidence, before limits are looked at.
func verdictAt(evidence, needed float64) Verdict {
	switch {
	case evidence >= needed:
		return Fail
	case evidence >= needed-doubt:
		return Unknown
	}
	return Pass
}

// judge tests the service as a whole, and each operation. The operations in apart are tested only by themselves.
func (m measure) judge(operations, apart []*operation) (reasons []Reason) {
	type tested struct {
		*operation
		outcome
	}
	var each []tested
	for _, o := range slices.Concat(operations, apart) {
		each = append(each, tested{o, m.test(partsOf(versionsMix, o), true)})
	}
	harm := func(t tested) float64 { return (t.now - t.before) * t.total.now.Calls }
	slices.SortStableFunc(each, func(a, b tested) int {
		return cmp.Or(cmp.Compare(b.evidence, a.evidence), cmp.Compare(harm(b), harm(a)))
	})
	for _, t := range each[:min(len(each), maxNamed)] {
		verdict := verdictAt(t.evidence, convincingAmong(len(each)))
		if verdict != Pass {
			r := m.worse(verdict, "In "+t.label, t.outcome, t.operation)
			r.Operation = t.name
			if slices.Contains(apart, t.operation) {
				r.Text += " The baseline has not served this operation, so its figure is that of all its calls."
			}
			reasons = append(reasons, r)
		}
	}
	var whole outcome
	if len(operations) > 0 {
		whole = m.test(partsOf(versionsMix, operations...), false)
	}
	verdict := verdictAt(whole.evidence, convincing)
	switch {
	case len(reasons) > 0 && reasons[0].Verdict.rank() <= verdict.rank():
		return reasons
	case verdict != Pass:
		return append(reasons, m.worse(verdict, "Over all operations", whole, each[0].operation))
	case m.limit == "":
		return nil
	case !whole.ruledOut || !m.test(partsOf(baselinesMix, operations...), false).ruledOut:
		// The version will get the baseline's calls, so it must have served enough of each sort.
		return []Reason{{Verdict: Unknown, Of: m.of, Text: "More calls are needed to show that it is within the limit (" + m.limit + ")."}}
	}
	return []Reason{{Verdict: Pass, Of: m.of, Text: "Over all operations, " + m.say(whole) + ". Within the limit (" + m.limit + ")."}}
}

// worse returns the reason for a worsening. clearest is the operation that shows it best.
func (m measure) worse(verdict Verdict, place string, o outcome, clearest *operation) Reason {
	r := Reason{Verdict: verdict, Of: m.of, Text: place + ", " + m.say(o) + ".", clearest: clearest, outcomes: m.outcomes}
	if verdict == Unknown {
		r.Text += " That may still be chance."
	}
	if m.where != nil {
		r.where = m.where(clearest)
	}
	return r
}

// addedAgainst returns the new operations without their durations. They have no counterpart, so they are
// held to the error ratio of some calls of the baseline.
func (all *comparison) addedAgainst(before sample) (added []*operation) {
	for _, o := range all.added {
		s := stratum{now: sample{Sample: o.total.now.Sample, statuses: o.total.now.statuses}, before: before}
		if s.hasBoth() {
			added = append(added, &operation{o.subject, o.label, o.condition, s, []*stratum{&s}})
		}
	}
	return added
}

var failureTest = shareTest{
	bad:   func(_ *operation, s *sample) float64 { return s.Errors },
	scale: traffic.ErrorScale,
	least: func(before float64) float64 { return min(max(before/2, leastRise), maxRise/2) },
}

// judgeFailures compares the error ratios. It returns at least one reason.
func (all *comparison) judgeFailures() []Reason {
	return measure{
		of:       "errors",
		test:     func(parts []part, _ bool) outcome { return failureTest.run(parts) },
		say:      func(o outcome) string { return percent(o.now) + " of the calls fail, against " + percent(o.before) },
		limit:    "+5 points of errors",
		outcomes: []derived.Outcome{derived.OutcomeFailed},
	}.judge(all.shared, all.addedAgainst(sample{Sample: all.total.before}))
}

// judgeLatency compares the typical durations, and then the shares of slow calls.
func (all *comparison) judgeLatency() []Reason {
	typical := measure{
		of: "latency",
		test: func(parts []part, isOperation bool) outcome {
			if isOperation {
				return typicalTest(parts, operationSlack)
			}
			return typicalTest(parts, serviceSlack)
		},
		say: func(o outcome) string {
			return "a typical call takes " + figure.Duration(o.now) + ", against " + figure.Duration(o.before)
		},
		limit: "twice the duration",
		where: slowerThanTypical,
	}.judgeDurations(all.shared, .5)
	if verdictOf(typical) == Fail {
		return typical
	}
	return append(typical, measure{
		of:   "latency",
		test: tailTest(operationSlack),
		say: func(o outcome) string {
			return percent(o.now) + " of the calls take over twice the baseline's p95, against " + percent(o.before)
		},
		limit: "+5 points of slow calls",
		where: func(o *operation) string { return longerThan(o.tail(operationSlack)) },
	}.judgeDurations(all.shared, .95)...)
}

// judgeDurations is judge for a measure of a quantile of the durations. An operation that the version has mended cannot
// fail it by being slower than the baseline's failures, but it keeps the version from passing.
func (m measure) judgeDurations(operations []*operation, quantile float64) []Reason {
	reasons := m.judge(operations, nil)
	isExcused := func(o *operation) bool { return o.mayHaveFailedEarly(quantile) }
	excused := slices.IndexFunc(operations, isExcused)
	if excused < 0 || !hasFailure(reasons) {
		return reasons
	}
	others := slices.DeleteFunc(slices.Clone(operations), isExcused)
	if len(others) > 0 {
		ofOthers := m.judge(others, nil)
		if hasFailure(ofOthers) {
			return ofOthers
		}
	}
	for i := range reasons {
		r := &reasons[i]
		if r.Verdict != Fail {
			continue
		}
		mended := operations[excused]
		if isExcused(r.clearest) {
			mended = r.clearest
		}
		r.Verdict = Unknown
		r.Text += " Failed calls may end early, and " + percent(mended.total.change("errors").Before) +
			" of the baseline's have failed in " + mended.label + ". Set baseline to an earlier version."
	}
	return reasons
}

// mayHaveFailedEarly reports whether the version has mended an operation, and a quantile of its durations may be that of
// the baseline's successful calls. The rollups count failed and successful calls together, so it assumes that the failed
// ones were the quickest.
func (o *operation) mayHaveFailedEarly(quantile float64) bool {
	errors := o.total.change("errors")
	before := &o.total.before
	if errors.Before-errors.Now < leastMended {
		return false
	}
	successes := (1 - errors.Before) * before.independent()
	if successes*(1-quantile) < leastAboveQuantile {
		return true
	}
	ofSuccesses := before.quantile(errors.Before + (1-errors.Before)*quantile)
	return o.total.now.quantile(quantile) <= enlarged(ofSuccesses, maxFactor, operationSlack)
}

func longerThan(nanoseconds float64) string { return fmt.Sprintf("duration > %.0fus", nanoseconds/1e3) }

func slowerThanTypical(o *operation) string {
	return longerThan(leastFactor * o.total.before.quantile(.5))
}

// tail returns the value above which a call is far out.
func (o *operation) tail(slack float64) float64 {
	return enlarged(o.total.before.quantile(.95), maxFactor, slack)
}

// tailTest finds a worsening that affects too few calls to move the typical value.
func tailTest(slack float64) func([]part, bool) outcome {
	tails := map[*operation]float64{}
	test := shareTest{
		bad: func(o *operation, s *sample) float64 {
			if tails[o] == 0 {
				tails[o] = o.tail(slack)
			}
			return s.above(tails[o])
		},
		scale: traffic.CallScale,
		least: func(float64) float64 { return maxRise / 2 },
	}
	return func(parts []part, _ bool) outcome {
		o := test.run(parts)
		// The baseline's own calls set the threshold, so they exceed it less often than those of an identical version.
		o.evidence = max(o.evidence-doubt, 0)
		return o
	}
}

// judgeCoverage keeps a version from passing by a part of the work.
func (all *comparison) judgeCoverage() (reasons []Reason) {
	note := func(operations []*operation, total float64, whose, other string) {
		var calls, most float64
		busiest := ""
		for _, o := range operations {
			own := o.total.now.Calls + o.total.before.Calls
			calls += own
			if own > most {
				busiest = o.label
				most = own
			}
		}
		if calls > maxUncompared*total {
			reasons = append(reasons, lacking("%s of the %s's calls belong to operations that the %s has not served, such as %s.", percent(calls/total), whose, other, busiest))
		}
	}
	note(all.missing, all.total.before.Calls, "baseline", "version")
	note(all.added, all.total.now.Calls, "version", "baseline")

	// Failures that are spread over many new operations show in no test of one of them.
	var now, before float64
	for _, o := range all.added {
		now += o.total.now.Errors / all.total.now.Calls
	}
	for _, o := range all.missing {
		before += o.total.before.Errors / all.total.before.Calls
	}
	if now-before >= maxUncomparedRise {
		reasons = append(reasons, lacking("%s of the version's calls fail in operations that the baseline has not served.", percent(now)))
	}
	return reasons
}

// judgeSuccesses keeps a version from passing just because the baseline does no work either.
func (all *calls) judgeSuccesses() []Reason {
	for _, o := range all.pooled.shared {
		if now := &o.total.now; now.Calls-now.Errors-now.ended(refused, unanswered) < .5 {
			return []Reason{lacking("None of the version's calls has succeeded, so nothing shows that it works.")}
		}
	}
	return nil
}

// quoted sets off a text that comes from spans or from the request.
func quoted(text string) string {
	return "“" + errorkind.Clip(strings.Join(strings.Fields(text), " "), errorkind.MaxText) + "”"
}

// rounded keeps three significant digits, and writes no exponent.
func rounded(x float64) string {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'e', 2, 64), 64) // it parses what it has formatted
	return strconv.FormatFloat(x, 'f', -1, 64)
}

func percent(share float64) string { return rounded(100*share) + " %" }
