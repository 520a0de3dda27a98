package changes

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// A baseline follows a change that is slow enough, so creep is tested separately: the time up to now is cut
// into creepParts equal parts, and each must be slower than the one before it.

// The lengths of a part in steps, longest first, for steps of a minute and for longer ones.
var creepMinutes, creepHours = []int{24, 18, 12, 8, 5, 3}, []int{24, 12, 5, 3, 2, 1}

// Creep returns the change of a subject that is getting slower and slower, or nil. The change's steps are the
// last part, and its baseline is the first.
func Creep(steps []tally.Calls, hasLongSteps bool, least Threshold) *Change {
	lengths := creepMinutes
	if hasLongSteps {
		lengths = creepHours
	}
	for _, length := range lengths {
		first := len(steps) - creepParts*length
		if first < 0 || !risesSteadily(steps[first:], length) {
			continue
		}
		e := &Change{From: len(steps) - length, To: len(steps), Began: first + length, Ongoing: true}
		e.Usual = tally.Sum(steps[first : first+length])
		e.During = tally.Sum(steps[e.From:])
		for step := range length {
			e.BaselineSteps = append(e.BaselineSteps, first+step)
		}
		e.Test = ClearestBound(&e.Usual, &e.During)
		e.Evidence = e.Usual.ExceededBy(e.Test, &e.During.Sample, e.During.Bad[e.Test])
		if e.Evidence >= least.Evidence && Matters(e.Test, &e.Usual, &e.During) && e.During.Corrected(0.5) >= MinFactor*e.Usual.Corrected(0.5) {
			return e
		}
	}
	return nil
}

func risesSteadily(steps []tally.Calls, length int) bool {
	var means []float64
	for part := range slices.Chunk(steps, length) {
		var calls, stored, seconds float64
		for i := range part {
			calls = calls + part[i].Calls
			stored = stored + part[i].StoredCalls
			seconds = seconds + part[i].Seconds
		}
		if stored < MinBaselineCalls || len(means) > 0 && seconds/calls <= means[len(means)-1] {
			return false
		}
		means = append(means, seconds/calls)
	}
	rise := means[creepParts-1] - means[0]
	for i := 1; i < creepParts; i++ {
		if means[i]-means[i-1] < minCreepRise*rise {
			return false
		}
	}
	return true
}
