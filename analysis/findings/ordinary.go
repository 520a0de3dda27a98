package findings

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file drops the episodes that only show ordinary life.

// One run of a batch job can make more calls than a service otherwise gets in minutes. In rollups that looks like a
// surge, or like more calls for each request.
const (
	// A rise is a burst if half of its calls are in at most maxBurstTraces traces of minBurstCalls calls or more.
	maxBurstTraces, minBurstCalls = 4, 25
	// maxBurstChecks limits the searches. A rise that is not checked must have lasted minUncheckedSteps.
	maxBurstChecks, minUncheckedSteps = 12, 15
)

// withoutBursts drops the rises of counts that a few traces have made. Episodes must be sorted by evidence.
func (f *finder) withoutBursts(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*episode {
	checks := 0
	return slices.DeleteFunc(episodes, func(e *episode) bool {
		if !e.isSurge() && e.what() != Calls {
			return false
		}
		if checks++; withTraces && checks <= maxBurstChecks {
			is, err := f.isBurst(ctx, fl, e)
			if err == nil {
				return is
			}
			f.Lacks.Add(NewLack(LackCheckFailed, "short surges were not checked").Because(Reason(ctx, err)))
		}
		return e.to-e.from < minUncheckedSteps
	})
}

func (f *finder) isBurst(ctx context.Context, fl *fleet, e *episode) (bool, error) {
	from, to := fl.readable(e.from, e.to, e.ongoing)
	added := e.during.StoredCalls * (1 - e.before/e.now) * to.Sub(from).Seconds() / (float64(e.to-e.from) * fl.line.seconds())
	query := fmt.Sprintf("%s | count() >= %.0f", fl.countedSpans(e), max(added/(4*maxBurstTraces), minBurstCalls))
	found, err := f.search(ctx, periodOf(from, to), spans.Selection{Query: query, Page: 4 * maxBurstTraces, SpansOfTrace: 1})
	if err != nil {
		return false, err
	}
	var sizes []float64
	for i := range found {
		for _, set := range found[i].Spansets {
			sizes = append(sizes, float64(set.Matched))
		}
	}
	slices.Sort(sizes)
	return total(sizes[max(len(sizes)-maxBurstTraces, 0):]) >= added/2, nil
}

// The spans below a probe or a wait have no role that says so, and nor have the callers of a function that starts cold.
const (
	// An episode is ordinary if such spans are minOrdinaryShare of the bad calls that it has added.
	minOrdinaryShare = 0.7
	// Cold starts are a fault once they are maxColdShare of a service's requests, take maxColdFactor times as long as
	// before, or add maxColdSeconds to a call.
	maxColdSeconds = 10
	maxColdShare   = 0.25
	maxColdFactor  = 2.5
)

// guessOrdinary sets episode.ordinary from rollups. Traces overrule it, if any are read.
func (fl *fleet) guessOrdinary(episodes []*episode) {
	g := &graph{fl, map[rollups.Node]map[rollups.Node]bool{}}
	for _, e := range episodes {
		if e.isCount() || e.apart == derived.RoleWait || e.as == Status {
			continue
		}
		points := fl.probesAndWaitsFor(e, episodes)
		for _, callee := range fl.ordered {
			if fl.startsCold(callee, e) && g.reaches(e.node(), nodeOf(callee.whole.service)) {
				points = append(points, callee.coldStarts...)
			}
		}
		e.ordinary = points != nil && fl.badAmong(points, e) >= minOrdinaryShare*e.addedShare()*e.during.bad[e.test]
	}
}

// probesAndWaitsFor returns those that may account for an episode. None do if calls or messages show it too. The run of
// a job may enclose a wait, but is no part of a probe.
func (fl *fleet) probesAndWaitsFor(e *episode, all []*episode) (points []rollups.Point) {
	var showsInRuns bool
	for _, o := range all {
		if o.service != e.service || o.what() != e.what() || !o.overlaps(e) {
			continue
		}
		if o.entry {
			return nil
		}
		showsInRuns = showsInRuns || o.hasRequests
	}
	sv := fl.services[e.service]
	for _, s := range sv.probes {
		if !showsInRuns {
			points = append(points, s.points...)
		}
	}
	for _, s := range sv.waits {
		if e.what() == Slow && !slices.ContainsFunc(s.classes, func(c derived.Class) bool { return fl.isLoop(s.identity, c) }) {
			points = append(points, s.points...)
		}
	}
	return points
}

// badAmong returns how many more of some spans fail the test of an episode than in as much time before it.
func (fl *fleet) badAmong(points []rollups.Point, e *episode) float64 {
	steps := fl.line.tallies(nil, points)
	usual := sumAt(steps, e.baselineSteps)
	during := sum(steps[e.from:e.to])
	// Waits become fewer as they become longer.
	expected := min(usual.bad[e.test]*float64(e.to-e.from)/float64(len(e.baselineSteps)), usual.share(e.test)*during.Calls)
	return during.bad[e.test] - expected
}

// addedShare returns the share of the bad calls of an episode that there would not be anyway.
func (e *episode) addedShare() float64 { return 1 - e.usual.share(e.test)/e.during.share(e.test) }

// startsCold reports whether a service, which may be nil, has more ordinary cold starts than before an episode of slow calls.
func (fl *fleet) startsCold(sv *service, e *episode) bool {
	if sv == nil || sv.coldStarts == nil || e.what() != Slow {
		return false
	}
	usual := fl.sumOf(sv.coldStarts, e.inBaseline)
	during := fl.sumOf(sv.coldStarts, e.includes)
	requests := total(sv.requests.calls[e.from:e.to])
	areMore := during.Calls/requests > minFactor*usual.Calls/max(fl.requestsTo(nodeOf(sv.whole.service), e), 1)
	areFew := during.Calls-2*math.Sqrt(during.Calls) < maxColdShare*requests
	areSlower := usual.StoredCalls >= minBadCalls && during.seconds/during.Calls >= maxColdFactor*usual.seconds/usual.Calls
	areShort := during.excess(&e.usual, Slow) < maxColdSeconds*during.Calls
	return areMore && areFew && areShort && !areSlower
}

// isOrdinary reports whether a bad call of an episode is a part of a probe, or is slow for a wait or a cold start.
func (fl *fleet) isOrdinary(call *span, e *episode) bool {
	if call.isWithin(derived.RoleProbe) {
		return true
	}
	if e.what() != Slow {
		return false
	}
	var waited int64
	for s := range call.below {
		if s.coldStart && fl.startsCold(fl.services[s.service], e) {
			return true
		}
		for _, child := range s.children {
			if child.role == derived.RoleWait && child.service == s.service {
				waited += child.duration
			}
		}
	}
	// A user who waits for a blocking command does feel it.
	return call.isWithin(derived.RoleWait) || 2*waited > call.duration && !rollups.IsIncoming(call.entry().kind)
}

func withoutOrdinary(episodes []*episode) []*episode {
	return slices.DeleteFunc(episodes, func(e *episode) bool { return e.ordinary })
}
