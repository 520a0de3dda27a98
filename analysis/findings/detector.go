package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/analysis/traffic"
)

// This file finds the episodes of slow and failed calls in the steps of one subject.

// detector finds episodes. It scans the steps in order, so later data does not undo what it has found. It
// reuses its buffers from one subject to the next.
type detector struct {
	kind          Kind
	steps         []tally.Calls // of the whole subject
	baselineSteps []int         // steps with calls outside of episodes
	usual         []tally.Calls // for each step, the sum of its baseline
	known         []int         // for each step, how many of baselineSteps precede it
}

// whole returns the episodes of a subject. It must be called before part is called for that subject's
// parts.
func (d *detector) whole(s *subject, k Kind, steps []tally.Calls, least threshold) (found []*episode) {
	d.kind, d.steps, d.baselineSteps, d.usual, d.known = k, steps, d.baselineSteps[:0], d.usual[:0], d.known[:0]
	isCalm := slices.Contains(s.calm, k) // only the baselines are needed again
	var usual tally.Calls
	for now, after := 0, 0; now < len(steps); now++ {
		d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
		var e *episode
		if !isCalm {
			e = d.detect(s, steps, after, now, least)
		}
		if e != nil {
			if worse := d.worsening(e, least); worse > 0 {
				e = d.detect(s, steps[:worse], after, now, least)
				e.to = worse
				e.during = tally.Sum(steps[e.from:worse])
				e.ongoing = false
				e.superseded = true
			}
			// The episode's first steps were counted as normal. Remove them from the baseline.
			usual, d.baselineSteps = d.usual[e.from], d.baselineSteps[:d.known[e.from]]
			for d.usual, d.known = d.usual[:e.from], d.known[:e.from]; len(d.usual) < e.to; {
				d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
			}
			found, after, now = join(found, e, steps), e.to, e.to-1
		} else if steps[now].Calls > 0 && (now > after || after == 0) { // the step after an episode may have its last seconds
			usual.Merge(&steps[now], 1)
			if d.baselineSteps = append(d.baselineSteps, now); len(d.baselineSteps) > maxBaselineSteps {
				usual.Merge(&steps[d.baselineSteps[len(d.baselineSteps)-1-maxBaselineSteps]], -1)
			}
		}
	}
	if len(found) == 0 && !isCalm {
		s.calm = append(s.calm, k)
	}
	return found
}

// part returns the episodes that start at step after or later in a part of the subject that was last
// passed to whole.
func (d *detector) part(s *subject, steps []tally.Calls, after int, least threshold) (found []*episode) {
	for now := after; now < len(steps); now++ {
		if e := d.detect(s, steps, after, now, least); e != nil {
			found, after, now = join(found, e, steps), e.to, e.to-1
		}
	}
	if n := len(found); n > 0 && found[n-1].ongoing {
		found[n-1].ongoing = !d.isGone(found[n-1], steps)
	}
	return found
}

// isGone reports whether a part has had no calls since its episode, while the rest of its operation has had so
// many that it would have got some: the version was rolled back, or the pod replaced.
func (d *detector) isGone(e *episode, steps []tally.Calls) bool {
	last := len(steps)
	for last > e.to && steps[last-1].Calls == 0 {
		last--
	}
	share := e.during.Calls / tally.Sum(d.steps[e.from:e.to]).Calls
	return share*tally.Sum(d.steps[last:]).StoredCalls >= isOver
}

// join appends an episode, or extends the last one if the gap between them is short.
func join(found []*episode, e *episode, steps []tally.Calls) []*episode {
	if len(found) == 0 || e.from-found[len(found)-1].to > maxGapSteps {
		return append(found, e)
	}
	last := found[len(found)-1]
	if last.superseded || last.to-last.from >= minMildSteps && last.isSharplyWorse(&e.during, &last.during) {
		last.ongoing, last.superseded, e.supersedes = false, true, true
		return append(found, e)
	}
	last.to = e.to
	last.ongoing = e.ongoing
	last.superseded = e.superseded
	last.during = tally.Sum(steps[last.from:e.to])
	last.evidence = max(last.evidence, e.evidence) // a sum would turn two chance events into a significant one
	return found
}

