package incidents

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// This file decides what an incident takes from a new form of its finding, and what it keeps.

// fixedAfter is the age from which the start of an incident stays. By then people have quoted it, and have looked for
// what changed at that time.
const fixedAfter = 5 * time.Minute

// grow gives an incident the conditions of its finding in current. It reports whether it has taken its words too.
func (s *state) grow(r *incident, current map[*incident]*findings.Finding, o *observation) (isRevised bool) {
	f := current[r]
	r.Lasted = cmp.Or(f.Until, o.now())
	r.Retracted = r.Retracted && r.isFalseAlarm()
	r.Finding.Environment = f.Environment // see mayContinueAs
	f = r.withKnownCause(f)
	if r.isBetterThan(f) {
		r.takeHarmOf(f, o)
		r.Rival = f.Incident
		return false
	}
	r.Rival = ""
	next := withSeverity(f.From(s.startOf(r, f, o.now())), r.Finding.Severity)
	if next.Since < f.Since && r.Finding.Baseline != nil { // the detection has taken its first minutes for normal
		next.Baseline = r.Finding.Baseline
		next.Normal = r.normalFor(f)
	}
	if r.keepsCallers(f, o.now()) {
		next = next.WithSuffering(r.Finding.Suffering)
	}
	next = r.withKnownAffected(next)
	known := r.Finding.Harm
	if r.Since == r.Finding.Since { // or else it is that of an earlier spell
		r.Since = next.Since
	}
	if r.Notified == 0 {
		r.AlertSince = r.Since
	}
	r.replace(next, o)
	r.FoundSince = f.Since
	s.dropEarlierHarm(r, current, known)
	return true
}

// replace sets the finding of an incident.
func (r *incident) replace(f *findings.Finding, o *observation) {
	earlier := r.Namespaces
	r.Namespaces = map[string][]string{}
	for _, name := range servicesOf(f) {
		r.Namespaces[name] = o.namespacesOf(name, f, earlier[name])
	}
	affectedIn := map[string][]string{}
	for _, name := range f.Affected.Named() {
		affectedIn[name] = o.namespacesOf(name, f, r.AffectedIn[name])
	}
	r.AffectedIn = affectedIn
	r.Finding, r.Key = f.Copy(), f.Incident
	r.Sidecars = maps.Clone(f.Sidecars)
	r.Finding.IncidentID = cmp.Or(r.PartOf, r.ID)
	r.Standing = &r.Finding.Standing
	r.Hourly = f.Hourly
	r.OngoingTitle = ""
	r.Provisional = f.Provisional
	r.addConditions(f.Conditions)
	r.addEntries(o, earlier)
	r.Seen, r.Lasted = o.now(), cmp.Or(f.Until, o.now())
	r.Reduced, r.Recompute = "", false
	r.Counts = nil
	if !r.isOpen() && f.Until != 0 {
		r.Until = f.Until
		if r.isDisplaced() { // its end is known after all
			r.Outcome = ""
		}
	}
}

// withKnownCause returns a new form of an incident's finding. If only its cause has not been read this time, it gets
// the one that the incident has.
func (r *incident) withKnownCause(f *findings.Finding) *findings.Finding {
	old := r.Finding
	isAlike := f.ID == old.ID && f.Origin == old.Origin && f.Provisional == old.Provisional
	hasHarm := f.Harm != nil || old.Harm == nil
	if r.knowsMoreThan(f) && isAlike && hasHarm {
		return f.WithCauseOf(old, slices.Collect(maps.Keys(r.Namespaces)))
	}
	return f
}

// withKnownAffected returns a new form of an incident's finding, which still says whom it has hit if this round has
// read less. A finding in another place may have hit others.
func (r *incident) withKnownAffected(f *findings.Finding) *findings.Finding {
	old := r.Finding
	if f.Affected == nil && f.ID != old.ID {
		return f
	}
	f = f.Copy()
	f.Affected = f.Affected.Replacing(old.Affected)
	return f
}

// knowsMoreThan reports whether the traces of an incident have been read, and those of a new form have not.
func (r *incident) knowsMoreThan(f *findings.Finding) bool {
	return f.CauseUnread && !r.Finding.CauseUnread && r.Reduced == ""
}

// takeHarmOf gives an incident the conditions and the severity of a finding, but not its text.
func (r *incident) takeHarmOf(f *findings.Finding, o *observation) {
	r.addConditions(f.Conditions)
	r.addEntries(o, r.Namespaces)
	r.Finding = withSeverity(r.Finding, f.Severity)
	r.Standing = &r.Finding.Standing
}

// withSeverity returns a finding that has at least a severity. That of an incident never falls: its conditions may have
// left the hours that a detection reads, or an earlier release has judged it.
func withSeverity(f *findings.Finding, least findings.Severity) *findings.Finding {
	if rankOf(f.Severity) >= rankOf(least) {
		return f
	}
	f = f.Copy()
	f.Severity = least
	f.WhyMinor = nil
	f.Standing = f.Standing.Raised()
	return f
}

