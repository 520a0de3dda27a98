package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A span counts in the minute in which it starts. So a restart that cuts all open streams looks like a fault since the
// oldest was opened, and seems to go on until the new ones have spans. If they cannot be opened again, those attempts fail.

func (s *subject) isStream() bool { return slices.Contains(s.classes, derived.ClassStream) }

// addOpenedStreams gives the attempts that open no stream their baseline. Those are requests, of which none succeeds.
// Needed by TestStreams.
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

// lasts reports whether the spans of a series are streams, or take as long at times. Needed by TestWorkIsJudgedWhenItEnds.
func lasts(s *rollups.Series) bool {
	isLong := func(p rollups.Point) bool { return p.Durations.Seconds() >= longSeconds*p.Calls }
	return s.Facts.Has(derived.Stream) || slices.ContainsFunc(s.Points, isLong)
}

// withoutCutStreams drops the conditions whose failures are streams, or work that is usually long, and have ended at one moment.
// Needed by TestStreams.
func (fl *fleet) withoutCutStreams(conditions []*condition) []*condition {
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		if e.what() != Errors || e.apart != derived.RoleWait && e.usual.Quantile(0.5) < longSeconds {
			return false
		}
		streams := fl.failedStreamsOf(e)
		added := e.addedShare() * e.during.Bad[tally.Failed]
		isCut := func(p rollups.Point) bool { return fl.endingAround(fl.meanEnd(&p), streams) >= nearlyAll*added }
		during := tally.Sum(fl.line.tallies(nil, streams))
		return during.Quantile(0.5) >= longSeconds && slices.ContainsFunc(streams, isCut)
	})
}

// failedStreamsOf returns the points in the time of a condition. Edges do not tell streams from other waits, so for a
// dependency they are those of all client spans. Needed by TestWorkIsJudgedWhenItEnds.
func (fl *fleet) failedStreamsOf(e *condition) []rollups.Point {
	points := slices.Clone(e.failedStreams)
	sv := fl.services[e.service]
	for _, s := range slices.Concat(sv.waits, sv.operations) {
		if e.dependency.Name != "" && (s.role == calling || s.isSentAsCall()) {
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
