package findings

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file drops the conditions that only show ordinary life.

const minutesPerDay = 24 * 60

// forHistory returns a context for reading earlier days. They must not take all the time of a request: they
// may be in blocks of an earlier format, whose spans have to be scanned.
func forHistory(ctx context.Context) (context.Context, context.CancelFunc) {
	return WithShareOfTime(ctx, 0.25)
}

// withoutUsual drops the conditions that also happened at the same time yesterday or last week. Failures are
// dropped only if they happened on each of these days that has data, and an outage never is. Nor is a condition
// that fires, or one beside it.
func (f *finder) withoutUsual(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	if len(conditions) == 0 {
		return conditions
	}
	ctx, cancel := forHistory(ctx)
	defer cancel()
	same, different := map[*condition]bool{}, map[*condition]bool{}
	slack := fl.line.stepsIn(slackMinutes)
	for _, back := range []rollups.Minute{minutesPerDay, 7 * minutesPerDay} {
		if fl.line.first < back {
			break
		}
		line := &timeline{first: fl.line.first - back, step: fl.line.step, steps: fl.line.steps + slack, services: servicesOf(conditions)}
		line.end = line.time(line.steps + 1)
		then, err := f.readFleet(ctx, line, fl)
		if err != nil {
			f.noteFailure(ctx, err, LackCheckFailed, "incidents were not compared with yesterday and last week")
			break
		}
		for _, e := range conditions {
			if happened, known := then.had(e, slack); known {
				same[e], different[e] = same[e] || happened, different[e] || !happened
			}
		}
	}
	firing := slices.DeleteFunc(slices.Clone(conditions), func(e *condition) bool { return !e.fires })
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		if slices.ContainsFunc(firing, e.overlaps) {
			return false
		}
		return same[e] && (e.what() != Errors || !different[e] && e.during.Share(tally.Failed) < outageShare)
	})
}

// had reports whether the fleet of another day had a condition too, up to slack steps earlier or later. known is
// false if its subject had no calls that tell.
func (fl *fleet) had(e *condition, slack int) (happened, known bool) {
	id := e.identity
	id.part = parts.Part{}
	s := fl.find(id, e.role)
	if s == nil || e.isStatus() || e.what() == Lag {
		return false, false
	}
	c := fl.countsOf(s)
	if e.isCount() && tally.FirstPositive(c.Calls) >= e.from-slack { // it may not have existed yet
		return false, false
	}
	var steps []tally.Calls
	if !e.isCount() {
		steps = fl.line.tallies(nil, s.points)
	}
	for from := max(e.from-slack, 0); from <= e.from+slack && !happened; from++ {
		to := from + e.to - e.from
		calls := tally.Total(c.Calls[from:to])
		switch e.what() {
		case Silent:
			if e.period > 1 { // one run decides
				return tally.Total(c.Calls[max(e.from-slack, 0):e.to+slack]) == 0, true
			}
			// A batch varies in size from day to day, but a quiet hour is no silent one.
			happened = calls/float64(to-from)/fl.line.seconds() <= (1-nearlyAll)*e.before
			known = true
		case Traffic:
			// The level counts, and not the step that led to it.
			level := calls / float64(to-from) / fl.line.seconds() / e.now
			roseToo := e.isSurge() && level >= tally.Bulk
			fellToo := e.isFall() && level <= 1/tally.Bulk && level > 0
			happened = roseToo || fellToo
			known = true
		case Calls:
			if requests := fl.services[e.service].received(); requests != nil && tally.Total(requests[from:to]) > 0 {
				happened = calls/tally.Total(requests[from:to])-e.before >= tally.Bulk*(e.now-e.before)
				known = true
			}
		default:
			then := tally.Sum(steps[from:to])
			known = known || calls > 0
			happened = then.Share(e.test)-e.usual.Share(e.test) >= tally.Bulk*(e.during.Share(e.test)-e.usual.Share(e.test)) &&
				e.usual.ExceededBy(e.test, &then.Sample, then.Bad[e.test]) >= changes.Hint.Evidence &&
				(e.what() == Errors || then.Seconds/then.Calls >= tally.Bulk*e.during.Seconds/e.during.Calls)
		}
	}
	return happened, known
}

// The spans below a probe or a wait have no role that says so, and nor have the callers of a function that starts cold.

// guessOrdinary sets condition.ordinary from rollups. Traces overrule it, if any are read. Needed by TestRoles.
func (fl *fleet) guessOrdinary(conditions []*condition) {
	g := newGraph(fl)
	for _, e := range conditions {
		if e.isCount() || e.apart == derived.RoleWait || e.as == Status {
			continue
		}
		points := slices.Concat(fl.probesAndWaitsFor(e, conditions), fl.refusalsAround(e))
		for _, callee := range fl.ordered {
			if fl.startsCold(callee, e) && g.reaches(cmp.Or(e.dependency, nodeOf(e.service)), nodeOf(callee.whole.service)) {
				points = append(points, callee.coldStarts...)
			}
		}
		e.ordinary = len(points) > 0 && fl.badAmong(points, e) >= tally.Bulk*e.addedShare()*e.during.Bad[e.test]
	}
}

