package findings

import "slices"

// This file tells from their times whether two episodes can be one fault.
const (
	// Two operations of a service have a fault each if one stayed healthy for minHeadStart steps of the other's trouble,
	// in which it would have had minSpared bad calls.
	minHeadStart = 1
	minSpared    = 10
	// A change is abrupt if the steps before it had less than maxForeboding of its added cost.
	maxForeboding = 0.1
)

// touches reports whether two episodes overlap or are next to each other.
func (e *episode) touches(o *episode) bool { return e.start() <= o.reach() && o.start() <= e.reach() }

// overlaps reports whether two episodes happen at the same time, as far as steps can tell.
func (e *episode) overlaps(o *episode) bool { return e.touches(o) && !e.follows(o) && !o.follows(e) }

// follows reports whether e begins as o ends. A count may change that late and still be an effect, as when a consumer
// catches up.
func (e *episode) follows(o *episode) bool {
	goesOn := e.to > o.to || e.ongoing
	return !e.isCount() && !o.isCount() && !o.ongoing && goesOn && e.start() >= o.to-1 && e.start() > o.start()+1
}

// reach returns the last step in which another episode may begin, and still belong with e.
func (e *episode) reach() int {
	if e.superseded {
		return e.to - 2
	}
	return e.to
}

// beganApart reports whether two episodes in a service's own work are about other operations, of which one was clearly
// healthy while the other was not. The callers of a dependency may feel one fault at different times.
func (fl *fleet) beganApart(a, b *episode) bool {
	isOwnWork := func(e *episode) bool {
		return !e.isCount() && e.as != Creep && e.dependency.Name == "" && e.callee.Name == ""
	}
	if !isOwnWork(a) || !isOwnWork(b) || a.operation == b.operation || a.sharesTracesWith(b) {
		return false
	}
	earlier := fl.onsetOf(a)
	later := fl.onsetOf(b)
	if earlier.at > later.at {
		earlier, later = later, earlier
	}
	headStart := later.at - earlier.at
	return later.isAbrupt && headStart >= minHeadStart && headStart*later.badPerStep >= minSpared
}

// isApartFrom reports whether two groups in one service have no operation in common, and began apart.
func (g *group) isApartFrom(o *group) bool {
	isInBoth := func(e *episode) bool {
		return slices.ContainsFunc(o.members, func(other *episode) bool { return other.identity == e.identity })
	}
	return !slices.ContainsFunc(g.members, isInBoth) && g.fleet.beganApart(g.lead(), o.lead())
}

// sharesTracesWith reports whether most sampled calls of one episode are above or below those of the other.
func (e *episode) sharesTracesWith(o *episode) bool {
	shared := countOf(e.sampled, func(s *span) bool {
		return slices.ContainsFunc(o.sampled, func(other *span) bool { return s.isBelow(other) || other.isBelow(s) })
	})
	return 2*shared > min(len(e.sampled), len(o.sampled))
}

// onset is how an episode began.
type onset struct {
	at         float64 // in steps, with a fraction
	badPerStep float64
	// isAbrupt is false if the change is mild or has crept in. Its start then depends on the bound of its test.
	isAbrupt bool
}

// onsetOf compares the first step of an episode with the second, which has the change all the time.
func (fl *fleet) onsetOf(e *episode) onset {
	steps := fl.line.tallies(nil, e.points)
	added := func(t *tally) float64 { return max(t.excess(&e.usual, e.what())/max(t.Calls, 1), 0) }
	first := &steps[e.from]
	second := &steps[min(e.from+1, e.to-1)]
	level := max(added(first), added(second))
	if level == 0 {
		return onset{at: float64(e.from)}
	}
	// The step just before may have its first seconds.
	var before tally
	for _, step := range slices.Backward(e.cleanBaseline()) {
		if step < e.from-1-maxGapSteps {
			break
		}
		before.add(&steps[step], 1)
	}
	return onset{
		at:         float64(e.from) + 1 - added(first)/level,
		badPerStep: max(first.storedBad(e.test), second.storedBad(e.test)) * e.addedShare(),
		isAbrupt:   e.isStriking() && added(&before) < maxForeboding*level,
	}
}
