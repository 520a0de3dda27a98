package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A process that stands still, as with a blocked event loop, ends the spans of its calls late. Each trace then shows a
// slow dependency. Only all dependencies together, and their other callers, show that the process is at fault.

// stall is a time in which the calls of a service only seem slow.
type stall struct {
	service traffic.Service
	// calls are the conditions of those calls.
	calls []*condition
	// faults are the conditions of its calls that have another start and lose more time. They keep their blame.
	faults []*condition
}

// stallsAmong returns the stalls that explain some conditions of slow calls.
func (sm *sample) stallsAmong(conditions []*condition) (stalls []stall) {
	slow := slices.DeleteFunc(slices.Clone(conditions), func(e *condition) bool { return e.what() != Slow || !e.isOfCalls() })
	for _, e := range slow {
		if slices.ContainsFunc(stalls, func(s stall) bool { return slices.Contains(s.calls, e) }) {
			continue
		}
		together := slices.DeleteFunc(slices.Clone(slow), func(o *condition) bool { return !sm.fleet.slowTogether(untraced(e), untraced(o)) })
		if sm.isStalled(e, together) {
			faults := those(slow, func(o *condition) bool { return sm.fleet.isFaultBeside(o, e) })
			stalls = append(stalls, stall{e.service, together, faults})
		}
	}
	return stalls
}

// isFaultBeside reports whether a stall, which has made the calls of one condition slow, cannot explain another.
// Needed by TestStallLeavesAnEarlierFaultItsBlame.
func (fl *fleet) isFaultBeside(other, stalled *condition) bool {
	isBeside := other.service == stalled.service && other.dependency != stalled.dependency && other.overlaps(stalled)
	return isBeside && other.addedPerCall() > stalled.addedPerCall() && fl.beganApart(untraced(other), untraced(stalled))
}

// isOfCalls reports whether a subject has calls to a dependency, whose durations end at the caller.
func (s *subject) isOfCalls() bool {
	isMeasured := s.role == plain && s.dependency.Kind != rollups.Service || s.served != nil
	isPlain := s.callStage == derived.NoStage && s.apart == ""
	return s.dependency.Name != "" && isMeasured && isPlain
}

// slowTogether reports whether the calls of one service have lost comparable times from the same moment on.
func (fl *fleet) slowTogether(a, b *traced) bool {
	if a.service != b.service || !a.overlaps(b.condition) {
		return false
	}
	lost := []float64{a.ownHarm().delay(), b.ownHarm().delay()}
	return slices.Min(lost) >= minRelevantShare*slices.Max(lost) && !fl.beganApart(a, b)
}

// isStalled judges the conditions of calls that have become slow together with the first. They must be most of what
// the service calls, and be slow for nobody else. Each single sign has other explanations, so two are needed.
func (sm *sample) isStalled(first *condition, together []*condition) bool {
	fl := sm.fleet
	isBusy := func(s *subject) bool {
		return s.isOfCalls() && fl.sumOf(s.points, first.includes).StoredCalls >= changes.MinBaselineCalls
	}
	if 2*len(together) <= tally.Count(fl.service(first.service).peers, isBusy) {
		return false
	}
	areSeveral := len(together) > 1
	servesOthers := false
	for _, e := range together {
		added, isKnown := fl.delayOfOthers(e)
		if isKnown && added >= minRelevantShare*e.addedPerCall() {
			return false
		}
		// A lock or a plan slows the statements of one caller, whose requests then wait for its pool.
		isTelling := areSeveral || e.dependency.Kind != rollups.Database
		servesOthers = servesOthers || isKnown && isTelling
	}
	if areSeveral && servesOthers {
		return true
	}
	return (areSeveral || servesOthers) && sm.isSlowItself(first)
}

// addedPerCall returns the seconds that the calls of a condition have lost on average.
func (e *condition) addedPerCall() float64 {
	return e.during.Excess(&e.usual, tally.Time) / max(e.during.Calls, 1)
}

// delayOfOthers returns the seconds that a call has lost in the time of a condition, if another service makes it to the
// same dependency. A callee's own spans stand for all its callers.
func (fl *fleet) delayOfOthers(e *condition) (added float64, isKnown bool) {
	if e.wait != nil {
		return e.addedPerCall() - (e.wait.Now - e.wait.Before), true
	}
	var seconds, calls, stored float64
	for _, s := range fl.callsTo(e.dependency, derived.NoStage) {
		if s.service != e.service && s.isOfCalls() && !isLocal(e.dependency) {
			during := fl.sumOf(s.points, e.includes)
			seconds += fl.addedTime(s, e)
			calls += during.Calls
			stored += during.StoredCalls
		}
	}
	return seconds / max(calls, 1), stored >= changes.MinBadCalls
}

// isSlowItself reports whether the service of a condition works more slowly in its time, or accepts its requests later.
func (sm *sample) isSlowItself(e *condition) bool {
	j := newJudge(sm, e)
	isSlowed := func(p place) bool {
		return (p.Origin == Own || p.callee == e.service) && j.hasSlowed(p, e.addedPerCall())
	}
	return isSlowed(place{Origin: Own, service: e.service}) || slices.ContainsFunc(sm.waits, isSlowed)
}

// isStalledAt reports whether a service is stalled in the time of a span, and no other fault explains that span.
func (sm *sample) isStalledAt(service traffic.Service, s *span) bool {
	isThen := func(e *condition) bool { return e.includes(s.step) }
	explains := func(e *condition) bool { return isThen(e) && e.hasCall(s) }
	return slices.ContainsFunc(sm.stalls, func(one stall) bool {
		return one.service == service && slices.ContainsFunc(one.calls, isThen) && !slices.ContainsFunc(one.faults, explains)
	})
}

// hasCall reports whether a span is known to be one of the calls of a subject to its dependency.
func (s *subject) hasCall(call *span) bool {
	if s.role == answered {
		return call.place.service == s.service && nodeOf(call.place.callee) == s.dependency
	}
	return call.service == s.service && call.address.Value == s.address
}

// withStall moves a verdict on lost time to the stalled service that makes the calls or gets them. ok is false if there
// is none.
func (sm *sample) withStall(v verdict) (_ verdict, ok bool) {
	switch {
	case v.Origin == Wait && sm.isStalledAt(v.callee, v.at):
		v.service = v.callee
		v.at = cmp.Or(v.at.callee(), v.at)
	case sm.isStalledAt(v.service, v.at):
		v.at = v.at.requestIn(v.service)
	default:
		return v, false
	}
	v.place = place{Origin: Own, service: v.service}
	v.isStall = true
	return v, true
}

// requestIn returns the first span in a service of the request that s belongs to.
func (s *span) requestIn(service traffic.Service) *span {
	for s.parent != nil && (s.service != service || !s.isOuter()) {
		s = s.parent
	}
	return s
}

// stalledCalls returns the dependencies that only seem slow, because the service of a group is stalled.
func (g *group) stalledCalls() (names []string) {
	for _, e := range g.symptoms {
		isOfStall := e.verdict != nil && e.verdict.isStall
		if isOfStall && e.service == g.lead().service && e.isOfCalls() {
			names = append(names, words.DependencyLabel(e.dependency))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
