package findings

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
)

// A baseline is a set of steps, but a search for spans needs one range of time. The following finds a range that has no
// earlier incident.

// unrest is the steps [from, to) of a condition in a service.
type unrest struct {
	service  rollups.Node
	from, to int
}

// withUnrest returns a copy of a fleet that also has the times of some conditions. Later stages drop those that are long over.
func (fl *fleet) withUnrest(conditions []*condition) *fleet {
	next := *fl
	next.unrest = slices.Clip(fl.unrest)
	for _, e := range conditions {
		if !e.suspect {
			next.unrest = append(next.unrest, unrest{nodeOf(e.service), e.start(), e.to})
		}
	}
	return &next
}

// troubledSteps marks the steps of some conditions. It includes one step on each side,
// which may have a few seconds of them.
func (fl *fleet) troubledSteps(counts func(unrest) bool) []bool {
	troubled := make([]bool, fl.line.steps)
	for _, u := range fl.unrest {
		if !counts(u) {
			continue
		}
		for step := max(u.from-1, 0); step < min(u.to+1, len(troubled)); step++ {
			troubled[step] = true
		}
	}
	return troubled
}

// calmRange returns the latest steps [from, to) without trouble that have minComparedSteps of a baseline, or else those
// that have the most. If all are troubled, it returns all.
func calmRange(baseline []int, troubled []bool) (from, to int) {
	to = baseline[len(baseline)-1] + 1
	var start, steps, most int
	for step, isTroubled := range troubled {
		_, isUsual := slices.BinarySearch(baseline, step)
		switch {
		case isTroubled:
			start = step + 1
			steps = 0
		case isUsual:
			steps = min(steps+1, minComparedSteps)
			if steps >= most {
				most = steps
				from = start
				to = step + 1
			}
		}
	}
	return from, to
}

// calmTime returns the end of the calm time before a group, up to a length.
func (g *ranked) calmTime(length time.Duration) (start, end time.Time) {
	services := g.allServices()
	troubled := g.fleet.troubledSteps(func(u unrest) bool { return u.from < g.since() && slices.Contains(services, u.service) })
	from, to := calmRange(g.lead().baselineSteps, troubled)
	end = g.line.time(to)
	return end.Add(-min(length, end.Sub(g.line.time(from)))), end
}

// beforehand returns the period whose spans show how the calls of a group normally are.
func (g *ranked) beforehand() period {
	return periodOf(g.calmTime(max(comparedMinutes, time.Duration(g.line.step)) * time.Minute))
}

// reportedBaseline returns a calm time that is about as long as a group, so that both cost the same to read.
func (g *ranked) reportedBaseline() *Interval {
	if len(g.lead().baselineSteps) == 0 {
		return nil
	}
	steps := max(g.measuredTo()-g.since(), minComparedSteps)
	start, end := g.calmTime(time.Duration(steps*int(g.line.step)) * time.Minute)
	return &Interval{start.UnixMilli(), end.UnixMilli()}
}

// endedBefore marks the steps of the conditions in the service of e that had ended when it began. One that goes on is a
// part of what is usual for e.
func (fl *fleet) endedBefore(e *condition) []bool {
	return fl.troubledSteps(func(u unrest) bool { return u.service == nodeOf(e.service) && u.from < e.from-1 && u.to <= e.from+1 })
}

// baselineWithout returns the baseline of a condition without some steps, if enough is left.
func (e *condition) baselineWithout(troubled []bool) []int {
	calm := slices.DeleteFunc(slices.Clone(e.baselineSteps), func(step int) bool { return troubled[step] })
	if len(calm) < minComparedSteps {
		return e.baselineSteps
	}
	return calm
}

// baselineFor returns the steps of a condition's baseline in which the service of another subject was calm.
func (fl *fleet) baselineFor(s *subject, e *condition) []int {
	return e.baselineWithout(fl.troubledSteps(func(u unrest) bool { return u.service == nodeOf(s.service) && u.from < e.from-1 }))
}

// usualOf adds up the calls, errors and seconds of any subject in its calm time before a condition.
func (fl *fleet) usualOf(s *subject, e *condition) tally.Calls {
	calm := fl.baselineFor(s, e)
	return fl.sumOf(s.points, func(step int) bool { return slices.Contains(calm, step) })
}

// cleanBaselines removes earlier incidents from the baselines of conditions. The detector has only skipped those of the
// same subject and kind, but a baseline is also applied to the spans below its calls.
func (fl *fleet) cleanBaselines(conditions []*condition) {
	for _, e := range conditions {
		if e.isCount() || e.as == Creep || e.isFailingJob() || e.part != (parts.Part{}) {
			continue
		}
		calm := e.baselineWithout(fl.endedBefore(e))
		if len(calm) == len(e.baselineSteps) {
			continue
		}
		usual := tally.SumAt(fl.line.tallies(nil, e.points), calm)
		if usual.StoredCalls >= changes.MinBaselineCalls && changes.Matters(e.test, &usual, &e.during) {
			e.baselineSteps = calm
			e.usual = usual
		}
	}
}
