package propose

import (
	"math"
	"slices"
	"time"
)

const (
	// headroom is the share by which a threshold stays clear of the calm values, because the future has others.
	headroom = 0.25
	// highestRatio is the highest threshold that is still of use for a share of calls.
	highestRatio = 0.5
)

// Alert is an alert without a final threshold.
type Alert struct {
	Past
	// Values has one for each evaluation, or NaN.
	Values []float64
	// Guess is the threshold that stays if nothing speaks against it.
	Guess            float64
	IsBelow, IsRatio bool
	For              time.Duration
	// Watched, if not nil, is the one of Incidents that the alert is meant for.
	Watched *Period
}

// Threshold returns the proposal. noise is 0 if it has all that the package promises. Otherwise it counts the unwanted
// alerts, and a longer window may help.
func (a Alert) Threshold() (threshold float64, noise int) {
	sign := 1.0
	if a.IsBelow { // the rest is written for an alert on high values
		sign = -1
	}
	a.Guess *= sign
	a.Values = slices.Clone(a.Values)
	for i := range a.Values {
		a.Values[i] *= sign
	}
	troubled := a.Troubled()
	if a.IsBelow {
		a.forgetStart()
	}
	levels := a.levels()
	threshold, isSteady := a.choose(highestCalm(levels, troubled))
	firing := make([]bool, a.Count)
	for i, level := range levels {
		firing[i] = level > threshold
	}
	noise, _ = unwanted(firing, troubled)
	if a.Watched != nil {
		from, to := a.during(*a.Watched, -slack, a.Window)
		_, repeated := unwanted(firing[from:to], troubled[from:to])
		noise += repeated
	}
	if !isSteady {
		noise = max(noise, 1)
	}
	return threshold * sign, noise
}

// forgetStart drops the values from before the first calls have filled a window.
func (a *Alert) forgetStart() {
	first := slices.IndexFunc(a.Values, func(v float64) bool { return v != 0 && !math.IsNaN(v) })
	if first < 0 {
		return
	}
	for i := range min(a.Count, first+int(a.Window/a.Interval)-1) {
		a.Values[i] = math.NaN()
	}
}

// levels returns for each evaluation the threshold below which the alert fires.
func (a *Alert) levels() []float64 {
	wait := int((a.For + a.Interval - 1) / a.Interval)
	levels := slices.Repeat([]float64{math.Inf(-1)}, a.Count)
	for i := wait; i < a.Count; i++ {
		levels[i] = lowest(a.Values[i-wait : i+1])
	}
	return levels
}

// lowest counts a missing value as the lowest, because it resolves an alert.
func lowest(values []float64) float64 {
	if least := slices.Min(values); !math.IsNaN(least) {
		return least
	}
	return math.Inf(-1)
}

func highestCalm(levels []float64, troubled []bool) float64 {
	highest := math.Inf(-1)
	for i, level := range levels {
		if !troubled[i] {
			highest = max(highest, level)
		}
	}
	return highest
}

// choose returns a threshold above a calm level. isSteady is false if the watched incident falls below it at times.
func (a *Alert) choose(calm float64) (threshold float64, isSteady bool) {
	quiet := calm
	if !math.IsInf(calm, 0) {
		quiet += headroom * math.Abs(calm)
	}
	threshold = a.Guess
	if quiet > a.Guess && a.isOfUse(quiet) {
		threshold = roundBetween(quiet, quiet+headroom*math.Abs(quiet))
	}
	floor, isWatched := a.floor()
	switch {
	case !isWatched:
		return threshold, true
	case floor <= quiet:
		return threshold, false
	}
	// The lower half of the gap leaves room for the dips that are still to come.
	if math.IsInf(quiet, 0) {
		quiet = floor - math.Abs(floor)
	}
	middle := (quiet + floor) / 2
	if threshold <= middle && threshold >= calm {
		return threshold, true
	}
	return roundBetween((quiet+middle)/2, middle), true
}

// isOfUse reports whether calls can still cross a threshold. No rate is below 0.
func (a *Alert) isOfUse(threshold float64) bool {
	switch {
	case a.IsBelow:
		return threshold < 0
	case a.IsRatio:
		return threshold <= highestRatio
	}
	return !math.IsInf(threshold, 0)
}

// floor returns the lowest value of the watched incident since it has filled a window. For a shorter one, it is the last.
func (a *Alert) floor() (floor float64, ok bool) {
	if a.Watched == nil {
		return 0, false
	}
	began, _ := a.during(*a.Watched, time.Minute, 0)
	from, to := a.during(*a.Watched, a.Window+time.Minute, 0)
	if a.Watched.Until != 0 {
		to = a.indexOf(a.Watched.Until, 0)
	}
	if began >= to {
		return 0, false
	}
	floor = lowest(a.Values[min(from, to-1):to])
	return floor, !math.IsInf(floor, 1)
}

// roundBetween returns the highest of the numbers from low to high that have the fewest digits.
func roundBetween(low, high float64) float64 {
	if low >= high {
		return low
	}
	for exponent := int(math.Ceil(math.Log10(max(math.Abs(low), math.Abs(high))))); ; exponent-- {
		round := math.Floor(high/math.Pow10(exponent)) * math.Pow10(exponent)
		if exponent < 0 { // a quotient of whole numbers has no trailing digits
			round = math.Floor(high*math.Pow10(-exponent)) / math.Pow10(-exponent)
		}
		if round >= low || math.IsNaN(round) {
			return round
		}
	}
}
