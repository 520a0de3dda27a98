package findings

import (
	"math"
	"slices"
)

// What a change is judged against: the last usualSteps normal steps before it, if they have enough.
const (
	usualSteps      = 60
	leastUsualSteps = 3
	leastUsualCalls = 20
	// longestOnset is over how many steps evidence may add up.
	longestOnset = 30
)

// How large a change must be, however sure it is.
const (
	leastBadCalls = 5
	// Slow: so many more of the calls are slow, so many times as slow as before, and by so many seconds.
	leastSlowShare = 0.02
	leastFactor    = 1.5
	leastDelay     = 0.001
	// Errors: so many more of the calls fail, and twice as many as before unless it is muchErrorShare more.
	leastErrorShare = 0.01
	muchErrorShare  = 0.2
)

// When an episode is over.
const (
	// Evidence that calls are as before again: with which it counts as over, and with which nothing prolongs it.
	seemsOver, isOver = 4, 8
	// longestSilence is for how many steps it goes on without bad calls, if there are too few to tell.
	longestSilence = 10
	// longestGap is how many normal steps may lie within one.
	longestGap = 2
)

// threshold is the evidence, and the bad calls, that an episode takes.
type threshold struct{ evidence, bad float64 }

// thresholdFor returns that where so many subjects are judged. It keeps the false findings of a day below one,
// whatever the size of the fleet.
func thresholdFor(subjects int) threshold {
	return threshold{11 + math.Log(float64(max(subjects, 20))), leastBadCalls}
}

// episode is a time in which a subject is slower, or fails more, than before.
type episode struct {
	*subject
	from, to int // steps; to is excluded
	ongoing  bool
	test     test // that tells most clearly
	evidence float64
	// usual is the sum of baselineSteps, during that from from to to. Those of a part are judged against the
	// usual calls of its whole operation.
	usual, during tally
	baselineSteps []int

	cause *episode // of which it only suffers
}

func (e *episode) what() Kind { return e.test.kind() }

// overlaps allows for the step by which either may be off.
func (e *episode) overlaps(o *episode) bool { return e.from <= o.to && o.from <= e.to }

// detector finds episodes. It goes through the steps in their order, so what it has found stays when time goes on.
// It keeps its room from one subject to the next.
type detector struct {
	kind          Kind
	steps         []tally // of the whole subject
	baselineSteps []int   // steps with calls outside of episodes
	usual         []tally // by step: the sum of the last normal ones before it
	known         []int   // by step: how many of baselineSteps are before it
}

// whole returns the episodes of a subject. After it, part judges parts of that subject.
func (d *detector) whole(s *subject, k Kind, steps []tally, least threshold) (found []*episode) {
	d.kind, d.steps, d.baselineSteps, d.usual, d.known = k, steps, d.baselineSteps[:0], d.usual[:0], d.known[:0]
	var usual tally
	for now, after := 0, 0; now < len(steps); now++ {
		d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
		if e := d.detect(s, steps, after, now, least); e != nil {
			// Its first steps have passed for normal ones.
			usual, d.baselineSteps = d.usual[e.from], d.baselineSteps[:d.known[e.from]]
			for d.usual, d.known = d.usual[:e.from], d.known[:e.from]; len(d.usual) < e.to; {
				d.usual, d.known = append(d.usual, usual), append(d.known, len(d.baselineSteps))
			}
			found, after, now = join(found, e, steps), e.to, e.to-1
		} else if steps[now].calls > 0 {
			usual.add(&steps[now], 1)
			if d.baselineSteps = append(d.baselineSteps, now); len(d.baselineSteps) > usualSteps {
				usual.add(&steps[d.baselineSteps[len(d.baselineSteps)-1-usualSteps]], -1)
			}
		}
	}
	return found
}

// part returns the episodes of some of the calls of the last whole subject, from a step on.
func (d *detector) part(s *subject, steps []tally, after int, least threshold) (found []*episode) {
	for now := after; now < len(steps); now++ {
		if e := d.detect(s, steps, after, now, least); e != nil {
			found, after, now = join(found, e, steps), e.to, e.to-1
		}
	}
	return found
}

// join adds an episode, or prolongs the last one.
func join(found []*episode, e *episode, steps []tally) []*episode {
	if len(found) == 0 || e.from-found[len(found)-1].to > longestGap {
		return append(found, e)
	}
	last := found[len(found)-1]
	last.to, last.ongoing, last.during = e.to, e.ongoing, sum(steps[last.from:e.to])
	last.evidence = max(last.evidence, e.evidence) // a sum would make one sure thing of two accidents
	return found
}

func (d *detector) tests() (from, to test) {
	if d.kind == Errors {
		return failed, failed + 1
	}
	return 0, bounds
}

