package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// This file is the state machine of incidents. Rounds run it on the stored state, and readers on their copy of that.
//
//	                    grows
//	                    ┌───┐    its conditions stop             ends, or merges
//	    begins          ▼   │   ────────────────────►          ────────────────►
//	  ───────────►     ongoing                          over                     resolved
//	                            ◄────────────────────
//	                                   returns
//
// An incident is a set of conditions. Each observation has a finding for each set that belongs together, and assign.go
// gives it to the incident that has those conditions. The events then follow from who got what:
//
//	grows    An incident has a finding. It takes its conditions and its words (revise.go), and keeps its ID.
//	returns  A finding has no incident, and is the fault of one that is over but not resolved.
//	splits   What was taken for a return turns out to be another fault, which then begins.
//	begins   Any other finding has no incident.
//	merges   An incident has no finding, and its service is a part of another incident.
//	ends     An incident has had no ongoing finding for findings.resolve_after, and its conditions have had their all-clear.
//
// No event removes an incident or changes its ID. alerts.go derives the alerts from the result.

const (
	// unsureFor is how long an incident stays open if it is missing only from answers that may have left it out.
	unsureFor = time.Hour
	// normalAfter is the age from which a finding can vanish because it has become its own baseline.
	normalAfter = 23 * time.Hour
	// minWorsening is the factor by which the figure of an incident must exceed that of the one before, to be its worse
	// form. It is far below that of the detection, because the first minute is only partly worse.
	minWorsening = 1.5
)

// advance applies an observation, and returns the incidents that have taken the words of a finding.
func (s *state) advance(o *observation) (revised map[*incident]bool) {
	s.updateConditions(o)
	current, unassigned := s.assign(o)
	if s.split(current, o) {
		current, unassigned = s.assign(o)
	}
	revised = map[*incident]bool{}
	for _, r := range s.Incidents {
		if current[r] != nil {
			revised[r] = s.grow(r, current, o)
		}
	}
	slices.SortStableFunc(unassigned, byAdmission)
	for _, f := range unassigned {
		if r := s.admit(f, current, o); r != nil {
			r.FoundSince = f.Since
			current[r], revised[r] = f, true
			s.dropEarlierHarm(r, current, nil)
		}
	}
	if !o.partial && !o.cut { // or else a finding may only have been missed
		s.mergeIntoPlaces(current)
		s.retract(current, o)
	}
	for _, r := range s.Incidents {
		if r.isOpen() && !o.onDemand { // a reader asks for only some time and environments
			s.endIfOver(r, current[r], o)
		}
	}
	s.linkWorsenings(current)
	return revised
}

// byAdmission puts the findings that have ended in the order of time, so that a later one can be a return. The worst of
// the others go first, because there may not be room for all.
func byAdmission(a, b *findings.Finding) int {
	if a.Until != 0 && b.Until != 0 {
		return cmp.Compare(a.Since, b.Since)
	}
	return cmp.Or(cmpbool.FalseFirst(a.Until == 0, b.Until == 0), worstFirst(a, b))
}

// admit returns the incident that returns or begins with a finding, or nil if the finding gets none.
func (s *state) admit(found *findings.Finding, current map[*incident]*findings.Finding, o *observation) *incident {
	// One incident can have the conditions of several entries, and each has a finding while none is explained.
	hasItsHarm := func(r *incident) bool {
		return found.Provisional && r.sharesCondition(found) && r.bondTo(found, o) != unrelated
	}
	if r := s.find(hasItsHarm); r != nil {
		r.takeHarmOf(found, o)
		return nil
	}
	f := found.From(s.startOfNew(found, current))
	isOwnGap := !o.onDemand && (s.Downtime.explains(f, o.at) || s.Deleted.explains(f, o.at))
	isPast := f.Until != 0 && (isOwnGap || o.onDemand || elapsed(f.Until, o.now()) > o.hold) // nobody is notified
	r := s.find(func(r *incident) bool { return r.returnsAs(f, o) })
	isNew := !o.onDemand && (r == nil || !r.isOpen())
	switch {
	case isNew && (f.Until == 0 && isOwnGap || f.Until != 0 && f.Until <= s.Dropped || o.mayNotHaveRead(f)):
		return nil
	case r != nil && (!isNew || isPast || s.open() < maxOpen):
		isPast = isPast && !r.isOpen()
		s.keepSpell(r)
		r.Until = 0
		r.replace(f, o)
	case o.onDemand, isPast:
		r = s.begin(f, o)
	default:
		return s.beginWithinLimit(f, o)
	}
	if isPast {
		r.Until = f.Until
	}
	return r
}