func (d *detector) tests() (from, to tally.Test) {
	if d.kind == Errors {
		return tally.Failed, tally.Failed + 1
	}
	return 0, tally.Bounds
}

func (d *detector) baselineBefore(step int) []int {
	return d.baselineSteps[max(d.known[step]-maxBaselineSteps, 0):d.known[step]]
}

// detect returns the episode that is significant by step now and starts at step after or later. It returns
// nil if there is none.
func (d *detector) detect(s *subject, steps []tally.Calls, after, now int, least threshold) (best *episode) {
	step, usual := &steps[now], &d.usual[now]
	recent := steps[max(after, now+1-maxOnsetSteps) : now+1]
	for t, end := d.tests(); t < end && step.Bad[t] > 0; t++ {
		if step.Bad[t]*usual.Calls <= usualFactor*usual.Bad[t]*step.Calls || !hasBadCalls(recent, t, least.bad) { // as nearly always
			continue
		}
		from, sure := d.onset(steps, t, after, now, least.evidence)
		if sure < least.evidence || best != nil && sure <= best.evidence {
			continue
		}
		e := &episode{subject: s, from: from, to: now + 1, noticed: now, test: t, usual: d.usual[from], during: tally.Sum(steps[from : now+1])}
		e.evidence = sure / d.overdispersion(t, from)
		if e.evidence >= least.evidence && e.during.StoredBad(t) >= least.bad && matters(t, &e.usual, &e.during) && (best == nil || e.evidence > best.evidence) {
			best = e
		}
	}
	if best != nil {
		best.baselineSteps = slices.Clone(d.baselineBefore(best.from))
		d.follow(best, steps)
		// The calls may only have dropped below the bound of the test, and still be slow.
		for !best.ongoing && best.test != tally.Failed && best.test > 0 && best.to < len(steps) {
			next := tally.Sum(steps[best.to:min(best.to+maxGapSteps, len(steps))])
			if t := best.test - 1; best.usual.ExceededBy(t, &next.Sample, next.Bad[t]) < hint.evidence || !matters(t, &best.usual, &next) {
				break
			}
			to := best.to
			best.test--
			if d.follow(best, steps); best.to == to {
				break
			}
		}
	}
	return best
}

// hasBadCalls reports whether at least some calls fail a test.
func hasBadCalls(steps []tally.Calls, t tally.Test, least float64) bool {
	for i := len(steps) - 1; i >= 0 && least > 0; i-- {
		least -= steps[i].Bad[t]
	}
	return least <= 0
}

// isUsual reports whether the share of bad calls is hardly above a usual one.
func isUsual(bad, calls, share float64) bool { return bad <= usualFactor*share*calls }

// onset returns the most likely first step of an increase in bad calls that lasts until step now, and the
// evidence for that increase.
func (d *detector) onset(steps []tally.Calls, t tally.Test, after, now int, least float64) (from int, sure float64) {
	var worse, bad float64
	var sample traffic.Sample
	for s := now; s >= max(after, now+1-maxOnsetSteps); s-- {
		usual := &d.usual[s]
		if d.known[s] < minBaselineSteps || usual.StoredCalls < minBaselineCalls {
			break
		}
		sample.Add(&steps[s].Sample, 1)
		bad = bad + steps[s].Bad[t]
		worse = worse + steps[s].Worse(t)
		p := usual.Bad[t] / usual.Calls
		calls := sample.Calls
		if isUsual(bad, calls, p) {
			break
		}
		// Pearson's statistic is a cheap filter: it is about twice the evidence or more, and needs no
		// logarithms.
		if more := bad - p*calls; steps[s].Bad[t] == 0 || more*more < least*p*(1-p)*calls {
			continue
		}
		if e := usual.Against(t, &sample, bad, worse); e > sure {
			from, sure = s, e
		}
	}
	return from, sure
}

