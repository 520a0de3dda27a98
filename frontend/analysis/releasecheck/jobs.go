package releasecheck

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A job that has stopped has no calls to compare. Any replica of any version may run it, so its runs count together,
// unless each process has a schedule of its own.

const (
	// jobMinutes is the number of the newest minutes in which runs are looked for.
	jobMinutes rollups.Minute = 6 * 60
	// minRuns is the number of minutes with runs that show a schedule.
	minRuns = 4
	// unlikelyPause is the evidence that a job without a steady period needs. Such a job may run on demand, or be sampled.
	unlikelyPause = 10
)

// job has the runs of one operation.
type job struct {
	// byVersion counts the stored runs.
	byVersion servicemap.Timeline
	runs      []rollups.Minute
	// lasts is the longest mean duration of a minute's runs. A run has no span until it has ended.
	lasts rollups.Minute
}

// isRun reports whether a series has work that nothing outside the service has asked for.
func isRun(s rollups.Series) bool {
	class := traffic.ClassOf(&s.Key)
	return isRequest(s) && isOfApplication(s) && (class == derived.ClassJob || class == derived.ClassRoot)
}

func jobsOf(series []rollups.Series) map[string]*job {
	jobs := map[string]*job{}
	for _, s := range where(series, isRun) {
		if jobs[s.Operation] == nil {
			jobs[s.Operation] = &job{byVersion: servicemap.Timeline{}}
		}
		j := jobs[s.Operation]
		addActivity(j.byVersion, versionOf(&s), s.Points)
		for _, p := range s.Points {
			j.runs = append(j.runs, p.Minute)
			j.lasts = max(j.lasts, rollups.Minute(p.Durations.Seconds()/max(p.Calls, 1)/60))
		}
	}
	for _, j := range jobs {
		slices.Sort(j.runs)
		j.runs = slices.Compact(j.runs)
	}
	return jobs
}

func addActivity(t servicemap.Timeline, name string, points []rollups.Point) {
	if t[name] == nil {
		t[name] = servicemap.Activity{}
	}
	t[name].Add(points)
}

// gapsOf returns the pauses between some runs, the shortest first.
func gapsOf(runs []rollups.Minute) (gaps []rollups.Minute) {
	for i, m := range runs[1:] {
		gaps = append(gaps, m-runs[i])
	}
	slices.Sort(gaps)
	return gaps
}

// isSteady reports whether some runs have one period. A rollout may have shifted it once.
func isSteady(runs []rollups.Minute) bool {
	if len(runs) < minRuns {
		return false
	}
	gaps := gapsOf(runs)
	odd := len(gaps) / minRuns / 2
	return gaps[len(gaps)-1-odd] <= gaps[odd]+1
}

// judgePause returns the verdict on a job for a version that has run in a period. It fails after two missed runs, and is
// unknown after one. A schedule may begin anew with the version, and after its warm-up.
func (j *job) judgePause(p period, warmUp rollups.Minute) Verdict {
	if len(j.runs) < minRuns {
		return Pass
	}
	gaps := gapsOf(j.runs)
	last := j.runs[len(j.runs)-1]
	usual := slices.Max(gaps) + 1 // a run near the end of a minute may begin in the next
	since := max(last, p.from) + j.lasts
	if last+2*usual < p.from || p.to <= since+1+usual { // it had stopped before, or is not due
		return Pass
	}
	pause := p.to - since - 1
	// This is the chance of such a pause among runs that come at random.
	evidence := float64(len(gaps)) * math.Log1p(float64(pause)/float64(last-j.runs[0]))
	switch {
	case !isSteady(j.runs) && evidence < unlikelyPause:
		return Pass
	case pause > 2*usual+warmUp:
		return Fail
	}
	return Unknown
}

// judgeJobs adds a reason for each job that is overdue. It needs no baseline, and no request of the version.
func (c *check) judgeJobs(ctx context.Context) error {
	present := servicemap.Timeline{}
	for _, s := range c.series {
		addActivity(present, versionOf(&s), s.Points)
	}
	version := named(present, c.Version)
	if version == "" || !slices.ContainsFunc(c.series, isRun) {
		return nil
	}
	runs := runsOf(present, version)
	run := runs[len(runs)-1]
	isAlone := true
	for name, calls := range present {
		isAlone = isAlone && (name == version || name == "" || slices.Max(calls.Minutes()) < max(run.from+1, run.to-shortGap))
	}
	if isAlone && !slices.ContainsFunc(c.series, func(s rollups.Series) bool { return isRequest(s) && !isRun(s) }) {
		run.to = max(run.to, c.end()-1) // nothing else would show that the service is there
	}
	from := max(c.from, c.end()-min(c.end(), jobMinutes))
	series, err := c.read(ctx, c.rollupRequest(rollups.Request{From: from, To: c.end(), Step: 1, By: traffic.ByOperation, Durations: true}))
	if err != nil {
		return err
	}
	jobs := jobsOf(series)
	var reasons []Reason
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		if verdict := jobs[name].judgePause(run, c.warmUp()); verdict != Pass && name != rollups.OtherOperations {
			reasons = append(reasons, c.describePause(jobs, name, version, run.from, verdict, isAlone))
		}
	}
	if len(reasons) == 0 && !isAlone && !hasFailure(c.out.Reasons) {
		reasons, err = c.judgeOwnRuns(ctx, jobs, from, version, run)
	}
	c.addWorst(reasons)
	return err
}

func (c *check) reasonForJob(name string, verdict Verdict) Reason {
	query := c.profile.Query(derived.RoleRequest, traffic.OfOperation(name))
	return Reason{Verdict: verdict, Of: "calls", Operation: name, Query: c.place.inEnvironment(query)}
}

// describePause returns the reason for a job that is overdue in a version, which began in a minute. isAlone says that no
// other version runs.
func (c *check) describePause(jobs map[string]*job, name, version string, began rollups.Minute, verdict Verdict, isAlone bool) Reason {
	j := jobs[name]
	last := j.runs[len(j.runs)-1]
	r := c.reasonForJob(name, verdict)
	r.Text = fmt.Sprintf("The job %s has not run since %s. Until then it ran about every %s.",
		quoted(name), clockOf(last), plural.Of(int(math.Round(float64(last-j.runs[0])/float64(len(j.runs)-1))), "minute"))
	isSuccessor := func(other *job) bool {
		return len(other.byVersion) == 1 && other.byVersion[version] != nil && len(other.runs) > 1
	}
	switch {
	case verdict != Fail:
		r.Text += " It may only be late."
	case j.byVersion[version][last] > 0:
		if len(j.byVersion[version]) >= minRuns && last.Time().Sub((began+c.warmUp()).Time()) >= course.Soon {
			r.Verdict = Unknown
			r.Text += " That is no evidence against the version, which had run it well."
		}
	case !isAlone:
		r.Verdict = Unknown
		r.Text += " Another version ran it last, and is still there."
	case slices.ContainsFunc(slices.Collect(maps.Values(jobs)), isSuccessor):
		r.Verdict = Unknown
		r.Text += " The version has a new job, which may be this one under another name."
	}
	if verdict == Fail {
		r.Text += " If it is meant to stop, give it the role none in metrics.roles."
	}
	return r
}
