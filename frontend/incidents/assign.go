package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cmpbool"
)

// This file gives each finding to the incident that has its conditions.

const (
	// settlesAfter is how long the start and the blame of a finding may move, as more calls show them.
	settlesAfter = 3 * time.Minute
	// sameStart is how far apart two kinds of findings in one place may begin, and still be one incident.
	sameStart = 10 * time.Minute
	// precision is that of the start and the end of a finding. Two faults in a row can share so much time.
	precision = time.Minute
)

// bond says what an incident and a finding have in common. The strongest is last.
type bond int

const (
	unrelated bond = iota
	// byHarm: the finding has nothing but harm at an entry, which the incident has explained before.
	byHarm
	// bySymptom: they share a condition. With more calls, the blame has moved between a caller and its callee.
	bySymptom
	// byFault: they are the same fault at other times. The detection has joined two spells, or no longer sees the start.
	byFault
	// byPlace: they blame the same place at the same time, but for other calls or another cause.
	byPlace
	// byOrigin: they arise in the same condition.
	byOrigin
	// byExplanation: the finding explains the harm for which the incident has no cause yet.
	byExplanation
)

// claim is a finding that may continue an incident.
type claim struct {
	*incident
	found *findings.Finding
	bond  bond
}

// assign returns the finding of each incident that has one, and the other findings. The strongest claims go first, so
// that no finding takes the incident of another.
func (s *state) assign(o *observation) (current map[*incident]*findings.Finding, unassigned []*findings.Finding) {
	unassigned = slices.DeleteFunc(slices.Clone(o.found), s.isHole)
	var claims []claim
	for _, r := range slices.Backward(s.Incidents) {
		for _, f := range unassigned {
			if b := r.bondTo(f, o); b != unrelated {
				claims = append(claims, claim{r, f, b})
			}
		}
	}
	slices.SortStableFunc(claims, claim.compare)
	current = map[*incident]*findings.Finding{}
	for _, c := range claims {
		if i := slices.Index(unassigned, c.found); i >= 0 && current[c.incident] == nil {
			current[c.incident] = c.found
			unassigned = slices.Delete(unassigned, i, i+1)
		}
	}
	return current, unassigned
}

func (r *incident) bondTo(f *findings.Finding, o *observation) bond {
	if !r.mayContinueAs(f, o.now()) {
		return unrelated
	}
	old := r.Finding
	beganTogether := r.startsApart(f) <= settlesAfter
	hasEnded := r.endsBefore(f, o.now())
	beginsLater := f.Since >= r.Opened && elapsed(max(old.Since, r.foundSince()), f.Since) > precision
	isSameFault := r.hasPlaceOf(f) && !areTwoFaults(old, f)
	sharesHarm := r.sharesCondition(f) && (!hasEnded || r.Provisional && r.isOpen())
	switch {
	case sharesHarm && f.Provisional && !r.Provisional:
		return byHarm
	case sharesHarm && r.Provisional && !f.Provisional && r.isOpen():
		return byExplanation
	case isSameFault && !hasEnded && !beginsLater:
		return byOrigin
	case isSameFault && (hasEnded || r.startsApart(f) < settlesAfter || !r.isOutdoneBy(f)):
		return byFault
	case sharesHarm && r.Provisional:
		return bySymptom
	case hasEnded || beginsLater:
		return unrelated
	case r.hasPlaceOf(f) && (r.startsApart(f) <= sameStart || haveSameKind(old, f)):
		return byPlace
	case beganTogether && (sharesHarm || shareSubject(old.MinorConditions(), f.MinorConditions())):
		return bySymptom
	}
	return unrelated
}

// compare puts the stronger claim first.
func (c claim) compare(o claim) int {
	return cmp.Or(
		cmp.Compare(o.bond, c.bond),
		cmp.Compare(c.untoldOfPlace(), o.untoldOfPlace()),
		cmpbool.FalseFirst(c.Finding.Environment != c.found.Environment, o.Finding.Environment != o.found.Environment),
		cmp.Compare(c.startsApart(c.found), o.startsApart(o.found)),
		cmpbool.FalseFirst(!areOneFault(c.Finding, c.found), !areOneFault(o.Finding, o.found)),
	)
}

// untoldOfPlace returns by how many ranks the finding of a node or a zone exceeds the alert of the incident. It continues
// the incident whose alert need not be replaced.
func (c claim) untoldOfPlace() int {
	if c.found.Place == nil {
		return 0
	}
	return max(rankOf(c.found.Severity)-rankOf(c.toldSeverity()), 0)
}

// mayContinueAs reports whether an incident has the environment and some of the time of a finding, and can take it.
func (r *incident) mayContinueAs(f *findings.Finding, now int64) bool {
	// They may share the minute in which one ends and the other begins.
	precedes := func(a, b *findings.Finding) bool {
		return a.Until != 0 && a.Since < b.Since && elapsed(b.Since, a.Until) <= precision && (b.Until == 0 || b.Until > a.Until)
	}
	during := findings.Period{Start: time.UnixMilli(f.Since), End: time.UnixMilli(cmp.Or(f.Until, now))}
	switch {
	case !r.overlaps(during), precedes(r.Finding, f), precedes(f, r.Finding) && r.startsApart(f) > precision:
		return false
	case f.Place != nil && r.Dismissed && !r.hasPlaceOf(f): // one team must not dismiss the fault of all
		return false
	case f.Until == 0 && !r.isOpen() && r.Until < now, r.isAbsorbed(): // it needs a new alert
		return false
	}
	// The calls or the blame may have moved. Release 0.3.0 has stored neither an environment nor a standing.
	return isIn(f, r.Finding.Environment) || isIn(r.Finding, f.Environment) || r.Finding.Environment == "" && r.Standing == nil
}

// isHole reports whether a finding only shows that the spans of another incident were deleted.
func (s *state) isHole(f *findings.Finding) (is bool) {
	if f.Until == 0 || !missesCalls(f) {
		return false
	}
	for _, r := range s.Incidents {
		if !r.overlaps(findings.Period{Start: time.UnixMilli(f.Since), End: time.UnixMilli(f.Until)}) {
			continue
		}
		if r.Key == f.Incident && missesCalls(r.Finding) {
			return false
		}
		is = is || r.Reduced == Deleted
	}
	return is
}

func (r *incident) startsApart(f *findings.Finding) time.Duration {
	return min(elapsed(r.Finding.Since, f.Since).Abs(), elapsed(r.foundSince(), f.Since).Abs())
}

// endsBefore reports whether a finding goes on after an incident was seen to end.
func (r *incident) endsBefore(f *findings.Finding, now int64) bool {
	switch {
	case r.end() == 0 || r.isDisplaced():
		return false
	case f.Until == 0:
		return r.end() < now
	}
	return elapsed(r.end(), f.Until) > precision
}

// hasPlaceOf reports whether a finding blames the same as an incident. Release 0.4.0 has named a service like its
// sidecar if only that sent spans.
func (r *incident) hasPlaceOf(f *findings.Finding) bool {
	owner := f.Sidecars[cmp.Or(r.Finding.Dependency, r.Finding.Service)]
	return r.Key == f.Incident || owner != "" && owner == cmp.Or(f.Dependency, f.Service)
}

func (r *incident) isOutdoneBy(f *findings.Finding) bool {
	return rankOf(f.Severity) > rankOf(r.Finding.Severity) || f.Standing.Score > r.Finding.Standing.Score
}