// overdispersion returns a lower bound on how much the share of bad calls varied before a step, as a
// multiple of the variance expected by chance. Real traffic is bursty, and a share that always fluctuates
// should not cause a finding.
func (d *detector) overdispersion(t tally.Test, step int) float64 {
	usual := &d.usual[step]
	scale := tally.ScaleOf(t, &usual.Sample, &usual.Sample)
	x, n := scale.Reduce(usual.Bad[t], usual.Calls)
	baseline, p := d.baselineBefore(step), x/max(n, 1)
	if p <= 0 || p >= 1 {
		return 1
	}
	var pearson float64
	for _, s := range baseline {
		bad, calls := scale.Reduce(d.steps[s].Bad[t], d.steps[s].Calls)
		off := bad - p*calls
		pearson += off * off / (p*(1-p)*calls + 0.5) // 0.5 limits the weight of a single bad call among few
	}
	free := float64(len(baseline) - 1)
	return max(pearson/free/(1+2*math.Sqrt(2/free)), 1)
}

// matters reports whether a change is large enough to report.
func matters(t tally.Test, usual, during *tally.Calls) bool {
	before := usual.Share(t)
	now := during.Share(t)
	if t == tally.Failed {
		return now-before >= minErrorShare && (now >= errorFactor*before || now-before >= largeErrorShare)
	}
	was, is := slowCalls(t, usual, during)
	return now-before >= minSlowShare && is >= minFactor*was && is-was >= minDelay
}

// slowCalls returns the median duration of the calls that fail a test, and the same quantile of the baseline.
func slowCalls(t tally.Test, usual, during *tally.Calls) (before, now float64) {
	q := 1 - during.Share(t)/2
	return usual.Corrected(q), during.Corrected(q)
}

// follow extends an episode for as long as later calls resemble it more than they resemble the baseline.
func (d *detector) follow(e *episode, steps []tally.Calls) {
	var over float64
	for s := e.to; s < len(steps) && over < isOver && s-e.to <= maxOnsetSteps; s++ {
		scale := tally.ScaleOf(e.test, &e.usual.Sample, &e.during.Sample).Max(tally.ScaleOf(e.test, &e.usual.Sample, &steps[s].Sample))
		share := func(t *tally.Calls) float64 {
			x, n := scale.Reduce(t.Bad[e.test], t.Calls)
			return (x + 0.5) / (n + 1)
		}
		bad, calls := scale.Reduce(steps[s].Bad[e.test], steps[s].Calls)
		over += significance.LogLikelihood(bad, calls, share(&e.usual)) - significance.LogLikelihood(bad, calls, share(&e.during))
		if over < 0 {
			more := tally.Sum(steps[e.to : s+1])
			e.during.Merge(&more, 1)
			over, e.to = 0, s+1
		}
	}
	e.ongoing = over < seemsOver && len(steps)-e.to <= maxSilentSteps
	sure := func(t tally.Test) float64 { return e.usual.ExceededBy(t, &e.during.Sample, e.during.Bad[t]) }
	for t, end := d.tests(); t < end; t++ {
		if sure(t) > sure(e.test) {
			e.test = t
		}
	}
	all := e.usual.Against(e.test, &e.during.Sample, e.during.Bad[e.test], e.during.Worse(e.test))
	e.evidence = max(e.evidence, all/d.overdispersion(e.test, e.from))
}

// clearestBound returns the test of durations that separates an episode from its baseline best.
func (e *episode) clearestBound() (best tally.Test) {
	most := 0.0
	for t := range tally.Test(tally.Bounds) {
		if sure := e.usual.ExceededBy(t, &e.during.Sample, e.during.Bad[t]); sure > most {
			best, most = t, sure
		}
	}
	return best
}

// Whoever was told of a mild incident has decided what to do about that one. If it becomes sharply worse, it
// therefore ends, and a new one begins with the same baseline.

// isSharplyWorse compares two sets of calls by what each call costs more than in the baseline of e.
func (e *episode) isSharplyWorse(worse, mild *tally.Calls) bool {
	factor := float64(sharplySlower)
	if e.what() == Errors {
		factor = sharplyMoreErrors
	}
	added := func(t *tally.Calls) float64 { return t.Excess(&e.usual, e.what().cost()) / max(t.Calls, 1) }
	return added(worse) > factor*max(added(mild), 0)
}

