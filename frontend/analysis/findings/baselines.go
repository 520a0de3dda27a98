package findings

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/parts"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A baseline is a set of steps, but a search for spans needs one range of time. The following finds a range that has no
// earlier incident.

// unrest is the steps [from, to) of an episode in a service.
type unrest struct {
	service  rollups.Node
	from, to int
}

// withUnrest returns a copy of a fleet that also has the times of some episodes. Later stages drop those that are long over.
func (fl *fleet) withUnrest(episodes []*episode) *fleet {
	next := *fl
	next.unrest = slices.Clip(fl.unrest)
	for _, e := range episodes {
		if !e.suspect {
			next.unrest = append(next.unrest, unrest{nodeOf(e.service), e.start(), e.to})
		}
	}
	return &next
}

// troubledSteps marks the steps of some episodes. It includes one step on each side,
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

// endedBefore marks the steps of the episodes in the service of e that had ended when it began. One that goes on is a
// part of what is usual for e.
func (fl *fleet) endedBefore(e *episode) []bool {
	return fl.troubledSteps(func(u unrest) bool { return u.service == nodeOf(e.service) && u.from < e.from-1 && u.to <= e.from+1 })
}

// baselineWithout returns the baseline of an episode without some steps, if enough is left.
func (e *episode) baselineWithout(troubled []bool) []int {
	calm := slices.DeleteFunc(slices.Clone(e.baselineSteps), func(step int) bool { return troubled[step] })
	if len(calm) < minComparedSteps {
		return e.baselineSteps
	}
	return calm
}

// baselineFor returns the steps of an episode's baseline in which the service of another subject was calm.
func (fl *fleet) baselineFor(s *subject, e *episode) []int {
	return e.baselineWithout(fl.troubledSteps(func(u unrest) bool { return u.service == nodeOf(s.service) && u.from < e.from-1 }))
}

// usualOf adds up the calls, errors and seconds of any subject in its calm time before an episode.
func (fl *fleet) usualOf(s *subject, e *episode) tally.Calls {
	calm := fl.baselineFor(s, e)
	return fl.sumOf(s.points, func(step int) bool { return slices.Contains(calm, step) })
}

