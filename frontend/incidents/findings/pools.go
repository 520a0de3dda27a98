package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Most drivers record no span for their pool, so the wait for it looks like work of the service just before a query.

// drainsAmong returns the conditions of queries that are slow enough to drain a pool without spans.
func (fl *fleet) drainsAmong(conditions []*condition) []*condition {
	return those(conditions, func(e *condition) bool {
		if e.what() != Slow || !e.isOfCalls() || e.dependency.Kind != rollups.Database {
			return false
		}
		isOwn := func(pool *subject) bool { return pool.service == e.service }
		hasSpans := slices.ContainsFunc(fl.callsTo(e.dependency, derived.PoolWait), isOwn)
		added := fl.addedTime(e.subject, e)
		return !hasSpans && fl.canDrain(e, &e.during, e.during.Seconds-added, added)
	})
}

// withDrainedPool moves a verdict on the own time of a span to the database whose slow queries have begun with it. A
// process that also accepts its requests late is stalled instead. Needed by TestLockBehindAPoolWithoutSpans.
func (j *judge) withDrainedPool(v verdict) verdict {
	call := v.at.delayedCall()
	if call == nil || !call.callsStore {
		return v
	}
	explains := func(e *condition) bool {
		beganTogether := max(e.from-j.from, j.from-e.from) <= changes.MaxGapSteps
		return beganTogether && e.includes(call.step) && e.hasCall(call)
	}
	acceptsLate := func(p place) bool { return p.callee == v.service && j.hasSlowed(p, float64(v.at.own)) }
	if slices.ContainsFunc(j.drains, explains) && !slices.ContainsFunc(j.waits, acceptsLate) {
		v.place = call.place
		v.at = call
		v.isQueued = true
	}
	return v
}

// delayedCall returns the child of a span just before which it has spent most of its own time, or nil.
func (s *span) delayedCall() *span {
	free := s.start
	for _, child := range s.children {
		if 2*(child.start-free) > s.own {
			return child
		}
		free = max(free, child.end())
	}
	return nil
}

// drainsPool reports whether a group is about slow calls whose service loses even more time in the wait for its pool.
func (g *group) drainsPool() bool {
	lead := g.lead()
	isQueued := func(e *linked) bool { return e.verdict != nil && e.verdict.isQueued && e.cause == lead }
	if g.fleet.innerPoolWait(lead.condition) > 0 || slices.ContainsFunc(g.symptoms, isQueued) {
		return true
	}
	return lead.what() == Slow && !lead.connects() && slices.ContainsFunc(g.fleet.callsTo(lead.dependency, derived.PoolWait), func(pool *subject) bool {
		return pool.service == lead.service && g.fleet.addedTime(pool, lead.condition) > max(g.fleet.addedTime(lead.subject, lead.condition), 0)
	})
}

// callsTo returns the subjects of all services for one stage of their calls to a dependency.
func (fl *fleet) callsTo(dependency rollups.Node, stage derived.Stage) (found []*subject) {
	for _, sv := range fl.ordered {
		for _, s := range sv.peers {
			if s.dependency == dependency && s.callStage == stage {
				found = append(found, s)
			}
		}
	}
	return found
}

// waitsForPool reports whether a condition is about connections that are slow to get from a pool.
func (e *condition) waitsForPool() bool { return e.callStage == derived.PoolWait && e.what() == Slow }