// isBetterThan reports whether a new form of its finding would make the card of an incident worse.
func (r *incident) isBetterThan(f *findings.Finding) bool {
	old := r.Finding
	switch {
	case f.Provisional && !missesCalls(f) && f.Standing.Score == 0: // its spans are gone, and only the stored condition shows it
		return true
	case r.knowsMoreThan(f) && f.Kind == old.Kind && old.Example != nil:
		return true
	case r.Reduced == Deleted, f.EndsEnvironment, r.Provisional, f.Place != nil && !r.hasPlaceOf(f):
		return false
	case f.Provisional, old.Place != nil && f.Place == nil && f.Until != 0:
		return true
	case r.Reduced == "" && old.Until != 0 && f.Until == old.Until && elapsed(f.Since, old.Since) > settlesAfter: // it counts another time too
		return true
	case rankOf(f.Severity) > rankOf(old.Severity): // its alert must rise, whatever the card loses
		return false
	case old.Example != nil && f.Example == nil && f.Kind != findings.Silent && f.Normal == nil: // its spans were not read
		return true
	case f.Until == 0 && old.Until == 0 && !r.hasPlaceOf(f) && isSettled(old, r.Seen): // one other sample of traces is no reason to move the blame
		return r.Rival != f.Incident
	}
	return f.ID != old.ID && f.Since > r.foundSince() && rankOf(f.Severity) < rankOf(old.Severity) // the aftermath of an outage
}

// normalFor returns the normal call of an incident, unless a finding is about other calls.
func (r *incident) normalFor(f *findings.Finding) *findings.Example {
	if r.Finding.Normal == nil || r.Finding.ID != f.ID {
		return f.Normal
	}
	return r.Finding.Normal
}

// keepsCallers reports whether the affected callers of an incident stay, even if a finding at a time lacks them. They
// have suffered, although their trouble may have become their baseline, or a part of a later incident.
func (r *incident) keepsCallers(f *findings.Finding, at int64) bool {
	return r.hasPlaceOf(f) && isSettled(r.Finding, r.Seen) && elapsed(r.Finding.Since, at) >= fixedAfter && at >= r.Seen
}

// startOf returns the start that an incident has at a time, with a new form of its finding.
func (s *state) startOf(r *incident, f *findings.Finding, at int64) int64 {
	old := r.Finding
	isReached := func(earlier *incident) bool {
		return earlier != r && earlier.isReachedBy(f) && intersect(earlier.Finding.Services(), f.Services())
	}
	reachesBack := elapsed(f.Since, old.Since) > precision && slices.ContainsFunc(s.Incidents, isReached)
	if reachesBack || elapsed(old.Since, max(at, r.Seen)) >= fixedAfter {
		return old.Since
	}
	return f.Since
}

// startOfNew returns the start for a finding that continues no incident. It is after the incidents that the finding
// includes.
func (s *state) startOfNew(f *findings.Finding, current map[*incident]*findings.Finding) int64 {
	since := f.Since
	for _, r := range s.includedIn(f, current) {
		since = max(since, r.end())
	}
	return since
}

// includedIn returns the incidents that a finding reaches back into: those of the same calls that have ended, and have
// no finding of their own in current.
func (s *state) includedIn(f *findings.Finding, current map[*incident]*findings.Finding) (included []*incident) {
	for _, r := range s.Incidents {
		old := r.Finding
		isInPlace := r.hasPlaceOf(f) && old.Environment == f.Environment && old.Kind == f.Kind
		if isInPlace && current[r] == nil && r.isReachedBy(f) && !affectOtherCalls(old, f) {
			included = append(included, r)
		}
	}
	return included
}

// dropEarlierHarm takes from an incident the harm of those that its finding in current includes, but keeps the known harm.
func (s *state) dropEarlierHarm(r *incident, current map[*incident]*findings.Finding, known *findings.Harm) {
	f := current[r]
	for _, earlier := range s.includedIn(f, current) {
		if earlier.isWithin(f.Since, r.Finding.Since) && earlier.PartOf != r.ID { // withSpells adds up its own spells
			r.Finding.Harm = r.Finding.Harm.Minus(earlier.Finding.Harm, known)
		}
	}
}

// isWithin reports whether the finding of an incident that has ended lies between two times.
func (r *incident) isWithin(from, to int64) bool {
	return elapsed(r.Finding.Since, from) <= precision && elapsed(to, r.end()) <= precision
}

// isReachedBy reports whether a finding goes on after the end of an incident, and reaches back into its time.
func (r *incident) isReachedBy(f *findings.Finding) bool {
	return !r.isDisplaced() && !r.isAbsorbed() && elapsed(f.Since, r.end()) > precision && (f.Until == 0 || f.Until > r.end())
}
