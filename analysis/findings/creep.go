package findings

import "slices"

// A baseline follows a change that is slow enough, so creep is tested separately: the time up to now is cut
// into creepParts equal parts, and each must be slower than the one before it.
const (
	creepParts = 5
	// minCreepRise is the share of the whole rise that each part must add. A sudden change is in one or two.
	minCreepRise = 0.08
)

// The lengths of a part in steps, longest first, for steps of a minute and for longer ones.
var creepMinutes, creepHours = []int{24, 18, 12, 8, 5, 3}, []int{24, 12, 5, 3, 2, 1}

// creep returns the episode of a subject that is getting slower and slower, or nil. The episode's steps are the
// last part, and its baseline is the first.
func (fl *fleet) creep(s *subject, steps []tally, least threshold) *episode {
	lengths := creepMinutes
	if fl.line.step > 1 {
		lengths = creepHours
	}
	for _, length := range lengths {
		first := len(steps) - creepParts*length
		if first < 0 || !risesSteadily(steps[first:], length) {
			continue
		}
		e := &episode{subject: s, as: Creep, from: len(steps) - length, to: len(steps), began: first + length, ongoing: true}
		e.usual, e.during = sum(steps[first:first+length]), sum(steps[e.from:])
		for step := range length {
			e.baselineSteps = append(e.baselineSteps, first+step)
		}
		e.test = e.clearestBound()
		e.evidence = e.usual.exceededBy(e.test, &e.during.Sample, e.during.bad[e.test])
		if e.evidence >= least.evidence && matters(e.test, &e.usual, &e.during) && e.during.corrected(0.5) >= minFactor*e.usual.corrected(0.5) {
			return e
		}
	}
	return nil
}

func risesSteadily(steps []tally, length int) bool {
	var means []float64
	for part := range slices.Chunk(steps, length) {
		var calls, stored, seconds float64
		for i := range part {
			calls, stored, seconds = calls+part[i].Calls, stored+part[i].StoredCalls, seconds+part[i].seconds
		}
		if stored < minBaselineCalls || len(means) > 0 && seconds/calls <= means[len(means)-1] {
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

// withCreep replaces the episodes of a subject that are only stretches of its creep.
func withCreep(episodes []*episode, creep *episode) []*episode {
	if creep == nil {
		return episodes
	}
	return append(slices.DeleteFunc(episodes, func(e *episode) bool {
		if e.to <= creep.began {
			return false
		}
		creep.evidence, creep.began = max(creep.evidence, e.evidence), min(creep.began, e.from)
		return true
	}), creep)
}