// begin opens an incident.
func (s *state) begin(f *findings.Finding, o *observation) *incident {
	r := &incident{ID: s.newID(f), Since: f.Since, Opened: o.now(), AlertSince: f.Since, OnDemand: o.onDemand}
	r.replace(f, o)
	s.Incidents = append(s.Incidents, r)
	return r
}

// returnsAs reports whether a finding is the fault of an incident that is over. Without a pause, the detection has
// parted the two because the second is another fault, or sharply worse.
func (r *incident) returnsAs(f *findings.Finding, o *observation) bool {
	pause := elapsed(r.Finding.Until, f.Since)
	mayReturn := r.isOpen() || r.Opened == o.now() // the past gets the IDs that it would have had at its time
	switch {
	case !mayReturn || r.PartOf != "" || r.Finding.Until == 0 || pause < -precision:
		return false
	case r.isOpen() && (r.Provisional || f.Provisional) && r.sharesCondition(f): // same paging condition and no known cause, so one page is enough
		return true
	}
	isBeforeAllClear := r.hasOpenCondition() || r.sharesCondition(f)
	return pause > 0 && (pause <= o.hold || isBeforeAllClear) && r.mayHaveFaultOf(f, o.now())
}

// split takes back the recent returns that their findings now show to be other faults, or to have had no pause. It
// reports whether there were any.
func (s *state) split(current map[*incident]*findings.Finding, o *observation) (isUndone bool) {
	for r, f := range current {
		// Without an explanation a return can be taken back at any time, unless it has woken somebody.
		isRecent := r.Provisional && r.Notified <= r.Finding.Since || !r.Provisional && !isSettled(r.Finding, r.Seen)
		spell := s.find(func(o *incident) bool { return o.PartOf == r.ID })
		if !r.isOpen() || r.Reduced == Deleted || !isRecent || spell == nil {
			continue
		}
		hadNoPause := current[spell] == nil && f.Since <= spell.Since
		if hadNoPause || !f.Provisional && !spell.Provisional && !spell.mayHaveFaultOf(f, o.now()) {
			s.restoreSpell(r, spell)
			isUndone = true
		}
	}
	return isUndone
}

// mergeIntoPlaces resolves the incidents that the one of a node or a zone has taken in. They need not wait, because
// their alerts go on for it: see standsInFor.
func (s *state) mergeIntoPlaces(current map[*incident]*findings.Finding) {
	for _, r := range s.Incidents {
		if !r.isOpen() || current[r] != nil {
			continue
		}
		if place := s.placeWith(r); current[place] != nil {
			r.MergedInto = place.ID
			r.resolve(Merged)
		}
	}
}

// retract marks the incidents about missing calls that were not found again, after spans of their time had arrived.
func (s *state) retract(current map[*incident]*findings.Finding, o *observation) {
	for _, r := range s.Incidents {
		began := func(p findings.Period) bool {
			return r.Finding.Since >= p.Start.UnixMilli() && r.Finding.Since < p.End.UnixMilli()
		}
		mayBeFalse := missesCalls(r.Finding) && !r.Hourly && !r.hasOpenCondition()
		if current[r] == nil && mayBeFalse && len(o.failed) == 0 && slices.ContainsFunc(o.late, began) {
			r.Retracted = true
		}
	}
}

// endIfOver resolves an open incident whose problem has not been seen for long enough. f is its finding, or nil.
func (s *state) endIfOver(r *incident, f *findings.Finding, o *observation) {
	hasVanished := f == nil && r.Finding.Until == 0
	wait := o.hold
	switch {
	case f != nil && f.Until == 0:
		r.Quiet = 0
		return
	case hasVanished && o.failed[r.Finding.Environment] != nil:
		return
	case hasVanished && (o.partial || o.cut):
		wait = unsureFor
	}
	r.Quiet = cmp.Or(r.Quiet, o.now())
	switch {
	case elapsed(r.Quiet, o.now()) < wait, s.awaitsAllClear(r):
	case hasVanished:
		s.endVanished(r, o)
	default:
		r.resolve(r.outcomeOfConditions())
	}
}