// probesAndWaitsFor returns those that may account for a condition. None do if calls or messages show it too. The run of
// a job may enclose a wait, but is no part of a probe.
func (fl *fleet) probesAndWaitsFor(e *condition, all []*condition) (points []rollups.Point) {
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

// refusalsAround returns the refused requests that may account for the errors of inner spans, with their calls as errors.
// Needed by TestInnerSpansFailWithAScannersRefusals.
func (fl *fleet) refusalsAround(e *condition) (points []rollups.Point) {
	isInner := e.dependency.Name == "" && !e.hasRequests && !e.entry && (e.kind <= kindInternal || e.apart == derived.RoleRepeat)
	if e.what() != Errors || e.role != plain || !isInner {
		return nil
	}
	for _, c := range fl.coded {
		if c.outcome != derived.OutcomeRefused || c.Role != derived.RoleRequest || fl.operationOf(&c.Key).service != e.service {
			continue
		}
		for _, p := range c.Points {
			p.Errors, p.ExtrapolatedErrors = p.Calls, p.Extrapolated
			points = append(points, p)
		}
	}
	return points
}

// badAmong returns how many more of some spans fail the test of a condition than in as much time before it.
func (fl *fleet) badAmong(points []rollups.Point, e *condition) float64 {
	steps := fl.line.tallies(nil, points)
	usual := tally.SumAt(steps, e.baselineSteps)
	during := tally.Sum(steps[e.from:e.to])
	// Waits become fewer as they become longer.
	expected := min(usual.Bad[e.test]*float64(e.to-e.from)/float64(len(e.baselineSteps)), usual.Share(e.test)*during.Calls)
	return during.Bad[e.test] - expected
}

// addedShare returns the share of the bad calls of a condition that there would not be anyway.
func (e *condition) addedShare() float64 { return 1 - e.usual.Share(e.test)/e.during.Share(e.test) }

// startsCold reports whether a service, which may be nil, has more ordinary cold starts than before a condition of slow calls.
// Needed by TestRoles.
func (fl *fleet) startsCold(sv *service, e *condition) bool {
	if sv == nil || sv.coldStarts == nil || e.what() != Slow {
		return false
	}
	usual := fl.sumOf(sv.coldStarts, e.inBaseline)
	during := fl.sumOf(sv.coldStarts, e.includes)
	requests := tally.Total(sv.requests.Calls[e.from:e.to])
	areMore := during.Calls/requests > changes.MinFactor*usual.Calls/max(fl.requestsTo(nodeOf(sv.whole.service), e), 1)
	areFew := during.Calls-2*math.Sqrt(during.Calls) < maxColdShare*requests
	areSlower := usual.StoredCalls >= changes.MinBadCalls && during.Seconds/during.Calls >= strikingFactor*usual.Seconds/usual.Calls
	areShort := during.Excess(&e.usual, tally.Time) < longSeconds*during.Calls
	return areMore && areFew && areShort && !areSlower
}

// isOrdinary reports whether a bad call of a condition is a part of a probe, fails with a refusal, or is slow for a wait or a
// cold start.
func (fl *fleet) isOrdinary(call *span, e *condition) bool {
	if call.isWithin(derived.RoleProbe) {
		return true
	}
	if e.what() != Slow {
		return call.failsWithRefusal()
	}
	for s := range call.below {
		if s.coldStart && fl.startsCold(fl.services[s.service], e) {
			return true
		}
	}
	return call.isWithin(derived.RoleWait)
}

// failsWithRefusal reports whether a span is a failed step of a request that its service has refused. Frameworks turn
// exceptions into codes such as 401, and the spans that such an exception passes through cannot tell it from a fault.
// Needed by TestOutcomes.
func (s *span) failsWithRefusal() bool {
	if !s.failed || s.role == derived.RoleRequest && !s.isLayer {
		return false
	}
	for ; s.isStep() && s.awaited && s.parent.service == s.service; s = s.parent {
		if s.parent.outcome == derived.OutcomeRefused {
			return true
		}
	}
	return false
}

// isStep reports whether a span is work within a request, and has no code of its own.
func (s *span) isStep() bool { return s.code == 0 && (s.kind <= kindInternal || s.isLayer) }

// isHarmless reports whether a condition is ordinary, and shows no condition.
func (e *condition) isHarmless() bool { return e.ordinary && !e.fires }