func (d *detector) baselineBefore(step int) []int {
	return d.baselineSteps[max(d.known[step]-usualSteps, 0):d.known[step]]
}

// detect returns the episode that is plain by the step now, and began at after or later; nil if there is none.
func (d *detector) detect(s *subject, steps []tally, after, now int, least threshold) (best *episode) {
	for t, end := d.tests(); t < end && steps[now].bad[t] > 0; t++ {
		from, sure := d.onset(steps, t, after, now, least.evidence)
		if sure < least.evidence || best != nil && sure <= best.evidence {
			continue
		}
		e := &episode{subject: s, from: from, to: now + 1, test: t, usual: d.usual[from], during: sum(steps[from : now+1])}
		e.evidence = sure / d.overdispersion(t, from)
		if e.evidence >= least.evidence && e.during.bad[t] >= least.bad && matters(t, &e.usual, &e.during) && (best == nil || e.evidence > best.evidence) {
			best = e
		}
	}
	if best != nil {
		best.baselineSteps = slices.Clone(d.baselineBefore(best.from))
		d.follow(best, steps)
	}
	return best
}

// onset returns since which step it is surest that more calls are bad, up to the step now, and how sure.
func (d *detector) onset(steps []tally, t test, after, now int, least float64) (from int, sure float64) {
	var worse, bad, calls float64
	for s := now; s >= max(after, now+1-longestOnset); s-- {
		usual := &d.usual[s]
		if d.known[s] < leastUsualSteps || usual.calls < leastUsualCalls {
			break
		}
		bad, calls = bad+steps[s].bad[t], calls+steps[s].calls
		worse += steps[s].worse(t)
		p := usual.bad[t] / usual.calls
		if bad <= 1.2*p*calls {
			break // which is soon where all is normal
		}
		// Pearson's statistic is about twice the evidence or more, and takes no logarithms.
		if more := bad - p*calls; steps[s].bad[t] == 0 || more*more < least*p*(1-p)*calls {
			continue
		}
		if e := usual.against(t, worse, bad, calls); e > sure {
			from, sure = s, e
		}
	}
	return from, sure
}

// overdispersion is how many times as much the share of bad calls varied before a step as it would by chance, at
// least. Real calls come in bursts, and what always goes up and down is no news.
func (d *detector) overdispersion(t test, step int) float64 {
	baseline, p := d.baselineBefore(step), d.usual[step].share(t)
	if p == 0 || p == 1 {
		return 1
	}
	var pearson float64
	for _, s := range baseline {
		off := d.steps[s].bad[t] - p*d.steps[s].calls
		pearson += off * off / (p*(1-p)*d.steps[s].calls + 0.5) // or a single bad call among few would count for much
	}
	free := float64(len(baseline) - 1)
	return max(pearson/free/(1+2*math.Sqrt(2/free)), 1)
}

// matters reports whether a change is large enough to tell somebody.
func matters(t test, usual, during *tally) bool {
	before, now := usual.share(t), during.share(t)
	if t == failed {
		return now-before >= leastErrorShare && (now >= 2*before || now-before >= muchErrorShare)
	}
	q := 1 - now/2 // the middle of the slow calls
	was, is := usual.quantile(q)*usual.skew(), during.quantile(q)*during.skew()
	return now-before >= leastSlowShare && is >= leastFactor*was && is-was >= leastDelay
}

// follow prolongs an episode for as long as calls are more like its own than like the usual ones.
func (d *detector) follow(e *episode, steps []tally) {
	before := (e.usual.bad[e.test] + 0.5) / (e.usual.calls + 1)
	var over float64
	for s := e.to; s < len(steps) && over < isOver && s-e.to <= longestOnset; s++ {
		bad, calls := steps[s].bad[e.test], steps[s].calls
		during := (e.during.bad[e.test] + 0.5) / (e.during.calls + 1)
		over += logLikelihood(bad, calls, before) - logLikelihood(bad, calls, during)
		if over < 0 {
			more := sum(steps[e.to : s+1])
			e.during.add(&more, 1)
			over, e.to = 0, s+1
		}
	}
	e.ongoing = over < seemsOver && len(steps)-e.to <= longestSilence
	sure := func(t test) float64 { return evidence(e.during.bad[t], e.during.calls, e.usual.bad[t], e.usual.calls) }
	for t, end := d.tests(); t < end; t++ {
		if sure(t) > sure(e.test) {
			e.test = t
		}
	}
	all := e.usual.against(e.test, e.during.worse(e.test), e.during.bad[e.test], e.during.calls)
	e.evidence = max(e.evidence, all/d.overdispersion(e.test, e.from))
}
