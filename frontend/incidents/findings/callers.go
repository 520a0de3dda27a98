package findings

import (
	"slices"
)

// A condition is the symptom of one group, but faults that overlap can reach the same operation of a caller: a proxy
// often has one for all routes. The traces of each fault show which callers it reaches.

// shareCallers finds the conditions of other groups that each group has a part in, and weighs those groups again.
// Needed by TestFaultsThatOverlapInOneService.
func shareCallers(groups []*group) {
	for _, g := range groups {
		if !g.noticed {
			continue
		}
		reached := g.reachedSpans(0.5)
		for _, other := range groups {
			if other == g {
				continue
			}
			for _, e := range other.conditions() {
				witnesses := those(reached[e.identity], e.isWorseIn)
				if len(witnesses) >= minWitnesses {
					g.sharedCallers = append(g.sharedCallers, e)
				}
			}
			other.noteIntruder(g, reached)
		}
	}
	for _, g := range groups {
		if len(g.mixed) > 0 {
			g.weigh()
		}
	}
}

// noteIntruder records the operations that another group harms in the time of g.
func (g *group) noteIntruder(intruder *group, reached map[identity][]*span) {
	isDuring := func(s *span) bool { return s.step >= g.since() && s.step < g.measuredTo() }
	for operation, spans := range reached {
		for _, s := range those(spans, isDuring) {
			if g.mixed == nil {
				g.mixed = map[effect]bool{}
			}
			g.mixed[effect{operation, intruder.lead().what()}] = true
			if s.wentWrong() {
				g.mixed[effect{operation, Errors}] = true
			}
		}
	}
}

// effect is one kind of trouble in one operation.
type effect struct {
	identity
	Kind
}

// reachedSpans returns the sampled spans that fail because of a group, or wait for it in over a share of their time. They
// are by operation.
func (g *group) reachedSpans(share float64) map[identity][]*span {
	reached := map[identity][]*span{}
	seen := map[*span]bool{}
	for _, e := range g.members {
		for _, origin := range those(e.origins, e.isDuring) {
			suffers := func(s *span) bool {
				waits := e.what() == Slow && float64(origin.duration) > share*float64(s.duration)
				return s == origin || s.wentWrong() || waits
			}
			for s := origin; !seen[s] && suffers(s); s = s.parent {
				seen[s] = true
				reached[s.identity] = append(reached[s.identity], s)
				if !s.awaited {
					break
				}
			}
		}
	}
	return reached
}

// isWorseIn reports whether a span of a condition's subject has its kind of trouble. The condition's bound for a slow call
// may be that of a worse fault, and its time that of another.
func (e *condition) isWorseIn(s *span) bool {
	switch {
	case e.isCount():
		return false
	case e.what() == Errors:
		return s.wentWrong()
	}
	return float64(s.duration)/1e9 > strikingFactor*e.usual.Seconds/e.usual.Calls
}

// isSlight reports whether the requests of a condition lose too little to feel, and nothing beside those of another operation
// of their service. Counted together, they would all seem to have lost much. Needed by TestSlightDelaysDoNotDiluteLongOnes.
func (g *group) isSlight(e *linked) bool {
	if e.what() != Slow || !e.isEntry() {
		return false
	}
	own := e.ownHarm()
	return own.delay() < annoying && slices.ContainsFunc(g.conditions(), func(o *linked) bool {
		isBeside := o.service == e.service && o.what() == Slow && o.isEntry()
		return isBeside && o.ownHarm().Waited > own.Waited && minRelevantShare*o.ownHarm().delay() > annoying
	})
}

// harmful returns the conditions that measure the harm of a group. A symptom that another fault has a part in counts
// only if nothing else shows its kind of harm. Needed by TestFaultsThatOverlapInOneService.
func (g *group) harmful() []*linked {
	isMixed := func(e *linked) bool {
		isCutFree := e.cuts.SplitMinute() && e.elsewhere == 0 // its count leaves out the other fault already
		return e.cause != nil && g.mixed[effect{e.identity, e.what()}] && !isCutFree
	}
	all := g.conditions()
	return slices.DeleteFunc(slices.DeleteFunc(g.conditions(), g.isSlight), func(e *linked) bool {
		return isMixed(e) && slices.ContainsFunc(all, func(o *linked) bool { return !isMixed(o) && o.what() == e.what() && len(g.sampleOf(o)) > 0 })
	})
}