// worsening returns the first step from which an episode is sharply worse than it was, or 0. Later steps do not
// change that result.
func (d *detector) worsening(e *episode, least threshold) int {
	var mild tally.Calls // without the first step, of which the episode may have only a part
	for step := e.from + 2; step < e.to; step++ {
		mild.Merge(&d.steps[step-1], 1)
		if step-e.from < minMildSteps || step <= e.noticed || !e.isSharplyWorse(&d.steps[step], &mild) {
			continue
		}
		lately := tally.Sum(d.steps[max(step-maxWorseSteps, e.from+1):step]) // a gradual rise is not sharp
		var worse tally.Calls
		for next := step; next < min(step+maxWorseSteps, e.to); next++ {
			worse.Merge(&d.steps[next], 1)
			if e.isSharplyWorse(&worse, &mild) && e.isSharplyWorse(&worse, &lately) && d.differ(&mild, &worse, least) {
				return step
			}
		}
	}
	return 0
}

// differ reports whether some calls would be an episode if others were their baseline.
func (d *detector) differ(before, now *tally.Calls, least threshold) bool {
	for t, end := d.tests(); t < end; t++ {
		if now.StoredBad(t) >= least.bad && before.ExceededBy(t, &now.Sample, now.Bad[t]) >= least.evidence && matters(t, before, now) {
			return true
		}
	}
	return false
}

// A baseline follows a change that is slow enough, so creep is tested separately: the time up to now is cut
// into creepParts equal parts, and each must be slower than the one before it.

// The lengths of a part in steps, longest first, for steps of a minute and for longer ones.
var creepMinutes, creepHours = []int{24, 18, 12, 8, 5, 3}, []int{24, 12, 5, 3, 2, 1}

// creep returns the episode of a subject that is getting slower and slower, or nil. The episode's steps are the
// last part, and its baseline is the first.
func (fl *fleet) creep(s *subject, steps []tally.Calls, least threshold) *episode {
	lengths := creepMinutes
	if fl.line.step > 1 {
		lengths = creepHours
	}
	for _, length := range lengths {
		first := len(steps) - creepParts*length
		if first < 0 || !risesSteadily(steps[first:], length) {
			continue
		}
		e := &episode{subject: s, as: Creep, from: len(steps) - length, to: len(steps), began: first + length, ongoing: true}
		e.usual = tally.Sum(steps[first : first+length])
		e.during = tally.Sum(steps[e.from:])
		for step := range length {
			e.baselineSteps = append(e.baselineSteps, first+step)
		}
		e.test = e.clearestBound()
		e.evidence = e.usual.ExceededBy(e.test, &e.during.Sample, e.during.Bad[e.test])
		if e.evidence >= least.evidence && matters(e.test, &e.usual, &e.during) && e.during.Corrected(0.5) >= minFactor*e.usual.Corrected(0.5) {
			return e
		}
	}
	return nil
}

func risesSteadily(steps []tally.Calls, length int) bool {
	var means []float64
	for part := range slices.Chunk(steps, length) {
		var calls, stored, seconds float64
		for i := range part {
			calls = calls + part[i].Calls
			stored = stored + part[i].StoredCalls
			seconds = seconds + part[i].Seconds
		}
		if stored < minBaselineCalls || len(means) > 0 && seconds/calls <= means[len(means)-1] {
			return false
		}
		means = append(means, seconds/calls)
	}
	rise := means[creepParts-1] - means[0]
	for i := 1; i < creepParts; i++ {
		if means[i]-means[i-1] < minCreepRise*rise {
			return false
		}
	}
	return true
}

// withCreep replaces the episodes of a subject that are only stretches of its creep.
func withCreep(episodes []*episode, creep *episode) []*episode {
	if creep == nil {
		return episodes
	}
	return append(slices.DeleteFunc(episodes, func(e *episode) bool {
		if e.to <= creep.began {
			return false
		}
		creep.evidence, creep.began = max(creep.evidence, e.evidence), min(creep.began, e.from)
		return true
	}), creep)
}

