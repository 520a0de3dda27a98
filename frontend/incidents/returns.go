package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// A fault that returns before its incident is resolved stays that incident. Each earlier spell keeps its finding in a
// record of its own. The first minutes of a return may be too vague to tell it from another fault, so it can be undone.

// returnsAs reports whether a finding at a time is the fault of an incident that has ended, but is not resolved yet.
// Without a pause, the detection has parted the two because the second is another fault, or sharply worse.
func (r *record) returnsAs(f *findings.Finding, at int64, within time.Duration) bool {
	pause := elapsed(r.Finding.Until, f.Since)
	if !r.isOpen() || r.Finding.Until == 0 || pause < -precision {
		return false
	}
	if (r.Provisional || f.Provisional) && r.sharesCondition(f) { // neither says enough to tell two faults apart
		return true
	}
	return pause > 0 && (pause <= within || r.hasOpenCondition()) && r.mayHaveFaultOf(f, at)
}

// mayHaveFaultOf reports whether a finding has the place, kind and cause of an incident, as far as it shows them by a time.
func (r *record) mayHaveFaultOf(f *findings.Finding, at int64) bool {
	if !r.hasPlaceOf(f) || f.Environment != r.Finding.Environment {
		return false
	}
	like := likenessOf(r.Finding, f)
	// The alert of a higher severity could not be undone.
	isWorse := rankOf(f.Severity) > max(rankOf(r.Finding.Severity), rankOf(findings.Severity(r.Labels[receivers.SeverityLabel])))
	return like == alike || like == unconfirmed && !isSettled(f, at) && !isWorse
}

// isSettled reports whether more calls are unlikely to change what a finding at a time says.
func isSettled(f *findings.Finding, at int64) bool {
	return f.Until != 0 || elapsed(f.Since, at) > settlesAfter
}

// beginSpell stores the finding of an incident apart, before that of its return replaces it.
func (s *state) beginSpell(r *record) {
	spell := *r
	spell.ID, spell.PartOf = s.newID(r.Finding), r.ID
	spell.Since, spell.Until = r.Finding.Since, r.Finding.Until
	spell.Notified = 0
	spell.Labels = nil
	spell.Earlier = nil
	spell.Owners = nil
	spell.Conditions = nil
	s.Incidents = append(s.Incidents, &spell)
	r.Quiet = 0
}

// withSpells returns the finding of an incident as people read it: from its first start, and with all its harm.
func (s *state) withSpells(r *record) *findings.Finding {
	f := r.Finding
	measuredFrom := r.earliestSince()
	for _, spell := range slices.Backward(s.Incidents) {
		switch {
		case spell.PartOf != r.ID || spell.Retracted:
		case measuredFrom < spell.end(): // the detection has joined them since
			f = f.From(spell.Since)
		default:
			f = f.After(spell.Finding)
			measuredFrom = spell.earliestSince()
		}
	}
	return f
}

// worstSeverities returns the highest severity of the spells of each incident that has several, by its ID.
func (s *state) worstSeverities() map[string]findings.Severity {
	worst := map[string]findings.Severity{}
	for _, r := range s.Incidents {
		if r.PartOf != "" {
			worst[r.PartOf] = findings.Minor
		}
	}
	for _, r := range s.Incidents {
		id := cmp.Or(r.PartOf, r.ID)
		if worst[id] != "" && !r.Retracted && rankOf(r.Finding.Severity) > rankOf(worst[id]) {
			worst[id] = r.Finding.Severity
		}
	}
	return worst
}

// joinSpells prepares the incidents that have returned for an answer. The state must not be stored afterwards.
func (s *state) joinSpells() {
	worst := s.worstSeverities()
	for _, r := range s.Incidents {
		if r.Since < r.Finding.Since {
			r.Returned = r.Finding.Since
			r.worst = worst[r.ID]
			r.Finding = s.withSpells(r)
		}
	}
}

// listed returns an incident with its highest severity. The record keeps the present one, which reviews and alerts need.
func (r *record) listed() Incident {
	r.Finding.Describe(time.Now())
	i := r.Incident
	i.Owner = r.ownerLabels(blameOf(r.labels()))
	if r.worst != "" {
		i.Finding = r.Finding.Copy()
		i.Finding.Severity = r.worst
		if r.worst != findings.Minor {
			i.Finding.WhyMinor = nil
		}
	}
	i.Finding = r.answered(i.Finding, alertEnvironment(i.Finding))
	return i
}

// undoReturns takes back the recent returns that their current findings show to be other faults, or to have had no pause. It
// reports whether there were any.
func (s *state) undoReturns(current map[*record]*findings.Finding, at int64) (undone bool) {
	for r, f := range current {
		if !r.isOpen() || r.Reduced == Deleted || !r.mayBeOtherFault() {
			continue
		}
		spell := s.find(func(o *record) bool { return o.PartOf == r.ID })
		if spell == nil {
			continue
		}
		isJoined := current[spell] == nil && f.Since <= spell.Since
		if isJoined || !f.Provisional && !spell.Provisional && !spell.mayHaveFaultOf(f, at) {
			s.restoreSpell(r, spell)
			undone = true
		}
	}
	return undone
}

// mayBeOtherFault reports whether the return of an incident can still be taken back. Without an explanation it can
// at any time, unless it has woken somebody.
func (r *record) mayBeOtherFault() bool {
	if r.Provisional {
		return r.Notified <= r.Finding.Since
	}
	return !isSettled(r.Finding, r.Seen)
}

// restoreSpell is the reverse of beginSpell.
func (s *state) restoreSpell(r, spell *record) {
	r.replace(spell.Finding, &observation{at: time.UnixMilli(spell.Seen)})
	r.Namespaces = spell.Namespaces
	r.AffectedIn = spell.AffectedIn
	r.Sidecars = spell.Sidecars
	r.Reduced = spell.Reduced
	r.Recompute = spell.Recompute
	r.FoundSince = spell.FoundSince
	r.Quiet = spell.Quiet
	s.Incidents = slices.DeleteFunc(s.Incidents, func(o *record) bool { return o == spell })
}
