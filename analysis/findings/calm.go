package findings

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// A baseline is a set of steps, but a search for spans needs one range of time. This file finds a range that has no
// earlier incident.

// minCalmSteps is how many steps with calls a calm time should have. The pause between two faults has too few calls
// to compare with, and may have the backlog of the first.
const minCalmSteps = 5

// unrest is the steps [from, to) of an episode in a service.
type unrest struct {
	service  rollups.Node
	from, to int
}

// noteUnrest keeps the times of all episodes, because later stages drop those that are long over.
func (fl *fleet) noteUnrest(episodes []*episode) {
	for _, e := range episodes {
		if !e.suspect {
			fl.unrest = append(fl.unrest, unrest{nodeOf(e.service), e.start(), e.to})
		}
	}
}

// troubledSteps marks the steps of the earlier episodes in a group's services. It includes one step on each side,
// which may have a few seconds of them.
func (g *group) troubledSteps() []bool {
	troubled := make([]bool, g.line.steps)
	services := g.services()
	for _, u := range g.fleet.unrest {
		if u.from >= g.since() || !slices.Contains(services, u.service) {
			continue
		}
		for step := max(u.from-1, 0); step < min(u.to+1, len(troubled)); step++ {
			troubled[step] = true
		}
	}
	return troubled
}

// calmRange returns the latest steps [from, to) without trouble that have minCalmSteps of a baseline, or else those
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
			steps = min(steps+1, minCalmSteps)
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
func (g *group) calmTime(length time.Duration) (start, end time.Time) {
	from, to := calmRange(g.lead().baselineSteps, g.troubledSteps())
	end = g.line.time(to)
	return end.Add(-min(length, end.Sub(g.line.time(from)))), end
}

// beforehand returns the period whose spans show how the calls of a group normally are.
func (g *group) beforehand() period {
	return periodOf(g.calmTime(max(comparedMinutes, time.Duration(g.line.step)) * time.Minute))
}

// reportedBaseline returns a calm time that is about as long as a group, so that both cost the same to read.
func (g *group) reportedBaseline() *Interval {
	if len(g.lead().baselineSteps) == 0 {
		return nil
	}
	steps := max(g.measuredTo()-g.since(), minCalmSteps)
	start, end := g.calmTime(time.Duration(steps*int(g.line.step)) * time.Minute)
	return &Interval{start.UnixMilli(), end.UnixMilli()}
}