// A job runs too seldom for the tests of error rates, which need a baseline of many calls. Its regular times tell it
// from chance instead.

// isFailingJob reports whether an episode is about a periodic job whose runs all fail.
func (e *episode) isFailingJob() bool { return e.period > 0 && e.what() == Errors }

// withFailedRuns adds the episodes in which an operation that runs at regular times fails each time. found has the
// operation's episodes of errors. Those that show less of the same failures are replaced.
func withFailedRuns(s *subject, steps []tally.Calls, found []*episode) []*episode {
	if s.dependency.Name != "" || s.kind == kindServer {
		return found
	}
	var runs []int // the steps with calls
	for step := range steps {
		if steps[step].Calls > maxRunsPerStep {
			return found
		}
		if steps[step].Calls > 0 {
			runs = append(runs, step)
		}
	}
	fails := func(run int) bool { return steps[runs[run]].Bad[tally.Failed] > 0 }
	var good []int
	for first := 0; first < len(runs); first++ {
		if !fails(first) {
			good = append(good, runs[first])
			continue
		}
		end := first + 1
		for end < len(runs) && steps[runs[end]].Share(tally.Failed) == 1 {
			end++
		}
		e := failedRuns(s, steps, runs[:end], first, good)
		if e != nil {
			e.ongoing = end == len(runs) && len(steps)-e.to <= e.period+maxGapSteps
			found = withEpisode(found, e)
		}
		first = end - 1
	}
	return found
}

// failedRuns returns the episode of the runs from first on, or nil if they or the earlier ones tell too little. good
// has the earlier steps in which no run failed.
func failedRuns(s *subject, steps []tally.Calls, runs []int, first int, good []int) *episode {
	e := &episode{subject: s, from: runs[first], to: runs[len(runs)-1] + 1, test: tally.Failed}
	e.during = tally.Sum(steps[e.from:e.to])
	if e.during.StoredErrors < minFailedRuns || len(good) < minBaselineSteps || float64(len(good)) < minRegularShare*float64(first) {
		return nil
	}
	e.period = periodOfRuns(steps, runs[max(len(runs)-maxBaselineSteps, 0):])
	if e.period == 0 {
		return nil
	}
	e.baselineSteps = slices.Clone(good[max(len(good)-maxBaselineSteps, 0):])
	e.usual = tally.Sum(steps[e.baselineSteps[0]:e.from])
	e.evidence = e.usual.ExceededBy(tally.Failed, &e.during.Sample, e.during.Bad[tally.Failed])
	return e
}

// periodOfRuns returns the number of steps between regular runs, or 0 if they are not regular.
func periodOfRuns(steps []tally.Calls, runs []int) int {
	if len(runs) < minRegularSteps {
		return 0
	}
	var intervals []int
	var calls []float64
	for i := 1; i < len(runs); i++ {
		intervals = append(intervals, runs[i]-runs[i-1])
		calls = append(calls, steps[runs[i]].Calls)
	}
	calls = calls[:len(calls)-1] // the last step may be incomplete
	slices.Sort(intervals)
	slices.Sort(calls)
	// A restart shifts a timer, so the extremes do not count.
	skipped := len(runs) / 10
	shortest, longest := intervals[skipped], intervals[len(intervals)-1-skipped]
	if longest-shortest > 1+shortest/periodParts || calls[len(calls)-1-skipped]-calls[skipped] > 1 {
		return 0
	}
	return intervals[len(intervals)/2]
}

// withEpisode adds an episode to a list, in place of those that it overlaps. It leaves the list as it is if one of
// them covers more.
func withEpisode(list []*episode, e *episode) []*episode {
	if slices.ContainsFunc(list, func(o *episode) bool { return o.overlaps(e) && (o.from < e.from || o.to > e.to) }) {
		return list
	}
	return append(slices.DeleteFunc(list, e.overlaps), e)
}
