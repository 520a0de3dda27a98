package findings

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// timeline covers the steps to analyze, preceded by steps that serve only as a baseline.
type timeline struct {
	first rollups.Minute
	step  uint32 // minutes
	asked int    // the first step to analyze
	steps int
	// screened is the first step to analyze for status codes, versions, regions and pods. Before fresh, which is not
	// earlier, only their known incidents matter.
	screened int
	fresh    int
	end      time.Time // of the request; later spans may not exist yet
	// services, if not empty, are the only ones whose rollups are read.
	services []string
	// size, if not 0, is the number of operations of all services, including those that are not read.
	size int
}

// minSteps is the least length of a timeline. Creep and periodic jobs need it.
const minSteps = 120

// timelineOf returns a timeline with at least baseline steps before the minute from. It aligns steps to multiples
// of their length, so that successive requests hit the querier's cache.
func timelineOf(from rollups.Minute, end time.Time, step, baseline uint32) *timeline {
	to := rollups.Of(end.Add(-1)) + 1
	first, last := uint32(from)/step, (uint32(to)+step-1)/step
	before := min(first, max(baseline, minSteps-min(last-first, minSteps)))
	return &timeline{first: rollups.Minute((first - before) * step), step: step, asked: int(before), screened: int(before), fresh: int(before),
		steps: int(last - first + before), end: end}
}

func (l *timeline) minute(step int) rollups.Minute {
	return l.first + rollups.Minute(uint32(step)*l.step)
}
func (l *timeline) time(step int) time.Time     { return l.minute(step).Time() }
func (l *timeline) stepOf(m rollups.Minute) int { return int(uint32(m-l.first) / l.step) }

// stepAt returns the step of a time in nanoseconds, or -1 if it is before the first.
func (l *timeline) stepAt(nanos uint64) int {
	if m := rollups.OfNanos(nanos); m >= l.first {
		return l.stepOf(m)
	}
	return -1
}

// seconds returns the length of a step.
func (l *timeline) seconds() float64 { return 60 * float64(l.step) }

// request returns a rollup request for step from and all later steps.
func (l *timeline) request(subject rollups.Subject, by rollups.Fields, from int) *rollups.Request {
	return traffic.Request(rollups.Request{Subject: subject, From: l.minute(from), To: l.minute(l.steps), Step: l.step, By: by, Durations: true, Services: l.services})
}

// tallies adds up some lists of points by step. It reuses buf.
func (l *timeline) tallies(buf []tally.Calls, lists ...[]rollups.Point) []tally.Calls {
	buf = slices.Grow(buf[:0], l.steps)[:l.steps]
	clear(buf)
	sampled := false
	for _, points := range lists {
		for i := range points {
			buf[l.stepOf(points[i].Minute)].Record(&points[i])
			sampled = sampled || points[i].Sampled > 0
		}
	}
	if sampled {
		traffic.Prepare(len(buf), func(i int) *traffic.Sample { return &buf[i].Sample })
	}
	return buf
}

// Kinds of spans, as OTLP numbers them.
const (
	kindInternal = 1
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
	kindConsumer = 5
)
