package findings

import (
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// Latency and errors spread from a callee to its callers. Traffic spreads the other way, and falls when callers
// fail or are slow. This file links the episodes about counts to their causes.

// beginsWith reports whether two episodes overlap, and e began no earlier than o, with some tolerance.
func (e *episode) beginsWith(o *episode) bool {
	return e.overlaps(o) && e.from >= o.start()-maxGapSteps && (o.ongoing || !e.ongoing || e.to <= o.to+maxGapSteps || e.catchesUpAfter(o))
}

func (e *episode) isFall() bool  { return e.what() == Silent || e.what() == Traffic && e.now < e.before }
func (e *episode) isSurge() bool { return e.what() == Traffic && e.now > e.before }

// callsDirectly reports whether a service calls another, or sends messages to it.
func (fl *fleet) callsDirectly(caller, callee *episode) bool {
	return slices.ContainsFunc(fl.services[callee.service].callers, func(n rollups.Node) bool {
		return n == nodeOf(caller.service) || slices.ContainsFunc(fl.producers[n], func(p *subject) bool { return p.service == caller.service })
	})
}

// causeOfCount returns the episode that explains an episode about counts, or nil.
func (g *graph) causeOfCount(e *episode, all []*episode) *episode {
	first := func(is func(*episode) bool) *episode {
		for _, o := range all {
			// A caller in another environment may be one of many, and may have gone long ago.
			isStale := g.isGuest(o.service) && !g.isGuest(e.service) && o.isFall() && e.from > o.from+maxGapSteps
			if o != e && !isStale && e.beginsWith(o) && is(o) && o.root() != e {
				return o
			}
		}
		return nil
	}
	inService := func(o *episode) bool { return o.service == e.service }
	inCaller := func(o *episode) bool { return o.service != e.service && g.callsDirectly(o, e) }
	upstream := func(o *episode) bool {
		return inCaller(o) || o.service != e.service && e.from <= o.from+maxGapSteps && g.reaches(nodeOf(o.service), nodeOf(e.service))
	}
	lags := func(o *episode) bool { return o.what() == Lag && inService(o) }
	var candidates []func(*episode) bool
	switch {
	case e.everything || e.probesFail:
	case e.what() == Lag:
		candidates = append(candidates, func(o *episode) bool { return !o.isCount() && o.kind == kindConsumer && inService(o) },
			func(o *episode) bool { // the consumer's span may end before the work on its message begins
				return o.what() == Slow && inService(o) && g.backgroundShare(requestsOf(o.sampled)) > 0.5 && o.ownHarm().delay() >= annoying
			})
	case e.what() == Calls: // retries
		candidates = append(candidates, func(o *episode) bool {
			return o.what() == Errors && (o.subject == e.subject || o.node() == e.dependency || e.dependency.Name == "" && (inService(o) && !o.isEntry() || g.callsDirectly(e, o)))
		}, func(o *episode) bool {
			return o.what() == Calls && inService(o) && o.dependency.Name != "" && e.dependency.Name == ""
		})
	case e.isSurge():
		candidates = append(candidates,
			func(o *episode) bool { return (o.isSurge() || o.what() == Calls) && upstream(o) },
			func(o *episode) bool {
				return (lags(o) || o.isFall() && o.kind == kindConsumer && inService(o)) && o.from < e.from
			}, // it catches up
			func(o *episode) bool {
				return !o.isCount() && !o.sameSpeed && inService(o) && o.from <= e.from+maxGapSteps && e.from <= o.from+maxGapSteps
			})
	case e.what() == Silent && first(func(o *episode) bool { return o.isUnanswered() && o.node() == e.node() }) != nil:
		// Its callers try to reach it, so it is down.
	case e.role != whole && first(func(o *episode) bool { return o.what() == Silent && o.role == whole && inService(o) }) != nil:
		candidates = append(candidates, func(o *episode) bool { return o.what() == Silent && o.role == whole && inService(o) })
	case e.isFall() && first(lags) != nil: // its queue still gets messages
		candidates = append(candidates,
			func(o *episode) bool { return lags(o) && e.what() == Traffic },
			func(o *episode) bool {
				return o.what() == Slow && o.kind == kindConsumer && inService(o) && o.ownHarm().delay() >= stalledSeconds
			})
	default:
		candidates = append(candidates,
			func(o *episode) bool { return o.isFall() && upstream(o) && g.fellEnough(o, e) },
			func(o *episode) bool { // the caller gives up before it gets to this call
				return o.what() == Errors && o.during.share(failed) >= largeErrorShare && (upstream(o) || inService(o) && e.role != whole) &&
					(e.what() != Silent || e.role != whole || o.root().verdict != nil || o.root().node() != nodeOf(o.service))
			},
			func(o *episode) bool { // users and callers wait, and so ask less often
				return !o.isCount() && !o.sameSpeed && (e.what() == Traffic || e.role != whole && e.period == 0) && (inService(o) || inCaller(o)) && e.from <= o.from+maxGapSteps
			})
	}
	for _, is := range candidates {
		if cause := first(is); cause != nil {
			return cause
		}
	}
	return nil
}

// fellEnough reports whether the fall of a caller can explain that of its callee. A queue that still gets
// messages shows that it cannot.
func (g *graph) fellEnough(caller, callee *episode) bool {
	for _, n := range g.services[callee.service].callers {
		if sent := g.line.countsOf(g.producers[n]...).calls; callee.what() == Silent && callee.role == whole && total(sent[callee.from:callee.to]) >= minBacklog {
			return false
		}
	}
	return caller.what() == Silent || callee.what() != Silent || callee.role != whole || caller.now < caller.before/10
}

// isUnanswered reports whether an episode is about calls to a service that has no spans for them.
func (e *episode) isUnanswered() bool {
	if e.callee.Name != "" {
		return e.verdict.unanswered || e.role == plain && e.dependency.Name != ""
	}
	return !e.isCount() && e.role == plain && e.dependency.Name != "" && e.dependency.Kind == rollups.Service
}

// loadAsCause returns the episode of more calls for each request that has made their callee slow, or what it calls. A
// callee that has slowed down by more than its load has grown is more likely polled or retried because it is slow.
func (g *graph) loadAsCause(e *episode, all []*episode) *episode {
	if e.what() != Slow {
		return nil
	}
	load := e.during.Calls / float64(e.to-e.from) / (e.usual.Calls / float64(len(e.baselineSteps)))
	for _, o := range all {
		if o.what() != Calls || max(o.from-e.from, e.from-o.from) > 1 || o.root() == e {
			continue
		}
		// A statement that is repeated shifts the durations of all calls to its database, though none is slower.
		isShifted := o.subject == e.subject && e.callee.Name == ""
		isLoaded := g.reaches(o.dependency, e.node()) && load >= max(repeatFactor, e.factor())
		if isShifted || isLoaded {
			return o
		}
	}
	return nil
}

// countAsCause returns the episode about counts that explains slow or failed calls for which nothing else was
// found: more calls for each request, or the only callee that has gone silent.
func (g *graph) countAsCause(e *episode, all []*episode) *episode {
	var silent []*episode
	for _, o := range all {
		if !o.isCount() || !e.beginsWith(o) || o.root() == e || e.dependency.Name != "" {
			continue
		}
		switch {
		case o.what() == Calls && e.what() == Slow && g.reaches(e.node(), o.node()):
			added := o.during.seconds * float64(e.to-e.from) / float64(o.to-o.from)
			if o.service != e.service { // it may have other callers
				added = min(added, g.waitedFor(e, g.waited(e), o.node()))
			}
			if e.sameSpeed || added >= minExplained*e.during.excess(&e.usual, Slow) {
				return o
			}
		case e.sameSpeed && o.what() != Lag && g.reaches(e.node(), o.node()): // the mix of requests has changed
			return o
		case o.what() == Silent && o.role == whole && o.cause == nil && !o.stillCalled && e.verdict == nil && o.service != e.service && slices.Contains(g.services[o.service].callers, e.node()):
			silent = append(silent, o)
		}
	}
	if len(silent) != 1 {
		return nil
	}
	return silent[0]
}
