package changes

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// Counts is a number of calls by step.
type Counts struct {
	Calls []float64
	// Weight is how many calls one stored span stands for, and Seconds is the mean duration.
	Weight, Seconds float64
}

// IsBatch reports whether the calls began only a short time before a step, so that their end there is no news.
func (c Counts) IsBatch(exposure []float64, step int) bool {
	first := tally.FirstPositive(c.Calls)
	return first > tally.FirstPositive(exposure)+MaxGapSteps && step-first < CountBaselineSteps
}

// usualRate is the baseline of a count: its rate for each unit of exposure, which is time or requests.
type usualRate struct {
	Counts
	exposure       []float64
	steps          []int
	calls, exposed float64
}

func (u *usualRate) add(step int) {
	u.steps = append(u.steps, step)
	u.calls += u.Calls[step]
	u.exposed += u.exposure[step]
	if len(u.steps) > CountBaselineSteps {
		u.calls -= u.Calls[u.steps[0]]
		u.exposed -= u.exposure[u.steps[0]]
		u.steps = u.steps[1:]
	}
}

func (u *usualRate) rate() float64 { return u.calls / u.exposed }

// dispersion returns the variance of the count as a multiple of its mean. It is 1 for independent calls, more
// for bursts, and less for a timer.
func (u *usualRate) dispersion() float64 {
	var pearson float64
	for _, s := range u.steps {
		expected := u.rate() * u.exposure[s]
		pearson += (u.Calls[s] - expected) * (u.Calls[s] - expected) / expected
	}
	return pearson / float64(len(u.steps)-1)
}

// noise is dispersion with an allowance for a short baseline, and no less than that of independent calls.
func (u *usualRate) noise() float64 {
	return max(u.dispersion()*(1+math.Sqrt(2/float64(len(u.steps)))), u.Weight)
}

// burstiness returns the dispersion of all steps before to, given that the rate changes in step from.
//
// Calls come in traces, and a trace of 50 calls is one event and not 50. The baseline can understate that: it may
// fall into a lull, and it leaves out the bursts that looked like changes. This estimate compares each step with
// the one before, so that a lasting change adds little to it, and every burst adds its size.
func (u *usualRate) burstiness(from, to int) float64 {
	var squares, calls float64
	var largest [2]float64
	for s := tally.FirstPositive(u.Calls) + 2; s < to; s++ {
		x, y := u.exposure[s-1], u.exposure[s]
		if x <= 0 || y <= 0 || s == from || s == from+1 { // the change may begin in the middle of a step
			continue
		}
		// For independent calls the split between two steps is binomial, and square has the mean a+b.
		a := u.Calls[s-1]
		b := u.Calls[s]
		square := (b*x - a*y) * (b*x - a*y) / (x * y)
		squares, calls = squares+square, calls+a+b
		largest = [2]float64{max(largest[0], square), max(largest[1], min(largest[0], square))}
	}
	// The start and the end of one earlier incident must not hide the next.
	return (squares - largest[0] - largest[1]) / max(calls, 1)
}

// RateShift is a period in which a count has another rate than before.
type RateShift struct {
	From, To              int
	Ongoing               bool
	Before, Now, Evidence float64
	BaselineSteps         []int
}

// Shifts returns the periods in which the rate of a count is factor times the usual one, or further from it. Only
// one that begins in the last step may be shorter than two steps.
func (c Counts) Shifts(exposure []float64, factor, least float64) (found []RateShift) {
	u := usualRate{Counts: c, exposure: exposure, steps: make([]int, 0, len(exposure))}
	for s := tally.FirstPositive(c.Calls) + 1; s < len(exposure); s++ { // the first step is incomplete
		if exposure[s] <= 0 {
			continue
		}
		if len(u.steps) >= MinCountSteps && u.calls >= MinBaselineCalls {
			expected := u.rate() * exposure[s]
			if off := c.Calls[s] - expected; off*(factor-1) > 0 && off*off > 2*expected && math.Abs(off) >= math.Abs(factor-1)*expected/2 {
				if shift, ok := u.shiftFrom(s, factor, least); ok {
					found = append(found, shift)
					s = shift.To - 1
					continue
				}
			}
		}
		u.add(s)
	}
	return found
}

// shiftFrom follows a change for as long as the counts resemble factor times the usual rate more than that
// rate itself.
func (u *usualRate) shiftFrom(from int, factor, least float64) (shift RateShift, ok bool) {
	noise, rate := u.noise(), u.rate()
	var sum, peak, calls, exposed, callsAtPeak, exposedAtPeak float64
	for s := from; s < len(u.exposure) && sum >= 0 && peak-sum < isOver; s++ {
		if u.exposure[s] <= 0 {
			continue
		}
		calls += u.Calls[s]
		exposed += u.exposure[s]
		sum += (u.Calls[s]*math.Log(factor) - (factor-1)*rate*u.exposure[s]) / noise
		if sum > peak {
			peak = sum
			shift.To = s + 1
			callsAtPeak = calls
			exposedAtPeak = exposed
		}
	}
	if shift.To-from < min(MinShiftSteps, len(u.exposure)-from) || !u.holds(from, shift.To, factor) {
		return shift, false
	}
	shift.From = from
	shift.Before = rate
	shift.Now = callsAtPeak / exposedAtPeak
	shift.Ongoing = (peak-sum < seemsOver || factor > 1 && shift.To == len(u.exposure)-1) && len(u.exposure)-shift.To <= MaxSilentSteps // the last step is incomplete
	// The split of all calls between the two periods is binomial.
	all, share := callsAtPeak+u.calls, exposedAtPeak/(exposedAtPeak+u.exposed)
	noise = max(noise, u.burstiness(from, shift.To))
	shift.Evidence = (significance.LogLikelihood(callsAtPeak, all, callsAtPeak/all) - significance.LogLikelihood(callsAtPeak, all, share)) / noise
	shift.BaselineSteps = slices.Clone(u.steps)
	return shift, shift.Evidence >= least && (shift.Now/rate-factor)*(factor-1) >= 0
}

// holds reports whether two in three steps are nearer to factor times the usual rate than to that rate. Otherwise
// a series of bursts, with normal steps between them, would pass for one long change.
func (u *usualRate) holds(from, to int, factor float64) bool {
	var all, changed int
	for s := from; s < to; s++ {
		if u.exposure[s] <= 0 {
			continue
		}
		all++
		if (u.Calls[s]-math.Sqrt(factor)*u.rate()*u.exposure[s])*(factor-1) > 0 {
			changed++
		}
	}
	return 3*changed >= 2*all
}
