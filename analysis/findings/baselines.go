package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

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
		isCut := func(p rollups.Point) bool { return fl.endingAround(fl.meanEnd(&p), streams) >= minCutShare*added }
		during := tally.Sum(fl.line.tallies(nil, streams))
		return during.Quantile(0.5) >= minOpenSeconds && slices.ContainsFunc(streams, isCut)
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
	calls := fl.line.countsOf(s).calls
	first := firstPositive(calls)
	missed := tally.Mean(calls[first:]) * float64(first-firstPositive(sv.requests.calls))
	if missed < minBaselineCalls { // it may only be rare
		return false
	}
	to := min(first+minBaselineSteps, len(calls))
	for to < len(calls) && tally.Total(calls[:to]) < minBaselineCalls {
		to++
	}
	early := fl.sumOf(s.points, func(step int) bool { return step < to })
	all := fl.sumOf(s.points, func(int) bool { return true })
	return errorFactor*early.Share(tally.Failed) >= all.Share(tally.Failed)
}

// clearOtherFaults empties the steps of such a subject in which only its other operations have a fault. A fault just
// before would otherwise swallow this one. The episodes of those operations are the last in the list.
func (fl *fleet) clearOtherFaults(s *subject, steps []tally.Calls, earlier []*episode) {
	unnamed := fl.line.countsOf(&subject{points: s.unnamed}).calls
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
