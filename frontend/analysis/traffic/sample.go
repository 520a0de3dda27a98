package traffic

import "github.com/clewtrace/clew/storage/rollups"

// Sample is a number of calls, with what tests of significance must know about the stored spans behind it.
type Sample struct {
	// Calls and Errors are weighted.
	Calls, Errors             float64
	StoredCalls, StoredErrors float64
	// The sums of the squared weights, which are the variances of the weighted numbers.
	callSquares, errorSquares float64
	// assumed has the weights that Prepare has found, each multiplied by Calls.
	assumed Scale
}

// AddPoint adds the calls of a point.
func (s *Sample) AddPoint(p *rollups.Point) {
	calls, errors := p.Stored()
	failed := squaresOf(p, calls, errors, p.ExtrapolatedErrors)
	s.Add(&Sample{p.Calls, p.Errors, calls, errors, failed + squaresOf(p, calls, calls-errors, p.Extrapolated-p.ExtrapolatedErrors), failed, Scale{}}, 1)
}

// squaresOf estimates the sum of the squared weights of some of the stored calls of a point, to which
// weights have added extra calls. It is exact if the sampled ones among them have one weight.
func squaresOf(p *rollups.Point, all, some, extra float64) float64 {
	if some < 1 || extra <= 0 || p.Extrapolated <= 0 {
		return max(some, 0)
	}
	sampled := max(some-(all-p.Sampled), p.Sampled*extra/p.Extrapolated, 1)
	return some + 2*extra + extra*extra/min(sampled, some)
}

// Add adds another sample, or subtracts it if sign is -1.
func (s *Sample) Add(o *Sample, sign float64) {
	s.Calls += sign * o.Calls
	s.Errors += sign * o.Errors
	s.StoredCalls += sign * o.StoredCalls
	s.StoredErrors += sign * o.StoredErrors
	s.callSquares += sign * o.callSquares
	s.errorSquares += sign * o.errorSquares
	s.assumed = Scale{s.assumed.Bad + sign*o.assumed.Bad, s.assumed.Good + sign*o.assumed.Good}
}

// Estimated reports whether weights have changed the number of calls.
func (s *Sample) Estimated() bool { return s.Calls-s.StoredCalls > 1e-3 }

// Weight returns how many calls one independent observation stands for. It is 1 without sampling.
func (s *Sample) Weight() float64 { return max(weightOf(s.callSquares, s.Calls, s.StoredCalls), 1) }

// weightOf returns 0 if there are no calls.
func weightOf(squares, calls, stored float64) float64 {
	if stored < 1 {
		return 0
	}
	return max(squares/max(calls, 1), 1)
}

// Scale turns the weighted counts of two samples into counts for a test of significance.
//
// A test on weighted counts would take one stored span for a hundred observations. A test on stored counts
// would take a change of the sampling rate for a change of the error ratio. So both samples are reduced to
// what the stricter of their samplers would have stored. If the sampler is the same, those are the stored
// counts. Bad and good calls have their own weights, because many samplers keep all errors.
type Scale struct{ Bad, Good float64 }

// CallScale returns the scale for tests of call rates and durations.
func CallScale(a, b *Sample) Scale {
	w := max(a.Weight(), b.Weight())
	return Scale{w, w}
}

// ErrorScale returns the scale for tests of the error ratio.
func ErrorScale(a, b *Sample) Scale {
	x, y := a.errorWeights(), b.errorWeights()
	return x.completed(y).Max(y.completed(x))
}

// errorWeights returns the weights of failed calls and of the others. One that is not known is 0.
func (s *Sample) errorWeights() Scale {
	return Scale{
		max(weightOf(s.errorSquares, s.Errors, s.StoredErrors), weightOf(s.assumed.Bad, s.Calls, min(s.assumed.Bad, s.StoredCalls))),
		max(weightOf(s.callSquares-s.errorSquares, s.Calls-s.Errors, s.StoredCalls-s.StoredErrors), weightOf(s.assumed.Good, s.Calls, min(s.assumed.Good, s.StoredCalls))),
	}
}

// Prepare prepares the samples of n consecutive steps for being added up.
func Prepare(n int, step func(int) *Sample) {
	fillGaps(n, step) // first, so that a spike does not pass for the sampler's weight
	discountSpikes(n, step)
}

// minSpike is the number of stored calls from which a spike is more than their usual noise.
const minSpike = 3

// discountSpikes treats a step that has far more calls than its neighbours as one observation. Samplers
// keep whole traces, so the calls of one large trace can add thousands to an estimate. In a baseline they
// would make the usual error ratio look low.
func discountSpikes(n int, step func(int) *Sample) {
	for i := range n {
		s, around := step(i), 0.0
		for _, k := range [...]int{i - 1, i + 1} {
			if k >= 0 && k < n {
				around = max(around, step(k).Calls)
			}
		}
		if spike := s.Calls - s.StoredCalls - 2*around; around > 0 && spike > minSpike*s.Weight() {
			s.callSquares += spike * spike
		}
	}
}

// fillGaps completes the weights of failed and other calls. A step without errors does not show what weight
// an error would have had, and a step that has only errors does not show what was dropped. Such a step gets
// the stricter of the weights that the nearest earlier and later steps suggest. Otherwise a change of the
// sampler would look like a change of the error ratio.
func fillGaps(n int, step func(int) *Sample) {
	weights := make([]Scale, n)
	for _, backward := range []bool{false, true} {
		var nearest Scale // of the last step that had both kinds of calls
		for i := range n {
			if backward {
				i = n - 1 - i
			}
			own := step(i).errorWeights()
			if own.Bad > 0 && own.Good > 0 {
				nearest = own
			}
			own = own.completed(nearest)
			weights[i] = Scale{max(weights[i].Bad, own.Bad), max(weights[i].Good, own.Good)}
		}
	}
	for i, w := range weights {
		s := step(i)
		s.assumed = Scale{w.Bad * s.Calls, w.Good * s.Calls}
	}
}

// completed guesses the weight of bad or good calls in a sample that has none. It assumes that the sampler
// favoured errors as much as in the other sample.
func (s Scale) completed(o Scale) Scale {
	switch {
	case o.Bad == 0 || o.Good == 0:
	case s.Bad == 0:
		s.Bad = s.Good * o.Bad / o.Good
	case s.Good == 0:
		s.Good = s.Bad * o.Good / o.Bad
	}
	return s
}

// Max returns the stricter of two scales.
func (s Scale) Max(o Scale) Scale { return Scale{max(s.Bad, o.Bad, 1), max(s.Good, o.Good, 1)} }

// Reduce returns the counts for a test, given the weighted numbers of bad calls and of all calls.
func (s Scale) Reduce(bad, calls float64) (x, n float64) {
	x = max(bad, 0) / s.Bad
	return x, x + max(calls-bad, 0)/s.Good
}
