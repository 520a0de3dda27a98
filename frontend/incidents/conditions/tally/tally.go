// Package tally counts the failed and the slow calls of rollups, and compares such counts with a baseline.
package tally

import (
	"math"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// Duration bounds are powers of two from 2^FirstBound ns, about a microsecond, to more than an hour.
const (
	FirstBound = 10
	Bounds     = 33
)

// Test defines which calls are bad: those that failed, or those that take longer than the test's bound.
type Test int

// Failed is the test for errors. Those below it are tests of durations.
const Failed Test = Bounds

// Bound returns the test's duration bound in nanoseconds.
func (t Test) Bound() int64 { return 1 << (FirstBound + t) }

// Calls counts calls by their weights.
type Calls struct {
	traffic.Sample
	Seconds float64
	Bad     [Bounds + 1]float64 // by test
}

// Record adds the calls of a point.
func (t *Calls) Record(p *rollups.Point) {
	t.RecordTotals(p)
	counts, longer := p.Durations.Counts, 0.0
	for i := len(counts) - 1; i >= 0; i-- {
		longer += counts[i].Count
		from := 0
		if i > 0 {
			from = boundsBelow(counts[i-1].Bucket)
		}
		tests := t.Bad[from:boundsBelow(counts[i].Bucket)]
		for k := range tests {
			tests[k] += longer
		}
	}
}

// boundsBelow returns the number of bounds that the durations of a bucket exceed.
func boundsBelow(b rollups.Bucket) int { return min(max(int(b.Exponent())-FirstBound, 0), Bounds) }

// RecordTotals is Record without the tests of durations.
func (t *Calls) RecordTotals(p *rollups.Point) {
	t.AddPoint(p)
	t.Bad[Failed] += p.Errors
	t.Seconds += p.Durations.Seconds()
}

// Merge adds a multiple of another tally.
func (t *Calls) Merge(o *Calls, times float64) {
	t.Add(&o.Sample, times)
	t.Seconds += times * o.Seconds
	for i := range t.Bad {
		t.Bad[i] += times * o.Bad[i]
	}
}

// Sum adds up some steps.
func Sum(steps []Calls) (all Calls) {
	for i := range steps {
		all.Merge(&steps[i], 1)
	}
	return all
}

// SumAt adds up the steps with some indexes.
func SumAt(steps []Calls, indexes []int) (all Calls) {
	for _, i := range indexes {
		all.Merge(&steps[i], 1)
	}
	return all
}

// Share returns the share of the calls that are bad.
func (t *Calls) Share(of Test) float64 { return t.Bad[of] / max(t.Calls, 1) }

// Worse counts the bad calls that take more than twice the test's bound.
func (t *Calls) Worse(of Test) float64 {
	if of+1 >= Bounds {
		return 0
	}
	return t.Bad[of+1]
}

// ScaleOf returns the scale on which a test compares two samples.
func ScaleOf(of Test, a, b *traffic.Sample) traffic.Scale {
	if of == Failed {
		return traffic.ErrorScale(a, b)
	}
	return traffic.CallScale(a, b)
}

// StoredBad returns the number of stored calls that are bad. For durations it is a low estimate.
func (t *Calls) StoredBad(of Test) float64 {
	if of == Failed {
		return t.StoredErrors
	}
	return t.Bad[of] / t.Weight()
}

// ExceededBy returns the evidence that a sample has a larger share of bad calls than the baseline t.
func (t *Calls) ExceededBy(of Test, sample *traffic.Sample, bad float64) float64 {
	scale := ScaleOf(of, &t.Sample, sample)
	x, n := scale.Reduce(bad, sample.Calls)
	x0, n0 := scale.Reduce(t.Bad[of], t.Calls)
	return significance.Evidence(x, n, x0, n0)
}

// Against returns ExceededBy, plus the evidence that more of the sample's bad calls are worse. The second
// term is reduced by what chance alone would contribute.
func (t *Calls) Against(of Test, sample *traffic.Sample, bad, worse float64) float64 {
	w := traffic.CallScale(&t.Sample, sample).Bad
	return t.ExceededBy(of, sample, bad) + max(significance.Evidence(worse/w, bad/w, t.Worse(of)/w, t.Bad[of]/w)-1, 0)
}

// Quantile estimates a quantile in seconds. The estimate is in the same bucket as the true value.
func (t *Calls) Quantile(q float64) float64 {
	longer, inOrAbove := (1-q)*t.Calls, t.Calls
	for k := range Bounds {
		if t.Bad[k] <= longer && t.Bad[k] < inOrAbove {
			return math.Exp2(float64(FirstBound+k-1)+(inOrAbove-longer)/(inOrAbove-t.Bad[k])) / 1e9
		}
		inOrAbove = t.Bad[k]
	}
	return t.Seconds / max(t.Calls, 1)
}

// skew returns the ratio of the real total duration to the total that the bucket midpoints imply. It
// corrects quantiles: calls that all go from 16 to 17 ms move to the next bucket, but are not twice as
// slow.
func (t *Calls) skew() float64 {
	nanos, inOrAbove := 0.0, t.Calls
	for k := range Test(Bounds) {
		nanos += (inOrAbove - t.Bad[k]) * float64(k.Bound()) / math.Sqrt2
		inOrAbove = t.Bad[k]
	}
	if nanos == 0 || t.Seconds <= 0 || inOrAbove > 0 {
		return 1
	}
	return min(max(t.Seconds*1e9/nanos, 1/math.Sqrt2), math.Sqrt2)
}

// Corrected returns a quantile that is corrected by the skew.
func (t *Calls) Corrected(q float64) float64 { return t.Quantile(q) * t.skew() }

// Cost is a quantity that a fault increases.
type Cost uint8

// The costs.
const (
	Time Cost = iota // in seconds
	Failures
)

func (t *Calls) cost(k Cost) float64 {
	if k == Failures {
		return t.Bad[Failed]
	}
	return t.Seconds
}

// Excess returns how much more the calls cost than the same number of baseline calls.
func (t *Calls) Excess(usual *Calls, k Cost) float64 {
	return t.cost(k) - t.Calls*usual.cost(k)/max(usual.Calls, 1)
}
