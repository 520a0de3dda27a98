package findings

import (
	"math"

	"github.com/clewtrace/clew/engine/minutes"
)

// Durations are told apart from 2^firstBound ns, a microsecond, to more than an hour.
const (
	firstBound = 10
	bounds     = 33
)

// test says which calls are bad ones: failed, or those that take longer than its bound.
type test int

const failed test = bounds

// bound is in nanoseconds.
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

func (t *tally) addPoint(p *minutes.Point) {
	t.calls += float64(p.Calls)
	t.bad[failed] += float64(p.Errors)
	t.seconds += p.Durations.Seconds()
	h, longer := &p.Durations, 0.0
	for bucket := int(h.First) + len(h.Counts) - 1; bucket > firstBound; bucket-- {
		if i := bucket - int(h.First); i >= 0 {
			longer += float64(h.Counts[i])
		}
		if k := bucket - 1 - firstBound; k < bounds {
			t.bad[k] += longer
		}
	}
}

// add adds another tally, or with a sign of -1 takes it away.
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

// worse counts the bad calls that take twice as long as they would have to.
func (t *tally) worse(of test) float64 {
	if of+1 >= bounds {
		return 0
	}
	return t.bad[of+1]
}

// against returns the evidence that more of some calls are bad than of these, and more of the bad ones worse.
// The second look costs what chance gives it.
func (t *tally) against(of test, worse, bad, calls float64) float64 {
	return evidence(bad, calls, t.bad[of], t.calls) + max(evidence(worse, bad, t.worse(of), t.bad[of])-1, 0)
}

// quantile is in seconds, and lies in the right bucket.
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

// skew is by how much the calls take longer than the middles of their buckets say. Calls that all go from 16 to
// 17 ms are in the next bucket, but not twice as slow: their skew tells.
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

// cost is what calls of a kind of finding lose: seconds, or calls that fail.
func (t *tally) cost(k Kind) float64 {
	if k == Errors {
		return t.bad[failed]
	}
	return t.seconds
}

// excess is how much more the calls cost than as many usual ones.
func (t *tally) excess(usual *tally, k Kind) float64 {
	return t.cost(k) - t.calls*usual.cost(k)/max(usual.calls, 1)
}
