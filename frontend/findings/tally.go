package findings

import (
	"math"

	"github.com/clewtrace/clew/storage/rollups"
)

// Duration bounds are powers of two from 2^firstBound ns, about a microsecond, to more than an hour.
const (
	firstBound = 10
	bounds     = 33
)

// test defines which calls are bad: those that failed, or those that take longer than the test's bound.
type test int

const failed test = bounds

// bound returns the test's duration bound in nanoseconds.
func (t test) bound() int64 { return 1 << (firstBound + t) }

func (t test) kind() Kind {
	if t == failed {
		return Errors
	}
	return Slow
}

// tally counts calls.
type tally struct {
	calls, seconds float64
	bad            [bounds + 1]float64 // by test
}

func (t *tally) addPoint(p *rollups.Point) {
	t.calls += p.Calls
	t.bad[failed] += p.Errors
	t.seconds += p.Durations.Seconds()
	for _, c := range p.Durations.Counts {
		for k := range min(int(c.Bucket.Exponent())-firstBound, bounds) {
			t.bad[k] += c.Count
		}
	}
}

// add adds another tally, or subtracts it if sign is -1.
func (t *tally) add(o *tally, sign float64) {
	t.calls += sign * o.calls
	t.seconds += sign * o.seconds
	for i := range t.bad {
		t.bad[i] += sign * o.bad[i]
	}
}

func sum(steps []tally) (all tally) {
	for i := range steps {
		all.add(&steps[i], 1)
	}
	return all
}

func (t *tally) share(of test) float64 { return t.bad[of] / max(t.calls, 1) }

// worse counts the bad calls that take more than twice the test's bound.
func (t *tally) worse(of test) float64 {
	if of+1 >= bounds {
		return 0
	}
	return t.bad[of+1]
}

// against returns the evidence that a sample has a larger share of bad calls than the baseline t, plus the
// evidence that more of its bad calls are worse. The second term is reduced by what chance alone would
// contribute.
func (t *tally) against(of test, worse, bad, calls float64) float64 {
	return evidence(bad, calls, t.bad[of], t.calls) + max(evidence(worse, bad, t.worse(of), t.bad[of])-1, 0)
}

// quantile estimates a quantile in seconds. The estimate is in the same bucket as the true value.
func (t *tally) quantile(q float64) float64 {
	longer, inOrAbove := (1-q)*t.calls, t.calls
	for k := range bounds {
		if t.bad[k] <= longer && t.bad[k] < inOrAbove {
			return math.Exp2(float64(firstBound+k-1)+(inOrAbove-longer)/(inOrAbove-t.bad[k])) / 1e9
		}
		inOrAbove = t.bad[k]
	}
	return t.seconds / max(t.calls, 1)
}

// skew returns the ratio of the real total duration to the total that the bucket midpoints imply. It
// corrects quantiles: calls that all go from 16 to 17 ms move to the next bucket, but are not twice as
// slow.
func (t *tally) skew() float64 {
	nanos, inOrAbove := 0.0, t.calls
	for k := range test(bounds) {
		nanos += (inOrAbove - t.bad[k]) * float64(k.bound()) / math.Sqrt2
		inOrAbove = t.bad[k]
	}
	if nanos == 0 || t.seconds <= 0 || inOrAbove > 0 {
		return 1
	}
	return min(max(t.seconds*1e9/nanos, 1/math.Sqrt2), math.Sqrt2)
}

// cost returns the quantity that matters for a kind of finding: seconds or failed calls.
func (t *tally) cost(k Kind) float64 {
	if k == Errors {
		return t.bad[failed]
	}
	return t.seconds
}

// excess returns how much more the calls cost than the same number of baseline calls.
func (t *tally) excess(usual *tally, k Kind) float64 {
	return t.cost(k) - t.calls*usual.cost(k)/max(usual.calls, 1)
}
