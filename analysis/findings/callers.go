package findings

import "slices"

// An episode is the symptom of one group, but faults that overlap can reach the same operation of a caller: a proxy
// often has one for all routes. The traces of each fault show which callers it reaches.

// A fault reaches an operation if minWitnesses of its sampled calls do.
const minWitnesses = 3

// shareCallers finds the episodes of other groups that each group has a part in, and weighs those groups again.
func shareCallers(groups []*group) {
	for _, g := range groups {
		if g.severity == Minor && !g.noticed {
			continue
		}
		reached := g.reachedSpans()
		for _, other := range groups {
			if other == g {
				continue
			}
			for _, e := range other.episodes() {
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

// reachedSpans returns the sampled spans that fail or wait because of a group, by operation.
func (g *group) reachedSpans() map[identity][]*span {
	reached := map[identity][]*span{}
	seen := map[*span]bool{}
	for _, e := range g.members {
		for _, origin := range those(e.origins, e.isDuring) {
			for s := origin; !seen[s] && (s.wentWrong() || s == origin || e.what() == Slow && 2*origin.duration > s.duration); s = s.parent {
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

// isWorseIn reports whether a span of an episode's subject has its kind of trouble. The episode's bound for a slow call
// may be that of a worse fault, and its time that of another.
func (e *episode) isWorseIn(s *span) bool {
	switch {
	case e.isCount():
		return false
	case e.what() == Errors:
		return s.wentWrong()
	}
	return float64(s.duration)/1e9 > strikingFactor*e.usual.seconds/e.usual.Calls
}

// harmful returns the episodes that measure the harm of a group. A symptom that another fault has a part in counts
// only if nothing else shows its kind of harm.
func (g *group) harmful() []*episode {
	isMixed := func(e *episode) bool { return e.cause != nil && g.mixed[effect{e.identity, e.what()}] }
	all := g.episodes()
	return slices.DeleteFunc(g.episodes(), func(e *episode) bool {
		return isMixed(e) && slices.ContainsFunc(all, func(o *episode) bool { return !isMixed(o) && o.what() == e.what() && len(g.sampleOf(o)) > 0 })
	})
}
