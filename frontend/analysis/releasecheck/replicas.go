package releasecheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// A lock may keep a job in one process, so a canary need not run it. That changes if two processes have run it side by side.

// processKeys tell the processes of one version apart.
var processKeys = []string{semconv.K8sPod, semconv.ServiceInstance}

// judgeOwnRuns returns reasons for the jobs that each process runs, and that are overdue in a version with a period.
// jobs has the runs of all processes together.
func (c *check) judgeOwnRuns(ctx context.Context, jobs map[string]*job, from rollups.Minute, version string, p period) (reasons []Reason, err error) {
	req := c.rollupRequest(rollups.Request{From: from, To: c.end(), Step: 1, By: traffic.ByOperation})
	for _, key := range processKeys {
		req.Attributes = append(req.Attributes, storage.Field{Of: storage.OfResource, Key: key})
	}
	series, err := c.read(ctx, req)
	if refusal := new(storage.RequestError); errors.As(err, &refusal) {
		return []Reason{lacking("The service has too many processes and operations to tell whether the version runs its jobs.")}, nil
	}
	if err != nil {
		return nil, err
	}
	runs := where(series, isRun)
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		own := where(runs, func(s rollups.Series) bool { return s.Operation == name })
		if len(own) == 0 || name == rollups.OtherOperations {
			continue
		}
		processes := timelineBy(own, func(s *rollups.Series) string { return rollups.JoinAttributes(s.AttributeValues()...) })
		if traffic.ClassOf(&own[0].Key) != derived.ClassJob { // requests may cause it, and a canary gets few
			maps.DeleteFunc(processes, func(_ string, a servicemap.Activity) bool { return !isEven(a) })
		}
		model := sideBySide(processes)
		if model == nil {
			continue
		}
		since := slices.Max(append(jobs[name].byVersion[version].Minutes(), p.from))
		if slices.Max(jobs[name].runs) <= since {
			continue
		}
		j := job{runs: endingAt(since, model), lasts: jobs[name].lasts}
		if verdict := j.judgePause(p, c.warmUp()); verdict != Pass {
			r := c.reasonForJob(name, verdict)
			r.Text = fmt.Sprintf("The job %s runs in each process of the service, but not in the version since %s.", quoted(name), clockOf(since))
			reasons = append(reasons, r)
		}
	}
	return reasons, nil
}

// isEven reports whether nearly all minutes with runs have the same number.
func isEven(runs servicemap.Activity) bool {
	minutesWith := map[float64]float64{}
	for _, n := range runs {
		minutesWith[n]++
	}
	return minutesWith[mostFirst(minutesWith)[0]] >= mostCalls*float64(len(runs))
}

// endingAt moves a schedule, so that another process can be held to it.
func endingAt(last rollups.Minute, runs []rollups.Minute) (moved []rollups.Minute) {
	for _, m := range runs {
		moved = append(moved, m+last-runs[len(runs)-1])
	}
	return moved
}

// sideBySide returns the runs of a process that has kept a schedule while another has kept one too, or nil.
func sideBySide(processes servicemap.Timeline) []rollups.Minute {
	var steady [][]rollups.Minute
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		if runs := processes[name].Minutes(); isSteady(runs) {
			steady = append(steady, runs)
		}
	}
	for i, one := range steady {
		for _, other := range steady[:i] {
			if runsDuring(one, other) && runsDuring(other, one) {
				return one
			}
		}
	}
	return nil
}

// runsDuring reports whether minRuns of some runs lie in the usual pauses of others. A longer one may be a turn with a lock.
func runsDuring(runs, others []rollups.Minute) bool {
	gaps := gapsOf(others)
	usual := gaps[len(gaps)/2] + 1
	during := 0
	for _, m := range runs {
		next, _ := slices.BinarySearch(others, m)
		if next > 0 && next < len(others) && others[next]-others[next-1] <= usual {
			during++
		}
	}
	return during >= minRuns
}
