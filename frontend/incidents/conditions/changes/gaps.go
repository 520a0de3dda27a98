package changes

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// Gap is a run of steps without calls.
type Gap struct{ From, To int }

func (g Gap) length() int { return g.To - g.From }

// Gaps returns the gaps after the first call.
func (c Counts) Gaps() (found []Gap) {
	for s := tally.FirstPositive(c.Calls); s < len(c.Calls); s++ {
		switch {
		case c.Calls[s] > 0:
		case c.Calls[s-1] > 0:
			found = append(found, Gap{s, s + 1})
		default:
			found[len(found)-1].To++
		}
	}
	return found
}

// MissedRun reports whether a gap is too long for a job whose runs, which the earlier gaps separate, began
// at regular times.
func (c Counts) MissedRun(earlier []Gap, g Gap, quiet, least float64, shift *RateShift) (period int, ok bool) {
	shortest, longest, runs := math.MaxInt, 0, 0
	shortestPause, longestRun := math.MaxInt, 0
	for i := len(earlier) - 1; i >= 0; i-- {
		began := tally.FirstPositive(c.Calls)
		if i > 0 {
			began = earlier[i-1].To
		}
		low := min(shortest, earlier[i].To-began)
		high := max(longest, earlier[i].To-began)
		if high-low > 1+low/periodParts {
			break
		}
		shortest = low
		longest = high
		runs++
		shift.BaselineSteps = append(shift.BaselineSteps, began)
		shortestPause = min(shortestPause, earlier[i].length())
		longestRun = max(longestRun, earlier[i].From-began)
	}
	// The regular runs must be most of what is known, or they may be a lucky stretch of random calls.
	if runs < 2 || float64(runs) < MinRegularShare*float64(len(earlier)) {
		return 0, false
	}
	last := earlier[len(earlier)-1].To
	slices.Reverse(shift.BaselineSteps)
	shift.Before = tally.Total(c.Calls[shift.BaselineSteps[0]:last]) / float64(last-shift.BaselineSteps[0])
	// Random calls have an interval in a given range with a probability below its width over e times its middle. Only
	// the pauses count: a busy subject has an empty step now and then, and its calls between those are no runs.
	// A last run that lasts for whole periods has broken the pattern, once for each.
	broken := (g.From - last) / longest
	shift.Evidence = float64(runs-1-broken) * (1 + math.Log(float64(shortestPause+1)/float64(longest-shortest+1)))
	shift.From = min(max(last+shortest, g.From), g.To-1)
	overdue := float64(min(g.From-last, longestRun)) + quiet - float64(longest) // a long run does not make the next one late
	return (shortest + longest) / 2, shift.Evidence >= least && overdue >= 2+float64(longest)/periodParts
}

// Stopped reports whether gaps[i] is too long for the rate before it. period is 1 if the calls came by a timer.
func (c Counts) Stopped(gaps []Gap, i int, exposure []float64, least float64, shift *RateShift) (period int, ok bool) {
	g := gaps[i]
	first := tally.FirstPositive(c.Calls)
	*shift = RateShift{From: g.From, To: g.To, Ongoing: shift.Ongoing}
	// One other gap may be an outage too. Several of them, or a long one, are the subject's habit.
	var alike []Gap
	for k, o := range gaps {
		if k != i && 3*o.length() >= 2*g.length() {
			alike = append(alike, o)
		}
	}
	if len(alike) > 1 || len(alike) == 1 && 3*alike[0].length() > len(exposure)-first {
		return 0, false
	}
	if c.IsBatch(exposure, g.From) {
		return 0, false
	}
	u := usualRate{Counts: c, exposure: exposure}
	for s := max(first+1, g.From-2*CountBaselineSteps); s < g.From-1; s++ { // the first and last steps are incomplete
		if exposure[s] > 0 && (len(gaps) > 3 || c.Calls[s] > 0 || c.Calls[s-1] > 0 && c.Calls[s+1] > 0) {
			u.add(s)
		}
	}
	if len(u.steps) < MinCountSteps && (len(u.steps) < 2 || u.calls < PlentyOfCalls*c.Weight) || u.calls == 0 {
		return 0, false
	}
	noise := u.noise()
	if u.isTimer() {
		noise = max(u.dispersion(), SteadyDispersion) * c.Weight
		period = 1
	}
	// Like the evidence for a fall, this allows for the error of the usual rate.
	shift.Before = u.rate()
	shift.BaselineSteps = u.steps
	shift.Evidence = u.calls * math.Log1p(tally.Total(exposure[g.From:g.To])/u.exposed) / noise
	return period, shift.Evidence >= least
}

// isTimer reports whether the calls of a baseline vary too little to be independent.
func (u *usualRate) isTimer() bool {
	if len(u.steps) < MinCountSteps || u.rate() > maxTimerCalls {
		return false
	}
	isLong := len(u.steps) >= longTimerSteps
	return u.dispersion() < exactTimerDispersion || isLong && u.dispersion() < timerDispersion
}
