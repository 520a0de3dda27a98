package changes

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// A job runs too seldom for the tests of error rates, which need a baseline of many calls. Its regular times tell it
// from chance instead.

// FailingJobs returns the changes in which an operation that runs at regular times fails each time.
func FailingJobs(steps []tally.Calls) (found []*Change) {
	var runs []int // the steps with calls
	for step := range steps {
		if steps[step].Calls > MinBadCalls { // the usual tests suffice
			return nil
		}
		if steps[step].Calls > 0 {
			runs = append(runs, step)
		}
	}
	fails := func(run int) bool { return steps[runs[run]].Bad[tally.Failed] > 0 }
	var good []int
	for first := 0; first < len(runs); first++ {
		if !fails(first) {
			good = append(good, runs[first])
			continue
		}
		end := first + 1
		for end < len(runs) && steps[runs[end]].Share(tally.Failed) == 1 {
			end++
		}
		e := failedRuns(steps, runs[:end], first, good)
		if e != nil {
			e.Ongoing = end == len(runs) && len(steps)-e.To <= e.Period+MaxGapSteps
			found = append(found, e)
		}
		first = end - 1
	}
	return found
}

// failedRuns returns the change of the runs from first on, or nil if they or the earlier ones tell too little. good
// has the earlier steps in which no run failed.
func failedRuns(steps []tally.Calls, runs []int, first int, good []int) *Change {
	e := &Change{From: runs[first], To: runs[len(runs)-1] + 1, Test: tally.Failed}
	e.During = tally.Sum(steps[e.From:e.To])
	if e.During.StoredErrors < minFailedRuns || len(good) < MinBaselineSteps || float64(len(good)) < MinRegularShare*float64(first) {
		return nil
	}
	e.Period = periodOfRuns(steps, runs[max(len(runs)-MaxBaselineSteps, 0):])
	if e.Period == 0 {
		return nil
	}
	e.BaselineSteps = slices.Clone(good[max(len(good)-MaxBaselineSteps, 0):])
	e.Usual = tally.Sum(steps[e.BaselineSteps[0]:e.From])
	e.Evidence = e.Usual.ExceededBy(tally.Failed, &e.During.Sample, e.During.Bad[tally.Failed])
	return e
}

// periodOfRuns returns the number of steps between regular runs, or 0 if they are not regular.
func periodOfRuns(steps []tally.Calls, runs []int) int {
	if len(runs) < minRegularSteps {
		return 0
	}
	var intervals []int
	var calls []float64
	for i := 1; i < len(runs); i++ {
		intervals = append(intervals, runs[i]-runs[i-1])
		calls = append(calls, steps[runs[i]].Calls)
	}
	calls = calls[:len(calls)-1] // the last step may be incomplete
	slices.Sort(intervals)
	slices.Sort(calls)
	// A restart shifts a timer, so the extremes do not count.
	skipped := len(runs) / 10
	shortest, longest := intervals[skipped], intervals[len(intervals)-1-skipped]
	if longest-shortest > 1+shortest/periodParts || calls[len(calls)-1-skipped]-calls[skipped] > 1 {
		return 0
	}
	return intervals[len(intervals)/2]
}
