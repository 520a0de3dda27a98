package findings

import (
	"math"

	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/analysis/traffic"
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

// tally counts calls by their weights.
type tally struct {
	traffic.Sample
	seconds float64
	bad     [bounds + 1]float64 // by test
}

func (t *tally) addPoint(p *rollups.Point) {
	t.addTotals(p)
	counts, longer := p.Durations.Counts, 0.0
	for i := len(counts) - 1; i >= 0; i-- {
		longer += counts[i].Count
		from := 0
		if i > 0 {
			from = boundsBelow(counts[i-1].Bucket)
		}
		tests := t.bad[from:boundsBelow(counts[i].Bucket)]
		for k := range tests {
			tests[k] += longer
		}
	}
}

// boundsBelow returns the number of bounds that the durations of a bucket exceed.
func boundsBelow(b rollups.Bucket) int { return min(max(int(b.Exponent())-firstBound, 0), bounds) }

// addTotals is addPoint without the tests of durations.
func (t *tally) addTotals(p *rollups.Point) {
	t.AddPoint(p)
	t.bad[failed] += p.Errors
	t.seconds += p.Durations.Seconds()
}

// add adds a multiple of another tally.
func (t *tally) add(o *tally, times float64) {
	t.Add(&o.Sample, times)
	t.seconds += times * o.seconds
	for i := range t.bad {
		t.bad[i] += times * o.bad[i]
	}
}

func sum(steps []tally) (all tally) {
	for i := range steps {
		all.add(&steps[i], 1)
	}
	return all
}

// sumAt adds up the steps with some indexes.
func sumAt(steps []tally, indexes []int) (all tally) {
	for _, i := range indexes {
		all.add(&steps[i], 1)
	}
	return all
}

func (t *tally) share(of test) float64 { return t.bad[of] / max(t.Calls, 1) }

// worse counts the bad calls that take more than twice the test's bound.
func (t *tally) worse(of test) float64 {
	if of+1 >= bounds {
		return 0
	}
	return t.bad[of+1]
}

// scaleOf returns the scale on which a test compares two samples.
func scaleOf(of test, a, b *traffic.Sample) traffic.Scale {
	if of == failed {
		return traffic.ErrorScale(a, b)
	}
	return traffic.CallScale(a, b)
}

// storedBad returns the number of stored calls that are bad. For durations it is a low estimate.
func (t *tally) storedBad(of test) float64 {
	if of == failed {
		return t.StoredErrors
	}
	return t.bad[of] / t.Weight()
}

// exceededBy returns the evidence that a sample has a larger share of bad calls than the baseline t.
func (t *tally) exceededBy(of test, sample *traffic.Sample, bad float64) float64 {
	scale := scaleOf(of, &t.Sample, sample)
	x, n := scale.Reduce(bad, sample.Calls)
	x0, n0 := scale.Reduce(t.bad[of], t.Calls)
	return significance.Evidence(x, n, x0, n0)
}

// against returns exceededBy, plus the evidence that more of the sample's bad calls are worse. The second
// term is reduced by what chance alone would contribute.
func (t *tally) against(of test, sample *traffic.Sample, bad, worse float64) float64 {
	w := traffic.CallScale(&t.Sample, sample).Bad
	return t.exceededBy(of, sample, bad) + max(significance.Evidence(worse/w, bad/w, t.worse(of)/w, t.bad[of]/w)-1, 0)
}

// quantile estimates a quantile in seconds. The estimate is in the same bucket as the true value.
func (t *tally) quantile(q float64) float64 {
	longer, inOrAbove := (1-q)*t.Calls, t.Calls
	for k := range bounds {
		if t.bad[k] <= longer && t.bad[k] < inOrAbove {
			return math.Exp2(float64(firstBound+k-1)+(inOrAbove-longer)/(inOrAbove-t.bad[k])) / 1e9
		}
		inOrAbove = t.bad[k]
	}
	return t.seconds / max(t.Calls, 1)
}

// skew returns the ratio of the real total duration to the total that the bucket midpoints imply. It
// corrects quantiles: calls that all go from 16 to 17 ms move to the next bucket, but are not twice as
// slow.
func (t *tally) skew() float64 {
	nanos, inOrAbove := 0.0, t.Calls
	for k := range test(bounds) {
		nanos += (inOrAbove - t.bad[k]) * float64(k.bound()) / math.Sqrt2
		inOrAbove = t.bad[k]
	}
	if nanos == 0 || t.seconds <= 0 || inOrAbove > 0 {
		return 1
	}
	return min(max(t.seconds*1e9/nanos, 1/math.Sqrt2), math.Sqrt2)
}

// corrected returns a quantile that is corrected by the skew.
func (t *tally) corrected(q float64) float64 { return t.quantile(q) * t.skew() }

// cost returns the quantity that matters for a kind of finding: seconds or failed calls.
func (t *tally) cost(k Kind) float64 {
	if k == Errors {
		return t.bad[failed]
	}
	return t.seconds
}

// excess returns how much more the calls cost than the same number of baseline calls.
func (t *tally) excess(usual *tally, k Kind) float64 {
	return t.cost(k) - t.Calls*usual.cost(k)/max(usual.Calls, 1)
}
