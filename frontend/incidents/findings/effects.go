package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// Latency and errors spread from a callee to its callers. Traffic spreads the other way, and falls when callers
// fail or are slow. So the conditions about counts have rules of their own.

// beginsWith reports whether two conditions overlap, and e began no earlier than o, with some tolerance.
func (e *condition) beginsWith(o *condition) bool {
	return e.overlaps(o) && e.from >= o.start()-changes.MaxGapSteps && (o.ongoing || !e.ongoing || e.to <= o.to+changes.MaxGapSteps || e.catchesUpAfter(o))
}

func (e *condition) isFall() bool {
	return e.what() == Silent || e.what() == Traffic && e.now < e.before
}
func (e *condition) isSurge() bool { return e.what() == Traffic && e.now > e.before }

// callsDirectly reports whether a service calls another, or sends messages to it.
func (fl *fleet) callsDirectly(caller, callee *linked) bool {
	return slices.ContainsFunc(fl.services[callee.service].callers, func(n rollups.Node) bool {
		return n == nodeOf(caller.service) || slices.ContainsFunc(fl.producers[n], func(p *subject) bool { return p.service == caller.service })
	})
}

// causeOfCount returns the condition that explains a condition about counts, or nil. Needed by TestCauseOfCount.
func (g *graph) causeOfCount(e *linked, all []*linked) *linked {
	c := countRules{g, e}
	// first returns the first condition that meets a rule. An earlier rule goes before a later one.
	first := func(rules ...func(*linked) bool) *linked {
		for _, holds := range rules {
			if at := slices.IndexFunc(all, func(o *linked) bool { return c.mayBeCause(o) && holds(o) }); at >= 0 {
				return all[at]
			}
		}
		return nil
	}
	switch {
	case e.everything || e.probesFail:
		return nil
	case e.what() == Lag:
		return first(c.consumerSuffers, c.workOnMessagesIsSlow)
	case e.what() == Calls:
		return first(c.failuresAreRetried, c.repeatsCallsWithin)
	case e.isSurge():
		return first(c.callerSendsMore, c.catchesUp, c.troubleBeginsWithSurge)
	case e.what() == Silent && first(c.callersGetNoAnswer) != nil: // it is down
		return nil
	case e.role != whole && first(c.serviceIsSilent) != nil:
		return first(c.serviceIsSilent)
	case e.isFall() && first(c.lags) != nil: // its queue still gets messages
		return first(c.takesFewerMessages, c.consumerIsStuck)
	}
	return first(c.callerSendsLess, c.callerGivesUp, c.callersWait)
}

// countRules has the rules by which another condition explains one about counts.
type countRules struct {
	graph *graph
	count *linked
}

// mayBeCause is what every rule requires.
func (c countRules) mayBeCause(o *linked) bool {
	return o != c.count && o.root() != c.count && c.count.beginsWith(o.condition)
}

func (c countRules) followsSoon(o *linked) bool { return c.count.from <= o.from+changes.MaxGapSteps }
func (c countRules) inService(o *linked) bool   { return o.service == c.count.service }
func (c countRules) inConsumer(o *linked) bool  { return c.inService(o) && o.kind == kindConsumer }
func (c countRules) lags(o *linked) bool        { return c.inService(o) && o.what() == Lag }

func (c countRules) inCaller(o *linked) bool {
	return !c.inService(o) && c.graph.callsDirectly(o, c.count)
}

func (c countRules) isUpstream(o *linked) bool {
	isIndirect := !c.inService(o) && c.followsSoon(o) && c.graph.reaches(nodeOf(o.service), nodeOf(c.count.service))
	return isIndirect || c.inCaller(o)
}

func (c countRules) consumerSuffers(o *linked) bool { return c.inConsumer(o) && !o.isCount() }

// workOnMessagesIsSlow allows for a consumer whose span ends before the work on its message begins.
func (c countRules) workOnMessagesIsSlow(o *linked) bool {
	isSlow := c.inService(o) && o.what() == Slow && o.ownHarm().delay() >= annoying
	return isSlow && c.graph.backgroundShare(requestsOf(o.sampled)) > majority
}

func (c countRules) failuresAreRetried(o *linked) bool {
	e := c.count
	switch {
	case o.what() != Errors:
		return false
	case o.subject == e.subject || o.node() == e.dependency:
		return true
	}
	isBelow := c.inService(o) && !o.isEntry() || c.graph.callsDirectly(e, o)
	return e.dependency.Name == "" && isBelow
}

// repeatsCallsWithin holds for an inner operation that is repeated together with the calls to a dependency.
func (c countRules) repeatsCallsWithin(o *linked) bool {
	isAround := c.count.dependency.Name == "" && o.dependency.Name != ""
	return isAround && c.inService(o) && o.what() == Calls
}

func (c countRules) callerSendsMore(o *linked) bool {
	return (o.isSurge() || o.what() == Calls) && c.isUpstream(o)
}

