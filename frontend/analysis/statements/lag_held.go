package statements

import (
	"cmp"
	"slices"
	"time"
)

// Most job queues do not record that a job was delayed, or is a retry. They do run their jobs in order, so the other runs
// show it. Brokers do not, because one partition can fall behind, so this applies only where spans.Job.MayBeHeld.

// overtakingMargin allows for workers that fetch jobs at the same time, and for the clocks of their hosts.
const overtakingMargin = uint64(time.Second)

// heldAmong returns the runs whose wait is no lag.
func heldAmong(list []*delivery) map[*delivery]bool {
	byService := map[*endpoint][]*delivery{}
	for _, o := range list {
		if o.job.MayBeHeld {
			byService[o.endpoint] = append(byService[o.endpoint], o)
		}
	}
	held := map[*delivery]bool{}
	for _, runs := range byService {
		slices.SortFunc(runs, func(a, b *delivery) int { return cmp.Compare(a.arrived, b.arrived) })
		markRetries(runs, held)
		markOvertaken(slices.DeleteFunc(runs, func(o *delivery) bool { return held[o] }), held)
	}
	return held
}

// markRetries marks all but the first run of each job. One span may have sent several jobs.
func markRetries(inOrder []*delivery, held map[*delivery]bool) {
	type job struct {
		message
		id string
	}
	hasRun := map[job]bool{}
	for _, o := range inOrder {
		key := job{o.message, o.job.ID}
		held[o] = key.id != "" && hasRun[key]
		hasRun[key] = true
	}
}

// markOvertaken marks a run if most of those that began during its wait were of later jobs. A few urgent jobs that pass a
// backlog therefore do not hide it.
func markOvertaken(inOrder []*delivery, held map[*delivery]bool) {
	var readyTimes, starts []uint64
	for _, o := range inOrder {
		readyTimes, starts = append(readyTimes, o.ready), append(starts, o.arrived)
	}
	slices.Sort(readyTimes)
	before := func(sorted []uint64, t uint64) int {
		n, _ := slices.BinarySearch(sorted, t)
		return n
	}
	for _, o := range inOrder {
		begun := before(starts, o.arrived)
		ahead := before(readyTimes, o.ready+overtakingMargin) - 1 // the other jobs that had a right to begin first
		duringWait := begun - before(starts, o.ready)
		overtaking := begun - ahead
		held[o] = overtaking > 0 && 2*overtaking > duringWait
	}
}
