package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
)

// The times of two conditions tell whether they can be one fault.

// touches reports whether two conditions overlap or are next to each other.
func (e *condition) touches(o *condition) bool {
	return e.start() <= o.reach() && o.start() <= e.reach()
}

// overlaps reports whether two conditions happen at the same time, as far as steps can tell.
func (e *condition) overlaps(o *condition) bool {
	return e.touches(o) && !e.follows(o) && !o.follows(e)
}

// follows reports whether e begins as o ends. A count may change that late and still be an effect, as when a consumer
// catches up. Needed by TestBadVersionBesideAnOutage.
func (e *condition) follows(o *condition) bool {
	goesOn := e.to > o.to || e.ongoing
	return !e.isCount() && !o.isCount() && !o.ongoing && goesOn && e.start() >= o.to-1 && e.start() > o.start()+1
}

// reach returns the last step in which another condition may begin, and still belong with e.
func (e *condition) reach() int {
	if e.superseded {
		return e.to - 2
	}
	return e.to
}

// areTwoFaults reports whether two conditions in one place and time have nothing to do with each other. They must touch
// different requests, and differ in their kind or their start. Needed by TestOneFaultOrTwo.
func (fl *fleet) areTwoFaults(a, b *linked) bool {
	isSudden := func(e *linked) bool { return !e.isCount() && e.as != Creep }
	isOwnWork := func(e *linked) bool { return e.dependency.Name == "" && e.callee.Name == "" }
	switch {
	case !isSudden(a) || !isSudden(b) || a.service == b.service && a.operation == b.operation || a.sharesTracesWith(b.traced):
		return false
	case a.wording != "" && a.wording == b.wording, a.release != "" && a.release == b.release: // one fault has spread
		return false
	case !isOwnWork(a) || !isOwnWork(b): // the callers of a dependency may feel one fault at different times
		return a.service != b.service && a.wording != "" && b.wording != "" && !a.isUnanswered() && !b.isUnanswered() && fl.beganApart(a.traced, b.traced)
	case a.differsInKind(b.traced) && fl.onsetOf(a.condition).isAbrupt && fl.onsetOf(b.condition).isAbrupt:
		return true
	}
	return fl.beganApart(a.traced, b.traced)
}

// differsInKind reports whether traces show that the calls of one condition only fail, and those of the other are only slow.
func (e *traced) differsInKind(o *traced) bool {
	isPlain := func(e *traced) bool { return e.verdict != nil && !e.verdict.timesOut() }
	return e.what() != o.what() && isPlain(e) && isPlain(o)
}

// isBesideRepeats reports whether e is another fault than a condition of more calls for each request. A count has neither
// routes nor traces, so e is compared with the operations that those calls have made slow.
// Needed by TestRepeatedQueryBesideAnotherFault.
func (fl *fleet) isBesideRepeats(e, repeats *linked, all []*linked) bool {
	if repeats.what() != Calls || e.verdict == nil {
		return false
	}
	slowed := slices.DeleteFunc(slices.Clone(all), func(o *linked) bool {
		return !o.sameSpeed || o.service != repeats.service || !o.beginsWith(repeats.condition)
	})
	isRelated := func(o *linked) bool { return o.overlaps(e.condition) && !fl.areTwoFaults(e, o) }
	return len(slowed) > 0 && !slices.ContainsFunc(slowed, isRelated)
}

// beganApart reports whether the subject of one condition was clearly healthy while that of the other was not.
// Needed by TestFaultsThatOverlapInOneService.
func (fl *fleet) beganApart(a, b *traced) bool {
	earlier := fl.onsetOf(a.condition)
	later := fl.onsetOf(b.condition)
	if earlier.at > later.at {
		earlier, later = later, earlier
	}
	headStart := later.at - earlier.at
	return later.isAbrupt && headStart >= minHeadStart && headStart*later.badPerStep >= phases.TellingCalls
}

// sharesTracesWith reports whether most sampled calls of one condition are above or below those of the other.
func (e *traced) sharesTracesWith(o *traced) bool {
	shared := tally.Count(e.sampled, func(s *span) bool {
		return slices.ContainsFunc(o.sampled, func(other *span) bool { return s.isBelow(other) || other.isBelow(s) })
	})
	return 2*shared > min(len(e.sampled), len(o.sampled))
}

// onset is how a condition began.
type onset struct {
	at         float64 // in steps, with a fraction
	badPerStep float64
	// isAbrupt is false if the change is mild or has crept in. Its start then depends on the bound of its test.
	isAbrupt bool
}

// onsetOf compares the first step of a condition with the second, which has the change all the time.
func (fl *fleet) onsetOf(e *condition) onset {
	steps := fl.line.tallies(nil, e.points)
	added := func(t *tally.Calls) float64 { return max(t.Excess(&e.usual, e.what().cost())/max(t.Calls, 1), 0) }
	first := &steps[e.from]
	second := &steps[min(e.from+1, e.to-1)]
	level := max(added(first), added(second))
	if level == 0 {
		return onset{at: float64(e.from)}
	}
	// The step just before may have its first seconds.
	var before tally.Calls
	for _, step := range slices.Backward(e.cleanBaseline()) {
		if step < e.from-1-changes.MaxGapSteps {
			break
		}
		before.Merge(&steps[step], 1)
	}
	o := onset{
		at:         float64(e.from) + 1 - added(first)/level,
		badPerStep: max(first.StoredBad(e.test), second.StoredBad(e.test)) * e.addedShare(),
		isAbrupt:   e.isStriking() && added(&before) < minRelevantShare*level,
	}
	if o.isAbrupt && e.inBaseline(e.from-1) {
		o.at -= min(added(&steps[e.from-1])/level, 1)
	}
	return o
}