// endVanished resolves an incident that is no longer found, although it was never seen to end.
func (s *state) endVanished(r *incident, o *observation) {
	host := s.find(func(other *incident) bool { return other.tookIn(r) && r.isEarlyViewOf(other) })
	goesOn := func(other *incident) bool { return other.tookIn(r) && other.end() == 0 && other.Quiet == 0 }
	switch {
	case r.Retracted, r.Reduced == Deleted:
		r.resolve(Withdrawn)
	case o.partial || o.cut || elapsed(r.Since, r.Lasted) >= normalAfter:
		r.resolve(Expired)
	case host != nil:
		r.MergedInto = host.ID
		r.resolve(Merged)
	case s.find(goesOn) != nil:
		r.resolve(Merged)
	case r.Finding.Kind == findings.Silent: // its calls have not returned, but may have been taken for moved
		r.resolve(Expired)
	default: // all spans were examined, and simply show no problem
		r.resolve("")
	}
}

// tookIn reports whether an incident has been found since another vanished, and includes the place of that one.
func (r *incident) tookIn(vanished *incident) bool {
	own, f := r.Finding, vanished.Finding
	includes := slices.Contains(own.Services(), f.Service) || r.Namespaces[f.Service] != nil || r.Key == vanished.Key
	return includes && r.isListed() && r.Seen > vanished.Seen && isIn(own, f.Environment) && coincide(own, f)
}

// isEarlyViewOf reports whether an incident only keeps a blame that the detection has given up, and nobody knows of it.
func (r *incident) isEarlyViewOf(host *incident) bool {
	isLinked := r.Previous != "" || r.Next != ""
	isAsSevere := rankOf(host.Finding.Severity) >= max(rankOf(r.Finding.Severity), rankOf(findings.Major))
	return !r.isTold() && !isLinked && isAsSevere && elapsed(r.Since, host.Since) <= settlesAfter
}

// resolve ends an incident. outcome is empty after a recovery.
func (r *incident) resolve(outcome Outcome) {
	r.Outcome = cmp.Or(outcome, r.Outcome)
	r.Until = max(r.Lasted, r.Since+1)
	r.endConditions()
	if r.Finding.Until == 0 { // it has vanished rather than ended
		r.Finding.Until, r.Finding.Standing = r.Until, r.Finding.Standing.Ended()
		r.Standing = &r.Finding.Standing
	}
}

// abandon ends the incidents of a tenant whose findings are no longer computed.
func (s *state) abandon(l limits.Findings) {
	for _, r := range s.Incidents {
		switch {
		case !r.isOpen():
		case r.Finding.Until != 0:
			r.resolve("")
		case l.Notify || l.Retention > 0: // it has had no spans for days
			r.resolve(Expired)
		default:
			r.resolve(Withdrawn)
		}
	}
	s.Examined = coverage{}
	s.Finished = 0
	s.Judged = 0
	s.Retried = 0
}

// linkWorsenings links the incidents that have just been found with those that they are a worse form of.
func (s *state) linkWorsenings(current map[*incident]*findings.Finding) {
	for _, r := range s.Incidents {
		if current[r] == nil || r.PartOf != "" || r.Previous != "" {
			continue
		}
		mild := s.find(func(o *incident) bool { return o.PartOf == "" && o.Next == "" && o.isListed() && o.worsensTo(r) })
		if mild != nil {
			mild.Next, r.Previous = r.ID, mild.ID
		}
	}
}

// worsensTo reports whether an incident has ended as a worse one began in its place.
func (r *incident) worsensTo(next *incident) bool {
	old, f := r.Finding, next.Finding
	pause := elapsed(r.end(), f.Since)
	if r.Key != next.Key || old.Environment != f.Environment || r.end() == 0 || f.Since <= old.Since || pause.Abs() >= settlesAfter {
		return false
	}
	switch {
	case affectOtherCalls(old, f), pause > 0 && areTwoFaults(old, f):
		return false
	case f.Severity != old.Severity:
		return rankOf(f.Severity) > rankOf(old.Severity)
	}
	return f.Kind == old.Kind && !missesCalls(f) && f.Now > minWorsening*old.Now
}
