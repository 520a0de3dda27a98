package findings

import (
	"cmp"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// A change is measured against a baseline: the last maxBaselineSteps normal steps before it. The baseline needs
// a minimum number of steps and calls.
const (
	maxBaselineSteps = 60
	minBaselineSteps = 3
	minBaselineCalls = 20
	// maxOnsetSteps is the maximum number of steps over which evidence accumulates.
	maxOnsetSteps = 30
)

// Minimum effect sizes. A smaller change is ignored, however significant it is.
const (
	minBadCalls = 5
	// Slow: the increase in the share of slow calls, their slowdown factor, and their added delay in
	// seconds.
	minSlowShare = 0.02
	minFactor    = 1.5
	minDelay     = 0.001
	// Errors: the increase in the error rate. The rate must also double, unless it increases by
	// largeErrorShare.
	minErrorShare   = 0.01
	largeErrorShare = 0.2
)

// Thresholds for the end of an episode.
const (
	// Evidence that calls are back to normal. At seemsOver the episode is reported as over, and at isOver
	// it can no longer be extended.
	seemsOver, isOver = 4, 8
	// maxSilentSteps is how many steps without bad calls an episode survives when there are too few calls
	// to tell.
	maxSilentSteps = 10
	// maxGapSteps is the maximum number of consecutive normal steps within an episode.
	maxGapSteps = 2
)

// threshold is the minimum evidence and number of bad calls for an episode.
type threshold struct{ evidence, bad float64 }

// thresholdFor returns the threshold for testing the given number of subjects. It keeps false findings
// below one per day, whatever the size of the fleet.
func thresholdFor(subjects int) threshold {
	return threshold{11 + math.Log(float64(max(subjects, 20))), minBadCalls}
}

// episode is a period in which a subject is slower, or fails more, than before.
type episode struct {
	*subject
	from, to int // the steps [from, to)
	edges    edges
	ongoing  bool
	aside    bool // it is outside the time in question, and is only there to explain others
	noticed  int  // the step by which it was significant
	// superseded is set if it has ended by becoming sharply worse, and supersedes in the episode that then follows.
	superseded, supersedes bool
	test                   test // the test that shows the change most clearly
	evidence               float64
	// usual sums the steps in baselineSteps, and during sums the steps [from, to). The baseline of a part
	// is that of its whole operation.
	usual, during tally
	baselineSteps []int

	// as is the kind of an episode that is neither plainly Slow nor Errors. Creep has a test of durations and
	// Status has the test failed. The other kinds have counted instead.
	as Kind
	counted
	partFactor float64 // the largest factor of any part of the subject
	began      int     // for Creep: the step in which the rise began

	// verdict is set if traces have shown where the episode arises. sampled has affected calls from those traces.
	// harm is set for counts.
	verdict   *verdict
	sampled   []*span
	origins   []*span // sampled spans in which its trouble arises
	elsewhere float64 // the share of those whose trouble does not arise in the place of the verdict
	harm      *Harm
	outer     bool // traces have shown that its calls are the first of their requests in the service
	calling   bool // or that they do nothing but call another service
	sameSpeed bool // or that nothing in them is slower, so that they must consist of more or other spans
	suspect   bool // see confirm.go
	ordinary  bool // see ordinary.go
	stray     bool // see strays.go
	nested    bool // traces have shown that a call has two client spans, one inside the other
	ownPool   bool // the calls wait for their service's pool, and its database is not to blame
	// ownVersion is set if the calls to the dependency fail only in this version of their service.
	ownVersion string
	// callee is set if the calls wait for that service, or fail on the way to it.
	callee rollups.Node
	wait   *Change // of answered calls

	cause *episode // the episode that this one is a symptom of, or nil
}

// isCount reports whether an episode is about the number of calls.
func (e *episode) isCount() bool { return e.values != nil }

// what returns the kind by which episodes explain each other.
func (e *episode) what() Kind {
	if e.isCount() {
		return e.as
	}
	return e.test.kind()
}

// reported returns the kind of an episode's finding.
func (e *episode) reported() Kind { return cmp.Or(e.as, e.what()) }

// start returns the step in which the change began.
func (e *episode) start() int {
	if e.as == Creep {
		return e.began
	}
	return e.from
}

func (e *episode) includes(step int) bool { return step >= e.from && step < e.to }

// isEntry reports whether the calls of an episode are requests to its service.
func (e *episode) isEntry() bool { return e.entry || e.outer && e.dependency.Name == "" }

// detector finds episodes. It scans the steps in order, so later data does not undo what it has found. It
// reuses its buffers from one subject to the next.
type detector struct {
	kind          Kind
	steps         []tally // of the whole subject
	baselineSteps []int   // steps with calls outside of episodes
	usual         []tally // for each step, the sum of its baseline
	known         []int   // for each step, how many of baselineSteps precede it
}

// whole returns the episodes of a subject. It must be called before part is called for that subject's
// parts.
func (d *detector) whole(s *subject, k Kind, steps []tally, least threshold) (found []*episode) {
	d.kind, d.steps, d.baselineSteps, d.usual, d.known = k, steps, d.baselineSteps[:0], d.usual[:0], d.known[:0]
	var usual tally
	for now, after := 0, 0; now < len(steps); now++ {
		d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
		if e := d.detect(s, steps, after, now, least); e != nil {
			if worse := d.worsening(e, least); worse > 0 {
				e = d.detect(s, steps[:worse], after, now, least)
				e.to, e.during, e.ongoing, e.superseded = worse, sum(steps[e.from:worse]), false, true
			}
			// The episode's first steps were counted as normal. Remove them from the baseline.
			usual, d.baselineSteps = d.usual[e.from], d.baselineSteps[:d.known[e.from]]
			for d.usual, d.known = d.usual[:e.from], d.known[:e.from]; len(d.usual) < e.to; {
				d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
			}
			found, after, now = join(found, e, steps), e.to, e.to-1
		} else if steps[now].Calls > 0 && (now > after || after == 0) { // the step after an episode may have its last seconds
			usual.add(&steps[now], 1)
			if d.baselineSteps = append(d.baselineSteps, now); len(d.baselineSteps) > maxBaselineSteps {
				usual.add(&steps[d.baselineSteps[len(d.baselineSteps)-1-maxBaselineSteps]], -1)
			}
		}
	}
	return found
}

// part returns the episodes that start at step after or later in a part of the subject that was last
// passed to whole.
func (d *detector) part(s *subject, steps []tally, after int, least threshold) (found []*episode) {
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
func (d *detector) isGone(e *episode, steps []tally) bool {
	last := len(steps)
	for last > e.to && steps[last-1].Calls == 0 {
		last--
	}
	share := e.during.Calls / sum(d.steps[e.from:e.to]).Calls
	return share*sum(d.steps[last:]).StoredCalls >= isOver
}

// join appends an episode, or extends the last one if the gap between them is short.
func join(found []*episode, e *episode, steps []tally) []*episode {
	if len(found) == 0 || e.from-found[len(found)-1].to > maxGapSteps {
		return append(found, e)
	}
	last := found[len(found)-1]
	if last.superseded || last.to-last.from >= minMildSteps && last.isSharplyWorse(&e.during, &last.during) {
		last.ongoing, last.superseded, e.supersedes = false, true, true
		return append(found, e)
	}
	last.to, last.ongoing, last.superseded, last.during = e.to, e.ongoing, e.superseded, sum(steps[last.from:e.to])
	last.evidence = max(last.evidence, e.evidence) // a sum would turn two chance events into a significant one
	return found
}

func (d *detector) tests() (from, to test) {
	if d.kind == Errors {
		return failed, failed + 1
	}
	return 0, bounds
}

func (d *detector) baselineBefore(step int) []int {
	return d.baselineSteps[max(d.known[step]-maxBaselineSteps, 0):d.known[step]]
}

// detect returns the episode that is significant by step now and starts at step after or later. It returns
// nil if there is none.
func (d *detector) detect(s *subject, steps []tally, after, now int, least threshold) (best *episode) {
	step, usual := &steps[now], &d.usual[now]
	for t, end := d.tests(); t < end && step.bad[t] > 0; t++ {
		if isUsual(step.bad[t], step.Calls, usual.bad[t]/usual.Calls) { // as nearly always
			continue
		}
		from, sure := d.onset(steps, t, after, now, least.evidence)
		if sure < least.evidence || best != nil && sure <= best.evidence {
			continue
		}
		e := &episode{subject: s, from: from, to: now + 1, noticed: now, test: t, usual: d.usual[from], during: sum(steps[from : now+1])}
		e.evidence = sure / d.overdispersion(t, from)
		if e.evidence >= least.evidence && e.during.storedBad(t) >= least.bad && matters(t, &e.usual, &e.during) && (best == nil || e.evidence > best.evidence) {
			best = e
		}
	}
	if best != nil {
		best.baselineSteps = slices.Clone(d.baselineBefore(best.from))
		d.follow(best, steps)
		// The calls may only have dropped below the bound of the test, and still be slow.
		for !best.ongoing && best.test != failed && best.test > 0 && best.to < len(steps) {
			next := sum(steps[best.to:min(best.to+maxGapSteps, len(steps))])
			if t := best.test - 1; best.usual.exceededBy(t, &next.Sample, next.bad[t]) < hint.evidence || !matters(t, &best.usual, &next) {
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

// isUsual reports whether the share of bad calls is hardly above a usual one.
func isUsual(bad, calls, share float64) bool { return bad <= 1.2*share*calls }

// onset returns the most likely first step of an increase in bad calls that lasts until step now, and the
// evidence for that increase.
func (d *detector) onset(steps []tally, t test, after, now int, least float64) (from int, sure float64) {
	var worse, bad float64
	var sample traffic.Sample
	for s := now; s >= max(after, now+1-maxOnsetSteps); s-- {
		usual := &d.usual[s]
		if d.known[s] < minBaselineSteps || usual.StoredCalls < minBaselineCalls {
			break
		}
		sample.Add(&steps[s].Sample, 1)
		bad, worse = bad+steps[s].bad[t], worse+steps[s].worse(t)
		p, calls := usual.bad[t]/usual.Calls, sample.Calls
		if isUsual(bad, calls, p) {
			break
		}
		// Pearson's statistic is a cheap filter: it is about twice the evidence or more, and needs no
		// logarithms.
		if more := bad - p*calls; steps[s].bad[t] == 0 || more*more < least*p*(1-p)*calls {
			continue
		}
		if e := usual.against(t, &sample, bad, worse); e > sure {
			from, sure = s, e
		}
	}
	return from, sure
}

// overdispersion returns a lower bound on how much the share of bad calls varied before a step, as a
// multiple of the variance expected by chance. Real traffic is bursty, and a share that always fluctuates
// should not cause a finding.
func (d *detector) overdispersion(t test, step int) float64 {
	usual := &d.usual[step]
	scale := scaleOf(t, &usual.Sample, &usual.Sample)
	x, n := scale.Reduce(usual.bad[t], usual.Calls)
	baseline, p := d.baselineBefore(step), x/max(n, 1)
	if p <= 0 || p >= 1 {
		return 1
	}
	var pearson float64
	for _, s := range baseline {
		bad, calls := scale.Reduce(d.steps[s].bad[t], d.steps[s].Calls)
		off := bad - p*calls
		pearson += off * off / (p*(1-p)*calls + 0.5) // 0.5 limits the weight of a single bad call among few
	}
	free := float64(len(baseline) - 1)
	return max(pearson/free/(1+2*math.Sqrt(2/free)), 1)
}

// matters reports whether a change is large enough to report.
func matters(t test, usual, during *tally) bool {
	before, now := usual.share(t), during.share(t)
	if t == failed {
		return now-before >= minErrorShare && (now >= 2*before || now-before >= largeErrorShare)
	}
	was, is := slowCalls(t, usual, during)
	return now-before >= minSlowShare && is >= minFactor*was && is-was >= minDelay
}

// slowCalls returns the median duration of the calls that fail a test, and the same quantile of the baseline.
func slowCalls(t test, usual, during *tally) (before, now float64) {
	q := 1 - during.share(t)/2
	return usual.corrected(q), during.corrected(q)
}

// factor returns how many times slower the slow calls of an episode have become.
func (e *episode) factor() float64 {
	before, now := slowCalls(e.test, &e.usual, &e.during)
	return now / before
}

// follow extends an episode for as long as later calls resemble it more than they resemble the baseline.
func (d *detector) follow(e *episode, steps []tally) {
	var over float64
	for s := e.to; s < len(steps) && over < isOver && s-e.to <= maxOnsetSteps; s++ {
		scale := scaleOf(e.test, &e.usual.Sample, &e.during.Sample).Max(scaleOf(e.test, &e.usual.Sample, &steps[s].Sample))
		share := func(t *tally) float64 {
			x, n := scale.Reduce(t.bad[e.test], t.Calls)
			return (x + 0.5) / (n + 1)
		}
		bad, calls := scale.Reduce(steps[s].bad[e.test], steps[s].Calls)
		over += significance.LogLikelihood(bad, calls, share(&e.usual)) - significance.LogLikelihood(bad, calls, share(&e.during))
		if over < 0 {
			more := sum(steps[e.to : s+1])
			e.during.add(&more, 1)
			over, e.to = 0, s+1
		}
	}
	e.ongoing = over < seemsOver && len(steps)-e.to <= maxSilentSteps
	sure := func(t test) float64 { return e.usual.exceededBy(t, &e.during.Sample, e.during.bad[t]) }
	for t, end := d.tests(); t < end; t++ {
		if sure(t) > sure(e.test) {
			e.test = t
		}
	}
	all := e.usual.against(e.test, &e.during.Sample, e.during.bad[e.test], e.during.worse(e.test))
	e.evidence = max(e.evidence, all/d.overdispersion(e.test, e.from))
}
