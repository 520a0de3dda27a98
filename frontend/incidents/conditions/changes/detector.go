// Package changes finds the periods in which a series of steps differs from its baseline: calls are slower or fail more
// often, or their number rises, falls or stops. It sees only numbers. Package findings knows whose calls they count.
package changes

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// Change is a period in which more calls are slow or fail than in their baseline.
type Change struct {
	From, To int // the steps [from, to)
	Ongoing  bool
	Noticed  int // the step by which it was significant
	// Superseded is set if it has ended by becoming sharply worse, and Supersedes in the change that then follows.
	Superseded, Supersedes bool
	Test                   tally.Test // the test that shows it most clearly
	Evidence               float64
	// Usual sums the steps in BaselineSteps, and During sums the steps [from, to).
	Usual, During tally.Calls
	BaselineSteps []int
	Began         int // for a creep: the step in which the rise began
	Period        int // for a job: the number of steps between its runs
}

// Detector finds changes. It scans the steps in order, so later data does not undo what it has found. It
// reuses its buffers from one subject to the next.
type Detector struct {
	cost          tally.Cost
	steps         []tally.Calls // of the whole subject
	baselineSteps []int         // steps with calls outside of changes
	usual         []tally.Calls // for each step, the sum of its baseline
	known         []int         // for each step, how many of BaselineSteps precede it
}

// Whole returns the changes of a subject. It must be called before Part is called for that subject's
// parts. If the subject isCalm, it only computes the baselines for those.
func (d *Detector) Whole(cost tally.Cost, steps []tally.Calls, least Threshold, isCalm bool) (found []*Change) {
	*d = Detector{cost: cost, steps: steps, baselineSteps: d.baselineSteps[:0], usual: d.usual[:0], known: d.known[:0]}
	var usual tally.Calls
	for now, after := 0, 0; now < len(steps); now++ {
		d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
		var e *Change
		if !isCalm {
			e = d.detect(steps, after, now, least)
		}
		if e != nil {
			if worse := d.worsening(e, least); worse > 0 {
				e = d.detect(steps[:worse], after, now, least)
				e.To = worse
				e.During = tally.Sum(steps[e.From:worse])
				e.Ongoing = false
				e.Superseded = true
			}
			// The change's first steps were counted as normal. Remove them from the baseline.
			usual = d.usual[e.From]
			d.baselineSteps = d.baselineSteps[:d.known[e.From]]
			for d.usual, d.known = d.usual[:e.From], d.known[:e.From]; len(d.usual) < e.To; {
				d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
			}
			found = join(found, e, steps)
			after = e.To
			now = e.To - 1
		} else if steps[now].Calls > 0 && (now > after || after == 0) { // the step after a change may have its last seconds
			usual.Merge(&steps[now], 1)
			d.baselineSteps = append(d.baselineSteps, now)
			if len(d.baselineSteps) > MaxBaselineSteps {
				usual.Merge(&steps[d.baselineSteps[len(d.baselineSteps)-1-MaxBaselineSteps]], -1)
			}
		}
	}
	return found
}

// Part returns the changes that start at step after or later in a part of the subject that was last
// passed to Whole.
func (d *Detector) Part(steps []tally.Calls, after int, least Threshold) (found []*Change) {
	for now := after; now < len(steps); now++ {
		if e := d.detect(steps, after, now, least); e != nil {
			found = join(found, e, steps)
			after = e.To
			now = e.To - 1
		}
	}
	if n := len(found); n > 0 && found[n-1].Ongoing {
		found[n-1].Ongoing = !d.isGone(found[n-1], steps)
	}
	return found
}

// isGone reports whether a part has had no calls since its change, while the rest of its operation has had so
// many that it would have got some: the version was rolled back, or the pod replaced.
func (d *Detector) isGone(e *Change, steps []tally.Calls) bool {
	last := len(steps)
	for last > e.To && steps[last-1].Calls == 0 {
		last--
	}
	share := e.During.Calls / tally.Sum(d.steps[e.From:e.To]).Calls
	return share*tally.Sum(d.steps[last:]).StoredCalls >= isOver
}

