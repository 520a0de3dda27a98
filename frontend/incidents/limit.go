package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

const (
	// maxOpen limits the open incidents of a tenant, and so its alerts.
	maxOpen = 100
	// keptWhole is how long after its end a major incident is not removed in favour of an older one that is more severe.
	keptWhole = 24 * time.Hour
)

var tooManyOpen = findings.NewLack(findings.LackIncidentLimit, "the limit on open incidents is reached, so lesser ones are neither listed nor sent")

// worstFirst orders the findings of all environments for their admission.
func worstFirst(a, b *findings.Finding) int {
	return cmp.Or(cmp.Compare(rankOf(b.Severity), rankOf(a.Severity)), findings.ByHarm(a, b))
}

// beginWithinLimit opens an incident, or continues the one that has lost its place. It returns nil if there is no room.
func (s *state) beginWithinLimit(f *findings.Finding, o *observation) *incident {
	displaced := s.find(func(r *incident) bool { return r.wasDisplacedAs(f) })
	switch {
	case !s.makeRoom(f, displaced):
		return nil
	case displaced == nil:
		return s.begin(f, o)
	}
	displaced.retireAlert()
	displaced.Until = 0
	displaced.Quiet = 0
	displaced.replace(f.From(displaced.Finding.Since), o)
	return displaced
}

// makeRoom reports whether a finding can have an open incident. At the limit it ends a lesser one. displaced is the
// incident of the finding if it has lost its place before, or else nil.
func (s *state) makeRoom(f *findings.Finding, displaced *incident) bool {
	if s.open() < maxOpen {
		return true
	}
	isOver := func(r *incident) bool {
		return r.isOpen() && r.Finding.Until != 0 && r.Quiet != 0 && !r.hasFiringCondition()
	}
	if over := s.find(isOver); over != nil {
		over.resolve("") // it only waited for a return of its problem
		return true
	}
	if displaced != nil && displaced.Dismissed && rankOf(f.Severity) <= rankOf(displaced.Finding.Severity) {
		return false
	}
	least := s.find(func(r *incident) bool { return r.isOpen() && r.Dismissed })
	if least == nil {
		least = s.leastBelow(f, displaced == nil && f.Until == 0)
	}
	if least == nil {
		return false
	}
	least.resolve(Displaced)
	return true
}

// leastBelow returns the least of the open incidents that are less than a finding, or nil. If the finding is news, an
// older or less harmful one of the same severity counts too, because people have already heard of it. A finding that
// was displaced is no news, or two would take turns.
func (s *state) leastBelow(f *findings.Finding, isNews bool) (least *incident) {
	for _, r := range s.Incidents {
		isLess := rankOf(r.Finding.Severity) < rankOf(f.Severity)
		if isNews && r.Finding.Severity == f.Severity {
			isLess = r.Finding.Since < f.Since || findings.ByHarm(f, r.Finding) < 0
		}
		if r.isOpen() && isLess && (least == nil || worstFirst(r.Finding, least.Finding) > 0) {
			least = r
		}
	}
	return least
}

func (r *incident) isDisplaced() bool { return !r.isOpen() && r.Outcome == Displaced }

// wasDisplacedAs reports whether an ongoing finding is the problem of a displaced incident.
func (r *incident) wasDisplacedAs(f *findings.Finding) bool {
	return r.isDisplaced() && f.Until == 0 && f.Since < r.Until && r.Key == f.Incident && r.Finding.Environment == f.Environment &&
		!affectOtherCalls(r.Finding, f)
}

// removable returns the incidents that may be removed to save bytes, in that order: the least severe first, and of
// those the oldest. The incidents of the last day go last unless they are minor, because the time before a removed one is
// a gap of the history.
func (s *state) removable(now time.Time) []*incident {
	all := slices.DeleteFunc(slices.Clone(s.Incidents), func(r *incident) bool { return r.isOpen() || r.isSent(now) })
	worst := map[string]findings.Severity{} // of the spells of an incident
	for _, r := range s.Incidents {
		if id := cmp.Or(r.PartOf, r.ID); !r.Retracted && rankOf(r.Finding.Severity) > rankOf(worst[id]) {
			worst[id] = r.Finding.Severity
		}
	}
	worth := func(r *incident) int {
		severity := cmp.Or(worst[cmp.Or(r.PartOf, r.ID)], findings.Minor)
		if severity != findings.Minor && now.Sub(time.UnixMilli(r.Until)) < keptWhole {
			return rankOf(findings.Critical) + 1 + rankOf(severity)
		}
		return rankOf(severity)
	}
	slices.SortStableFunc(all, func(a, b *incident) int { return cmp.Compare(worth(a), worth(b)) })
	return all
}
