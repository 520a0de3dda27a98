package releasecheck

import (
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// longest is the number of the version's newest minutes that are compared, and of the baseline's minutes
	// before the version started.
	longest rollups.Minute = 60
	// A version was away if it has missed manyCalls in shortGap or more, or if it has had no calls for longGap.
	shortGap, longGap rollups.Minute = 2, 30
	manyCalls                        = 20
	// A baseline runs at the same time if mostCalls of the version's calls are in minutes in which the baseline has
	// at least leastBeside as many.
	mostCalls, leastBeside = 0.9, 0.1
)

// period is the minutes [from, to).
type period struct{ from, to rollups.Minute }

func (p period) isEmpty() bool { return p.from >= p.to }

func (p period) within() storage.TimeRange {
	return storage.TimeRange{Start: uint64(p.from.Time().UnixNano()), End: uint64(p.to.Time().UnixNano())}
}

// since returns the part of p that is not before a minute.
func (p period) since(m rollups.Minute) period { return period{min(max(p.from, m), p.to), p.to} }

func (p period) callsOf(a servicemap.Activity) (calls float64) {
	for m := p.from; m < p.to; m++ {
		calls += a[m]
	}
	return calls
}

func (p period) meanOf(a servicemap.Activity) float64 { return p.callsOf(a) / float64(p.to-p.from) }

func hourBefore(m rollups.Minute) rollups.Minute { return m - min(m, longest) }

func clockOf(m rollups.Minute) string { return m.Time().UTC().Format("2006-01-02 15:04 UTC") }

// minutes is a set.
type minutes map[rollups.Minute]bool

func (set minutes) add(p period) {
	for m := p.from; m < p.to; m++ {
		set[m] = true
	}
}

// within returns those of a period, in order.
func (set minutes) within(p period) []rollups.Minute {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(m rollups.Minute) bool { return m < p.from || m >= p.to })
}

// partsOutside returns the parts of a period that have none of the minutes.
func (set minutes) partsOutside(p period) (parts []period) {
	for _, m := range append(set.within(p), p.to) {
		if p.from < m {
			parts = append(parts, period{p.from, m})
		}
		p.from = m + 1
	}
	return parts
}

// choose sets c.now, and c.before if the timeline has a baseline.
func (c *check) choose(t servicemap.Timeline) {
	version := named(t, c.Version)
	runs := runsOf(t, version)
	run := runs[len(runs)-1]
	c.now = c.side(version, run, run.since(hourBefore(run.to)))

	baseline := c.baselineOf(t, run)
	if baseline == "" || baseline == version {
		return
	}
	// If the baseline came back after the version, its run before that is the one that was replaced.
	runs = runsOf(t, baseline)
	other := runs[0]
	for _, r := range runs {
		if r.from <= run.from {
			other = r
		}
	}
	c.out.SameTime = runsBeside(t[version], t[baseline], c.now.whole)
	if c.out.SameTime {
		c.before = &Side{Name: baseline}
		c.before.setPeriods(c.now.measured, c.now.whole)
		return
	}
	around := period{other.from, min(other.to, max(run.from, other.from)+longest)}
	c.before = c.side(baseline, other, around.since(hourBefore(min(run.from, other.to))))
}

// side returns the side for a part of a run.
func (c *check) side(name string, run, part period) *Side {
	s := &Side{Name: name, began: run.from, warm: run.from + c.warmUp()}
	s.setPeriods(part.since(s.warm), part)
	return s
}

// warmUp returns the minutes that are left out. The first call may be at the very end of its minute.
func (c *check) warmUp() rollups.Minute {
	if c.WarmUp <= 0 {
		return 0
	}
	return 1 + rollups.Minute((c.WarmUp+time.Minute-1)/time.Minute)
}

// baselineOf returns the baseline for a run of the version, or "".
func (c *check) baselineOf(t servicemap.Timeline, run period) (baseline string) {
	if c.Baseline != "" {
		return named(t, c.Baseline)
	}
	most := 0.0
	for _, name := range slices.Sorted(maps.Keys(t)) {
		calls := c.now.whole.callsOf(t[name])
		isSuccessor := t[name].Minutes()[0] > run.from
		if name != c.now.Name && !isSuccessor && calls > most && runsBeside(t[c.now.Name], t[name], c.now.whole) {
			baseline, most = name, calls
		}
	}
	if baseline == "" {
		baseline, _ = t.Replaced(c.now.Name, run.from)
	}
	return baseline
}

// runsBeside reports whether a baseline has enough calls of its own while the version has calls. The pods of a rolling
// update that is long over do not.
func runsBeside(version, baseline servicemap.Activity, p period) bool {
	beside := 0.0
	for m := p.from; m < p.to; m++ {
		if baseline[m] >= leastBeside*version[m] {
			beside += version[m]
		}
	}
	return beside > 0 && beside >= mostCalls*p.callsOf(version)
}

// runsOf returns the periods in which a version was deployed, oldest first.
func runsOf(t servicemap.Timeline, version string) (runs []period) {
	for _, m := range t[version].Minutes() {
		if len(runs) == 0 || wasAway(t, version, period{runs[len(runs)-1].to, m}) {
			runs = append(runs, period{from: m})
		}
		runs[len(runs)-1].to = m + 1
	}
	return runs
}

// wasAway reports whether other versions have done the work of one that has no calls in a period. A small canary
// may lack calls by chance.
func wasAway(t servicemap.Timeline, version string, gap period) bool {
	if gap.to < gap.from+shortGap {
		return false
	}
	others := 0.0
	for _, a := range t {
		others += gap.callsOf(a)
	}
	missed := perMinute(t[version]) * float64(gap.to-gap.from)
	return others > 0 && (missed >= manyCalls || gap.to >= gap.from+longGap)
}

// perMinute returns the mean of the minutes that have calls.
func perMinute(a servicemap.Activity) (calls float64) {
	for _, n := range a {
		calls += n
	}
	return calls / float64(len(a))
}

// hasEnded reports whether the calls of a version say nothing about the present: it has crashed, or they are those of
// an earlier rollout.
func hasEnded(t servicemap.Timeline, version string, end rollups.Minute) bool {
	gap := period{slices.Max(t[version].Minutes()) + 1, end - 1} // the spans of the last minute may be under way
	return gap.to >= gap.from+longGap || wasAway(t, version, gap)
}