// cleanBaselines removes earlier incidents from the baselines of episodes. The detector has only skipped those of the
// same subject and kind, but a baseline is also applied to the spans below its calls.
func (fl *fleet) cleanBaselines(episodes []*episode) {
	for _, e := range episodes {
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

// Some operations need the baseline of other spans: streams that do not open, crashes, and new operations.

// A span counts in the minute in which it starts. So a restart that cuts all open streams looks like a fault since the
// oldest was opened, and seems to go on until the new ones have spans. If they cannot be opened again, those attempts fail.

func (s *subject) isStream() bool { return slices.Contains(s.classes, derived.ClassStream) }

// addOpenedStreams gives the attempts that open no stream their baseline. Those are requests, of which none succeeds.
func (fl *fleet) addOpenedStreams(sv *service) {
	for _, streams := range sv.waits {
		id := streams.identity
		id.apart = ""
		s := fl.find(id, plain)
		if s == nil || s.succeeds || !streams.isStream() {
			continue
		}
		for _, p := range streams.points {
			s.points = append(s.points, rollups.Point{Minute: p.Minute, Calls: p.Calls, Extrapolated: p.Extrapolated, Sampled: p.Sampled})
		}
		s.unopened = s.only
		s.only = traffic.OfClasses(slices.Concat(s.classes, streams.classes)...)
	}
}

// withoutCutStreams drops the episodes whose failures are streams that had been open, and have ended at one moment.
func (fl *fleet) withoutCutStreams(episodes []*episode) []*episode {
	return slices.DeleteFunc(episodes, func(e *episode) bool {
		if e.apart != derived.RoleWait || e.what() != Errors {
			return false
		}
		streams := fl.failedStreamsOf(e)
		added := e.addedShare() * e.during.Bad[tally.Failed]
		isCut := func(p rollups.Point) bool { return fl.endingAround(fl.meanEnd(&p), streams) >= nearlyAll*added }
		during := tally.Sum(fl.line.tallies(nil, streams))
		return during.Quantile(0.5) >= longSeconds && slices.ContainsFunc(streams, isCut)
	})
}

// failedStreamsOf returns the points in the time of an episode. Edges do not tell streams from other waits, so for a
// dependency they are those of all client spans.
func (fl *fleet) failedStreamsOf(e *episode) []rollups.Point {
	points := slices.Clone(e.failedStreams)
	for _, s := range fl.services[e.service].waits {
		if e.dependency.Name != "" && s.role == calling {
			points = append(points, s.failedStreams...)
		}
	}
	return slices.DeleteFunc(points, func(p rollups.Point) bool { return !e.includes(fl.line.stepOf(p.Minute)) })
}

// meanEnd estimates when the spans of a point have ended, in seconds since the start of the timeline.
func (fl *fleet) meanEnd(p *rollups.Point) float64 {
	return (float64(fl.line.stepOf(p.Minute))+0.5)*fl.line.seconds() + p.Durations.Seconds()/p.Calls
}

// endingAround returns how many spans of some points may have ended near a time like that of meanEnd.
func (fl *fleet) endingAround(moment float64, points []rollups.Point) (n float64) {
	for i := range points {
		age := moment - float64(fl.line.stepOf(points[i].Minute))*fl.line.seconds()
		for _, b := range points[i].Durations.Counts {
			longest := math.Exp2(float64(b.Bucket.Exponent())) / 1e9
			if longest/2 <= age+cutSeconds/2 && age-cutSeconds/2 <= longest+fl.line.seconds() {
				n += b.Count
			}
		}
	}
	return n
}

// A handler that crashes may not get to name its span after the route. Such an operation has only failures, and so no
// baseline. Nor has one that a faulty release has added or renamed. Their share shows among all calls of the service.

// addUnnamedFailures adds a subject for all calls of a service, if one of its operations has never been healthy.
func (fl *fleet) addUnnamedFailures(sv *service) {
	var unnamed []rollups.Point
	for _, s := range sv.operations {
		hasOthers := slices.ContainsFunc(s.points, func(p rollups.Point) bool { return p.Errors < p.Calls })
		if s.entry && !s.wrapper && (!hasOthers || fl.failsFromTheStart(sv, s)) {
			unnamed = append(unnamed, s.points...)
		}
	}
	if unnamed == nil {
		return
	}
	all := fl.allEntries(sv.whole.service)
	all.unnamed = unnamed
	fl.subjects = append(fl.subjects, all)
}

// failsFromTheStart reports whether an operation is new, and has had its failures before it could get a baseline.
func (fl *fleet) failsFromTheStart(sv *service, s *subject) bool {
	if !s.hasErrors() {
		return false
	}
	calls := fl.line.countsOf(s).Calls
	first := tally.FirstPositive(calls)
	missed := tally.Mean(calls[first:]) * float64(first-tally.FirstPositive(sv.requests.Calls))
	if missed < changes.MinBaselineCalls { // it may only be rare
		return false
	}
	to := min(first+changes.MinBaselineSteps, len(calls))
	for to < len(calls) && tally.Total(calls[:to]) < changes.MinBaselineCalls {
		to++
	}
	early := fl.sumOf(s.points, func(step int) bool { return step < to })
	all := fl.sumOf(s.points, func(int) bool { return true })
	return changes.ErrorFactor*early.Share(tally.Failed) >= all.Share(tally.Failed)
}

// clearOtherFaults empties the steps of such a subject in which only its other operations have a fault. A fault just
// before would otherwise swallow this one. The episodes of those operations are the last in the list.
func (fl *fleet) clearOtherFaults(s *subject, steps []tally.Calls, earlier []*episode) {
	unnamed := fl.line.countsOf(&subject{points: s.unnamed}).Calls
	for _, e := range slices.Backward(earlier) {
		if e.service != s.service {
			return
		}
		for step := e.from; step < e.to; step++ {
			if e.entry && e.reported() == Errors && unnamed[step] == 0 {
				steps[step] = tally.Calls{}
			}
		}
	}
}

// ofUnnamedFailures drops the episodes of such a subject that its other operations account for.
func (fl *fleet) ofUnnamedFailures(episodes []*episode) []*episode {
	return slices.DeleteFunc(episodes, func(e *episode) bool {
		usual := fl.sumOf(e.unnamed, e.inBaseline).Bad[tally.Failed] * e.during.Calls / e.usual.Calls
		return fl.sumOf(e.unnamed, e.includes).Bad[tally.Failed]-usual <= e.during.Excess(&e.usual, tally.Failures)/2
	})
}
