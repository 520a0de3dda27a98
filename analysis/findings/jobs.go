package findings

import "slices"

// A job runs too seldom for the tests of error rates, which need a baseline of many calls. Its regular times tell it
// from chance instead.
const (
	// A job fails run after run if minFailedRuns have failed in a row, and at most a quarter of the runs before them.
	minFailedRuns = 3
	// minRegularSteps is how many steps with runs show that they are regular, including those with the failed runs.
	minRegularSteps = 7
	// maxRunsPerStep is the most that a job may run in one step. The usual tests suffice for more.
	maxRunsPerStep = 6
)

// isFailingJob reports whether an episode is about a periodic job whose runs all fail.
func (e *episode) isFailingJob() bool { return e.period > 0 && e.what() == Errors }

// withFailedRuns adds the episodes in which an operation that runs at regular times fails each time. found has the
// operation's episodes of errors. Those that show less of the same failures are replaced.
func withFailedRuns(s *subject, steps []tally, found []*episode) []*episode {
	if s.dependency.Name != "" || s.kind == kindServer {
		return found
	}
	var runs []int // the steps with calls
	for step := range steps {
		if steps[step].Calls > maxRunsPerStep {
			return found
		}
		if steps[step].Calls > 0 {
			runs = append(runs, step)
		}
	}
	fails := func(run int) bool { return steps[runs[run]].bad[failed] > 0 }
	var good []int
	for first := 0; first < len(runs); first++ {
		if !fails(first) {
			good = append(good, runs[first])
			continue
		}
		end := first + 1
		for end < len(runs) && steps[runs[end]].share(failed) == 1 {
			end++
		}
		e := failedRuns(s, steps, runs[:end], first, good)
		if e != nil {
			e.ongoing = end == len(runs) && len(steps)-e.to <= e.period+maxGapSteps
			found = withEpisode(found, e)
		}
		first = end - 1
	}
	return found
}

// failedRuns returns the episode of the runs from first on, or nil if they or the earlier ones tell too little. good
// has the earlier steps in which no run failed.
func failedRuns(s *subject, steps []tally, runs []int, first int, good []int) *episode {
	e := &episode{subject: s, from: runs[first], to: runs[len(runs)-1] + 1, test: failed}
	e.during = sum(steps[e.from:e.to])
	if e.during.StoredErrors < minFailedRuns || len(good) < minBaselineSteps || 4*len(good) < 3*first {
		return nil
	}
	e.period = periodOfRuns(steps, runs[max(len(runs)-maxBaselineSteps, 0):])
	if e.period == 0 {
		return nil
	}
	e.baselineSteps = slices.Clone(good[max(len(good)-maxBaselineSteps, 0):])
	e.usual = sum(steps[e.baselineSteps[0]:e.from])
	e.evidence = e.usual.exceededBy(failed, &e.during.Sample, e.during.bad[failed])
	return e
}

// periodOfRuns returns the number of steps between regular runs, or 0 if they are not regular.
func periodOfRuns(steps []tally, runs []int) int {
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
	if longest-shortest > 1+shortest/10 || calls[len(calls)-1-skipped]-calls[skipped] > 1 {
		return 0
	}
	return intervals[len(intervals)/2]
}

// withEpisode adds an episode to a list, in place of those that it overlaps. It leaves the list as it is if one of
// them covers more.
func withEpisode(list []*episode, e *episode) []*episode {
	if slices.ContainsFunc(list, func(o *episode) bool { return o.overlaps(e) && (o.from < e.from || o.to > e.to) }) {
		return list
	}
	return append(slices.DeleteFunc(list, e.overlaps), e)
}
