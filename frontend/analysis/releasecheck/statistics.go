package releasecheck

import (
	"math"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
)

// Evidence is a log-likelihood ratio, which is half the square of a z-score. The thresholds allow for a check that is
// asked every minute for an hour, which gives chance about ten times as many opportunities as one look.
const (
	// convincing is the evidence that fails a version by a test of the whole service. One look reaches it by chance
	// once in 6,000 times.
	convincing = course.Convincing
	// doubt is how much less evidence keeps a version from passing.
	doubt = 2.5
	// ruledOutAt is the number of standard errors by which a figure must be below its limit.
	ruledOutAt = 3
	// minBad is the number of bad calls below which nothing counts as evidence.
	minBad = 3
)

// convincingAmong returns the evidence that one of several tests needs, so that all of them together raise fewer false
// alarms than one test of the whole service.
func convincingAmong(tests int) float64 { return convincing + 1 + math.Log(float64(tests)) }

// outcome is the result of a test.
type outcome struct {
	// evidence is 0 unless the version is worse by enough to matter.
	evidence float64
	// ruledOut is set if the version is certainly within the limit.
	ruledOut    bool
	now, before float64
}

// part is a stratum with its weight in a test.
type part struct {
	*stratum
	of     *operation
	weight float64
}

// A mix returns the calls by which an operation is weighted.
type mix func(*operation) float64

func versionsMix(o *operation) float64  { return o.total.now.Calls }
func baselinesMix(o *operation) float64 { return o.total.before.Calls }

func partsOf(calls mix, operations ...*operation) (parts []part) {
	total := 0.0
	for _, o := range operations {
		total += calls(o)
	}
	for _, o := range operations {
		for _, s := range o.strata {
			parts = append(parts, part{s, o, calls(o) / total * s.now.Calls / o.total.now.Calls})
		}
	}
	return parts
}

// shareTest compares the shares of bad calls.
type shareTest struct {
	// bad returns the weighted number of bad calls in a sample of an operation.
	bad   func(*operation, *sample) float64
	scale func(a, b *traffic.Sample) traffic.Scale
	// least is the smallest rise that matters at a share of the baseline.
	least func(before float64) float64
}

func (t shareTest) run(parts []part) (o outcome) {
	var bad, good split
	var now, before estimate
	calls := 0.0
	for _, p := range parts {
		x, x0 := t.bad(p.of, &p.now), t.bad(p.of, &p.before)
		now.add(p.weight, x/p.now.Calls, p.now.independent())
		before.add(p.weight, x0/p.before.Calls, p.before.independent())
		calls += p.now.Calls
		o.now += x
		o.before += x0 / p.before.Calls * p.now.Calls

		scale := t.scale(&p.now.Sample, &p.before.Sample)
		x, n := scale.Reduce(x, p.now.Calls)
		x0, n0 := scale.Reduce(x0, p.before.Calls)
		bad.add(x, x0, n/(n+n0))
		good.add(n-x, n0-x0, n/(n+n0))
	}
	o.now, o.before = o.now/calls, o.before/calls
	if bad.own >= minBad && bad.own > bad.expected && o.now-o.before >= t.least(o.before) {
		o.evidence = bad.evidence() + good.evidence()
	}
	// Newcombe's bound for a difference, which also holds if one side has no bad calls.
	margin := math.Hypot(now.bound(ruledOutAt)-now.share, before.bound(-ruledOutAt)-before.share)
	o.ruledOut = now.share-before.share+margin < maxRise
	return o
}

// split counts calls of one sort: all of them, those of the version, and how many it would have by chance.
type split struct{ all, own, expected float64 }

func (s *split) add(own, others, share float64) {
	s.all += own + others
	s.own += own
	s.expected += (own + others) * share
}

// evidence is a part of a G-test. For strata that differ from each other it errs on the low side.
func (s *split) evidence() float64 {
	term := func(observed, expected float64) float64 {
		if observed <= 0 || expected <= 0 {
			return 0
		}
		return observed * math.Log(observed/expected)
	}
	return term(s.own, s.expected) + term(s.all-s.own, s.all-s.expected)
}

// estimate is a weighted mean of shares.
type estimate struct {
	share, variance float64
	// perCall is the inverse of the number of calls that would give the same precision without weights.
	perCall float64
}

func (e *estimate) add(weight, share, calls float64) {
	e.share += weight * share
	e.variance += weight * weight * share * (1 - share) / calls
	e.perCall += weight * weight / calls
}

// bound returns Wilson's bound at z standard errors. It is the lower one if z is negative.
func (e *estimate) bound(z float64) float64 {
	k := z * z * e.perCall
	variance := max(e.variance, e.share*(1-e.share)*e.perCall, 0)
	return (e.share + k/2 + z*math.Sqrt(variance+k*e.perCall/4)) / (1 + k)
}

// typicalTest compares values by their ranks, which a heavy tail cannot sway. A value exceeds another only if it is
// also larger by slack.
func typicalTest(parts []part, slack float64) (o outcome) {
	var drifted, large, beyond, variance float64
	for _, p := range parts {
		drifted += p.weight * p.exceeding(driftFactor, slack)
		large += p.weight * p.exceeding(leastFactor, slack)
		beyond += p.weight * p.exceeding(maxFactor, slack)
		n, n0 := p.now.independent(), p.before.independent()
		variance += p.weight * p.weight * (n + n0 + 1) / (12 * n * n0)
		o.now += p.weight * p.now.quantile(.5)
		o.before += p.weight * p.before.quantile(.5)
	}
	if large > .5 {
		o.evidence = (drifted - .5) * (drifted - .5) / variance / 2
	}
	o.ruledOut = beyond+ruledOutAt*math.Sqrt(variance) < .5
	return o
}

func enlarged(value, factor, slack float64) float64 { return max(value*factor, value+slack) }

// exceeding returns the probability that a value of the version exceeds an enlarged value of the baseline.
func (s *stratum) exceeding(factor, slack float64) float64 {
	before := s.before.values.Counts
	var below, pairs float64
	for _, b := range s.now.values.Counts {
		for len(before) > 0 && enlarged(before[0].Bucket.Middle(), factor, slack) < b.Bucket.Middle() {
			below += before[0].Count
			before = before[1:]
		}
		pairs += b.Count * below
	}
	return pairs / s.now.Calls / s.before.Calls
}

// quantile returns a value in the unit of the buckets.
func (s *sample) quantile(q float64) float64 { return s.values.Quantile(q) * 1e9 }

// above returns the weighted number of values above a limit.
func (s *sample) above(limit float64) (n float64) {
	for _, b := range s.values.Counts {
		if b.Bucket.Middle() > limit {
			n += b.Count
		}
	}
	return n
}
