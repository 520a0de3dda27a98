package propose

// usualTargets are the shares of good calls that people choose, the highest first.
var usualTargets = []float64{.9999, .9995, .999, .995, .99, .98, .97, .95, .9, .85, .8, .7, .6, .5, .25, .1}

const (
	// lowestTarget is the last resort.
	lowestTarget = 0.01
	// mostSpent is the share of the error budget that the past calls may have used.
	mostSpent = 0.9
	// tighterBudget is the share of the error budget with which the calm times must still have been quiet.
	tighterBudget = 0.8
	// highestMinCalls keeps a busy service's alerts working at night.
	highestMinCalls = 1000
)

// Objective is an SLO without a target.
type Objective struct {
	Past
	// Calls and BadCalls are those of the calm times.
	Calls, BadCalls float64
	// HourlyCalls is the number of stored calls in a typical hour.
	HourlyCalls float64
	// MinCalls is the user's choice, or 0.
	MinCalls uint64
	// Firing reports for each alert of an SLO, and for each evaluation, whether it fires.
	Firing func(target float64, minCalls uint64) [][]bool
}

// Target returns the highest usual target that the calm times have met quietly. It comes with a minimum of calls if the
// first few alone would have raised an alert.
func (o *Objective) Target() (target float64, minCalls uint64) {
	minima := []uint64{o.MinCalls}
	if some := min(o.HourlyCalls/2, highestMinCalls); o.MinCalls == 0 && some >= 2 {
		minima = append(minima, uint64(roundBetween(some/2, some)))
	}
	troubled := o.Troubled()
	for _, target := range usualTargets {
		// It assumes one more bad call, because 100 good calls are no evidence for 99.99 %.
		if (o.BadCalls+1)/(o.Calls+1) > mostSpent*(1-target) {
			continue
		}
		for _, minCalls := range minima {
			if o.isQuiet(target, minCalls, troubled) {
				return target, minCalls
			}
		}
	}
	return lowestTarget, o.MinCalls
}

func (o *Objective) isQuiet(target float64, minCalls uint64, troubled []bool) bool {
	for _, firing := range o.Firing(target, minCalls) {
		if calm, repeated := unwanted(firing, troubled); calm+repeated > 0 {
			return false
		}
	}
	for _, firing := range o.Firing(1-tighterBudget*(1-target), minCalls) {
		if calm, _ := unwanted(firing, troubled); calm > 0 {
			return false
		}
	}
	return true
}