func (c countRules) catchesUp(o *linked) bool {
	wasBehind := c.lags(o) || c.inConsumer(o) && o.isFall()
	return wasBehind && o.from < c.count.from
}

func (c countRules) troubleBeginsWithSurge(o *linked) bool {
	areTogether := c.followsSoon(o) && o.from <= c.count.from+changes.MaxGapSteps
	return areTogether && c.inService(o) && o.hasWorseCalls()
}

// hasWorseCalls reports whether calls fail, or are slow for another reason than more spans in them.
func (e *traced) hasWorseCalls() bool { return !e.isCount() && !e.sameSpeed }

func (c countRules) callersGetNoAnswer(o *linked) bool {
	return o.isUnanswered() && o.node() == c.count.node()
}

func (c countRules) serviceIsSilent(o *linked) bool { return c.inService(o) && o.isSilentService() }

func (e *condition) isSilentService() bool { return e.what() == Silent && e.role == whole }

func (c countRules) takesFewerMessages(o *linked) bool { return c.lags(o) && c.count.what() == Traffic }

func (c countRules) consumerIsStuck(o *linked) bool {
	return c.inConsumer(o) && o.what() == Slow && o.ownHarm().delay() >= stalledSeconds
}

func (c countRules) callerSendsLess(o *linked) bool {
	return o.isFall() && c.isUpstream(o) && c.graph.fellEnough(o, c.count)
}

// callerGivesUp holds if a caller fails before it gets to the counted calls. Failures without a known origin may instead
// come from a service that is silent.
func (c countRules) callerGivesUp(o *linked) bool {
	e := c.count
	if o.what() != Errors || o.during.Share(tally.Failed) < changes.LargeErrorShare {
		return false
	}
	isBefore := c.isUpstream(o) || c.inService(o) && e.role != whole
	hasOrigin := o.root().verdict != nil || o.root().node() != nodeOf(o.service)
	return isBefore && (hasOrigin || !e.isSilentService())
}

// callersWait holds if users and callers wait, and so ask less often.
func (c countRules) callersWait(o *linked) bool {
	e := c.count
	isOnDemand := e.what() == Traffic || e.role != whole && e.period == 0
	isNear := (c.inService(o) || c.inCaller(o)) && c.followsSoon(o)
	return isOnDemand && isNear && o.hasWorseCalls()
}

// fellEnough reports whether the fall of a caller can explain that of its callee. A queue that still gets
// messages shows that it cannot. Needed by TestSendersOfAllProducersAreAffected.
func (g *graph) fellEnough(caller, callee *linked) bool {
	for _, n := range g.services[callee.service].callers {
		if sent := g.line.countsOf(g.producers[n]...).Calls; callee.what() == Silent && callee.role == whole && tally.Total(sent[callee.from:callee.to]) >= changes.MinBadCalls {
			return false
		}
	}
	return caller.what() == Silent || callee.what() != Silent || callee.role != whole || caller.now < (1-nearlyAll)*caller.before
}

// isUnanswered reports whether a condition is about calls to a service that has no spans for them.
func (e *linked) isUnanswered() bool {
	if e.callee.Name != "" {
		return e.verdict.unanswered || e.role == plain && e.dependency.Name != ""
	}
	return !e.isCount() && e.role == plain && e.dependency.Name != "" && e.dependency.Kind == rollups.Service
}

// loadAsCause returns the condition of more calls for each request that has made their callee slow, or what it calls. A
// callee that has slowed down by more than its load has grown is more likely polled or retried because it is slow.
// Needed by TestRepeatedCallsAreOneIncident.
func (g *graph) loadAsCause(e *linked, all []*linked) *linked {
	if e.what() != Slow {
		return nil
	}
	load := e.during.Calls / float64(e.to-e.from) / (e.usual.Calls / float64(len(e.baselineSteps)))
	for _, o := range all {
		if o.what() != Calls || max(o.from-e.from, e.from-o.from) > 1 || o.root() == e {
			continue
		}
		if g.reaches(o.dependency, e.node()) && load >= max(repeatFactor, e.factor()) {
			return o
		}
	}
	return nil
}

// repeatsAsCause returns the condition of more calls for each request that the slow calls of e wait for, or nil.
// Needed by TestKinds.
func (g *graph) repeatsAsCause(e *linked, all []*linked) *linked {
	if e.what() != Slow || e.dependency.Name != "" {
		return nil
	}
	for _, o := range all {
		if o.what() != Calls || !e.beginsWith(o.condition) || o.root() == e || !g.reaches(e.node(), o.node()) || g.isBesideRepeats(e, o, all) {
			continue
		}
		added := o.during.Seconds * float64(e.to-e.from) / float64(o.to-o.from)
		if o.service != e.service { // it may have other callers
			added = min(added, g.waitedFor(e.condition, g.waited(e.condition), o.node()))
		}
		if e.sameSpeed || added >= minExplained*e.during.Excess(&e.usual, tally.Time) {
			return o
		}
	}
	return nil
}
