package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// A fault that returns before its incident is resolved stays that incident. Each earlier spell keeps its finding in a
// incident of its own, which has PartOf.

// keepSpell stores the finding of an incident apart, before that of its return replaces it.
func (s *state) keepSpell(r *incident) {
	spell := *r
	spell.ID, spell.PartOf = s.newID(r.Finding), r.ID
	spell.Since, spell.Until = r.Finding.Since, r.Finding.Until
	spell.Notified = 0
	spell.Labels = nil
	spell.Earlier = nil
	spell.Events = nil
	spell.Owners = nil
	spell.Conditions = nil
	s.Incidents = append(s.Incidents, &spell)
	r.Quiet = 0
}

// withSpells returns the finding of an incident as people read it: from its first start, with all its harm, and
// with its highest severity.
func (s *state) withSpells(r *incident) *findings.Finding { return s.afterSpells(r, r.Finding) }

// hasLaterSpellIn reports whether the fault of a spell has returned by the end of a period.
func (s *state) hasLaterSpellIn(r *incident, p findings.Period) bool {
	isLater := func(o *incident) bool {
		return cmp.Or(o.PartOf, o.ID) == r.PartOf && o.Finding.Since > r.Finding.Since && o.overlaps(p) && o.isShown()
	}
	return r.PartOf != "" && s.find(isLater) != nil
}

// spellsBefore returns the earlier spells of an incident, the latest first. r may itself be a spell.
func (s *state) spellsBefore(r *incident) (spells []*incident) {
	for _, o := range slices.Backward(s.Incidents) {
		if o.PartOf == cmp.Or(r.PartOf, r.ID) && !o.Retracted && (r.PartOf == "" || o.Since < r.Since) {
			spells = append(spells, o)
		}
	}
	return spells
}

// afterSpells adds the earlier spells of r to a form of its finding.
func (s *state) afterSpells(r *incident, f *findings.Finding) *findings.Finding {
	measuredFrom := r.earliestSince()
	for _, spell := range s.spellsBefore(r) {
		if measuredFrom < spell.end() { // the detection has joined them since
			f = f.From(spell.Since)
		} else {
			f = f.After(spell.Finding)
			measuredFrom = spell.earliestSince()
		}
		if worse := withSeverity(f, spell.Finding.Severity); worse != f {
			worse.LatestSeverity = r.Finding.Severity
			f = worse
		}
	}
	return f
}

// joinSpells prepares the incidents that have returned for an answer. The state must not be stored afterwards.
func (s *state) joinSpells() {
	for _, r := range s.Incidents {
		if r.Since < r.Finding.Since {
			r.Returned = r.Finding.Since
			r.Finding = s.withSpells(r)
		}
	}
}

// listed returns an incident for an answer.
func (r *incident) listed() Incident {
	r.Finding.Describe(time.Now())
	i := r.Incident
	i.Owner = r.ownerLabels(blameOf(r.labels()))
	i.Finding = r.answered(i.Finding, alertEnvironment(i.Finding))
	return i
}

// restoreSpell is the reverse of keepSpell.
func (s *state) restoreSpell(r, spell *incident) {
	r.replace(spell.Finding, &observation{at: time.UnixMilli(spell.Seen)})
	r.Namespaces = spell.Namespaces
	r.AffectedIn = spell.AffectedIn
	r.Sidecars = spell.Sidecars
	r.Reduced = spell.Reduced
	r.Recompute = spell.Recompute
	r.FoundSince = spell.FoundSince
	r.Quiet = spell.Quiet
	s.Incidents = slices.DeleteFunc(s.Incidents, func(o *incident) bool { return o == spell })
}