// join appends a change, or extends the last one if the gap between them is short.
func join(found []*Change, e *Change, steps []tally.Calls) []*Change {
	if len(found) == 0 || e.From-found[len(found)-1].To > MaxGapSteps {
		return append(found, e)
	}
	last := found[len(found)-1]
	if last.Superseded || last.To-last.From >= LastingSteps && last.isSharplyWorse(&e.During, &last.During) {
		last.Ongoing = false
		last.Superseded = true
		e.Supersedes = true
		return append(found, e)
	}
	last.To = e.To
	last.Ongoing = e.Ongoing
	last.Superseded = e.Superseded
	last.During = tally.Sum(steps[last.From:e.To])
	last.Evidence = max(last.Evidence, e.Evidence) // a sum would turn two chance events into a significant one
	return found
}

func (d *Detector) tests() (from, to tally.Test) {
	if d.cost == tally.Failures {
		return tally.Failed, tally.Failed + 1
	}
	return 0, tally.Bounds
}

func (d *Detector) baselineBefore(step int) []int {
	return d.baselineSteps[max(d.known[step]-MaxBaselineSteps, 0):d.known[step]]
}

// detect returns the change that is significant by step now and starts at step after or later. It returns
// nil if there is none.
func (d *Detector) detect(steps []tally.Calls, after, now int, least Threshold) (best *Change) {
	step, usual := &steps[now], &d.usual[now]
	recent := steps[max(after, now+1-MaxOnsetSteps) : now+1]
	for t, end := d.tests(); t < end && step.Bad[t] > 0; t++ {
		if step.Bad[t]*usual.Calls <= UsualFactor*usual.Bad[t]*step.Calls || !hasBadCalls(recent, t, least.Bad) { // as nearly always
			continue
		}
		from, sure := d.onset(steps, t, after, now, least.Evidence)
		if sure < least.Evidence || best != nil && sure <= best.Evidence {
			continue
		}
		e := &Change{From: from, To: now + 1, Noticed: now, Test: t, Usual: d.usual[from], During: tally.Sum(steps[from : now+1])}
		e.Evidence = sure / d.overdispersion(t, from)
		if e.Evidence >= least.Evidence && e.During.StoredBad(t) >= least.Bad && Matters(t, &e.Usual, &e.During) && (best == nil || e.Evidence > best.Evidence) {
			best = e
		}
	}
	if best != nil {
		best.BaselineSteps = slices.Clone(d.baselineBefore(best.From))
		d.follow(best, steps)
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

// IsUsual reports whether the share of bad calls is hardly above a usual one.
func IsUsual(bad, calls, share float64) bool { return bad <= UsualFactor*share*calls }

// onset returns the most likely first step of an increase in bad calls that lasts until step now, and the
// evidence for that increase.
func (d *Detector) onset(steps []tally.Calls, t tally.Test, after, now int, least float64) (from int, sure float64) {
	var worse, bad float64
	var sample traffic.Sample
	for s := now; s >= max(after, now+1-MaxOnsetSteps); s-- {
		usual := &d.usual[s]
		if d.known[s] < MinBaselineSteps || usual.StoredCalls < MinBaselineCalls {
			break
		}
		sample.Add(&steps[s].Sample, 1)
		bad = bad + steps[s].Bad[t]
		worse = worse + steps[s].Worse(t)
		p := usual.Bad[t] / usual.Calls
		calls := sample.Calls
		if IsUsual(bad, calls, p) {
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
func (d *Detector) overdispersion(t tally.Test, step int) float64 {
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

// Matters reports whether a change is large enough to report.
func Matters(t tally.Test, usual, during *tally.Calls) bool {
	before := usual.Share(t)
	now := during.Share(t)
	if t == tally.Failed {
		return now-before >= minErrorShare && (now >= ErrorFactor*before || now-before >= LargeErrorShare)
	}
	was, is := SlowCalls(t, usual, during)
	return now-before >= MinSlowShare && is >= MinFactor*was && is-was >= MinDelay
}

// SlowCalls returns the median duration of the calls that fail a test, and the same quantile of the baseline.
func SlowCalls(t tally.Test, usual, during *tally.Calls) (before, now float64) {
	q := 1 - during.Share(t)/2
	return usual.Corrected(q), during.Corrected(q)
}

// follow extends a change for as long as later calls resemble it more than they resemble the baseline.
func (d *Detector) follow(e *Change, steps []tally.Calls) {
	var over float64
	for s := e.To; s < len(steps) && over < isOver && s-e.To <= MaxOnsetSteps; s++ {
		scale := tally.ScaleOf(e.Test, &e.Usual.Sample, &e.During.Sample).Max(tally.ScaleOf(e.Test, &e.Usual.Sample, &steps[s].Sample))
		share := func(t *tally.Calls) float64 {
			x, n := scale.Reduce(t.Bad[e.Test], t.Calls)
			return (x + 0.5) / (n + 1)
		}
		bad, calls := scale.Reduce(steps[s].Bad[e.Test], steps[s].Calls)
		over += significance.LogLikelihood(bad, calls, share(&e.Usual)) - significance.LogLikelihood(bad, calls, share(&e.During))
		if over < 0 {
			more := tally.Sum(steps[e.To : s+1])
			e.During.Merge(&more, 1)
			over = 0
			e.To = s + 1
		}
	}
	e.Ongoing = over < seemsOver && len(steps)-e.To <= MaxSilentSteps
	sure := func(t tally.Test) float64 { return e.Usual.ExceededBy(t, &e.During.Sample, e.During.Bad[t]) }
	for t, end := d.tests(); t < end; t++ {
		if sure(t) > sure(e.Test) {
			e.Test = t
		}
	}
	all := e.Usual.Against(e.Test, &e.During.Sample, e.During.Bad[e.Test], e.During.Worse(e.Test))
	e.Evidence = max(e.Evidence, all/d.overdispersion(e.Test, e.From))
}

// ClearestBound returns the test of durations that separates a change from its baseline best.
func ClearestBound(usual, during *tally.Calls) (best tally.Test) {
	most := 0.0
	for t := range tally.Test(tally.Bounds) {
		if sure := usual.ExceededBy(t, &during.Sample, during.Bad[t]); sure > most {
			best, most = t, sure
		}
	}
	return best
}

// Whoever was told of a mild incident has decided what to do about that one. If it becomes sharply worse, it
// therefore ends, and a new one begins with the same baseline.

// isSharplyWorse compares two sets of calls by what each call costs more than in the baseline of e.
func (e *Change) isSharplyWorse(worse, mild *tally.Calls) bool {
	cost := tally.Time
	if e.Test == tally.Failed {
		cost = tally.Failures
	}
	added := func(t *tally.Calls) float64 { return t.Excess(&e.Usual, cost) / max(t.Calls, 1) }
	return added(worse) > SharpFactor*max(added(mild), 0)
}

// worsening returns the first step from which a change is sharply worse than it was, or 0. Later steps do not
// change that result.
func (d *Detector) worsening(e *Change, least Threshold) int {
	var mild tally.Calls // without the first step, of which the change may have only a part
	for step := e.From + 2; step < e.To; step++ {
		mild.Merge(&d.steps[step-1], 1)
		if step-e.From < LastingSteps || step <= e.Noticed || !e.isSharplyWorse(&d.steps[step], &mild) {
			continue
		}
		lately := tally.Sum(d.steps[max(step-LastingSteps, e.From+1):step]) // a gradual rise is not sharp
		var worse tally.Calls
		for next := step; next < min(step+LastingSteps, e.To); next++ {
			worse.Merge(&d.steps[next], 1)
			if e.isSharplyWorse(&worse, &mild) && e.isSharplyWorse(&worse, &lately) && d.differ(&mild, &worse, least) {
				return step
			}
		}
	}
	return 0
}

// differ reports whether some calls would be a change if others were their baseline.
func (d *Detector) differ(before, now *tally.Calls, least Threshold) bool {
	for t, end := d.tests(); t < end; t++ {
		if now.StoredBad(t) >= least.Bad && before.ExceededBy(t, &now.Sample, now.Bad[t]) >= least.Evidence && Matters(t, before, now) {
			return true
		}
	}
	return false
}

// StandsOut reports whether the part of a change explains it: the rest of its operation has calls at the same
// time, and they are clearly better. steps are those of the whole operation.
func (e *Change) StandsOut(steps []tally.Calls) bool {
	others := tally.Sum(steps[e.From:e.To])
	others.Merge(&e.During, -1)
	usual := e.Usual.Share(e.Test)
	return others.StoredCalls >= 1 && others.ExceededBy(e.Test, &e.During.Sample, e.During.Bad[e.Test]) >= MinLikeEvidence &&
		e.During.Share(e.Test)-usual >= differences.MinContrast*(others.Share(e.Test)-usual)
}

// ExceedsPast reports whether the earlier calls of a part are closer to the baseline than to its change.
func (e *Change) ExceedsPast(past *tally.Calls) bool {
	return past.Share(e.Test) < (e.Usual.Share(e.Test)+e.During.Share(e.Test))/2
}
