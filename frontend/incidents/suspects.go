package incidents

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

// troubleKinds has the kinds of conditions that confirm each trouble of the map.
var troubleKinds = map[string][]findings.Kind{
	servicemap.Failing: {findings.Errors},
	servicemap.Slower:  {findings.Slow, findings.Creep, findings.Calls},
}

// omissions are the lacks that leave out whole incidents, beside those of failuresOf.
var omissions = []findings.LackKind{findings.LackEnvironmentFailed, findings.LackEnvironmentsOmitted, findings.LackIncidentLimit}

// Confirm gives the suspects of a map or a list the state of the incidents that a request finds: their trouble goes on,
// has ended, or is none. It reads nothing without suspects. Unless examine is set, it may return ErrGap. k may be nil.
func (k *Keeper) Confirm(ctx context.Context, source frontend.Counter, id tenant.ID, r findings.Request, suspects []servicemap.Suspect, examine bool) error {
	if len(suspects) == 0 {
		return nil
	}
	a, err := k.findings(ctx, source, id, r, nil, examine)
	if err != nil {
		return err
	}
	hasAll := !a.Unchecked && !a.crowded && len(failuresOf(&a.Answer)) == 0 && !slices.ContainsFunc(omissions, a.Lacks.Has)
	held := map[*findings.Finding][]conditions.Minor{}
	for _, f := range a.Findings {
		held[f] = f.MinorConditions()
	}
	for _, s := range suspects {
		for _, trouble := range slices.Clone(s.Trouble) {
			var spells []servicemap.Ended
			for _, f := range a.Findings {
				if spell, ok := spellOf(s, trouble, f, held[f]); ok {
					spells = append(spells, spell)
				}
			}
			goesOn := slices.ContainsFunc(spells, func(e servicemap.Ended) bool { return e.Until == 0 })
			switch {
			case goesOn, !hasAll: // an incident that is missing may go on
			case len(spells) == 0:
				s.Acquit(trouble)
			default:
				s.Ended = append(s.Ended, worstAndLast(spells)...)
			}
		}
	}
	return nil
}

// spellOf returns the time in which a suspect has had a trouble as a part of a finding. Until is 0 if that goes on.
func spellOf(s servicemap.Suspect, trouble string, f *findings.Finding, held []conditions.Minor) (spell servicemap.Ended, ok bool) {
	spell = servicemap.Ended{Trouble: trouble, Since: f.Since}
	goesOn := false
	for _, c := range held {
		isOfKind := slices.Contains(troubleKinds[trouble], findings.Kind(c.Kind))
		if isOfKind && slices.ContainsFunc(s.Of, func(calls servicemap.Calls) bool { return isOf(c, calls) }) {
			ok = true
			goesOn = goesOn || c.Until == 0
			spell.Until = max(spell.Until, c.Until)
		}
	}
	if goesOn || f.Until != 0 {
		spell.Until = f.Until
	}
	wasCalmBefore := f.Kind != findings.Errors || f.Before < servicemap.SteadyFailures
	if trouble == servicemap.Failing && s.HasFailedBefore() && !wasCalmBefore { // the end of a spike is no recovery
		spell.Until = 0
	}
	return spell, ok
}

func isOf(c conditions.Minor, calls servicemap.Calls) bool {
	calls.Service = cmp.Or(calls.Service, c.Service)
	return c.Overlaps(conditions.Subject(calls)) && (calls.Peer == "" || calls.Peer == c.Peer)
}

// worstAndLast returns the first of one or more spells, and the latest if that is after it.
func worstAndLast(spells []servicemap.Ended) []servicemap.Ended {
	last := slices.MaxFunc(spells, func(a, b servicemap.Ended) int { return cmp.Compare(a.Since, b.Since) })
	if last.Since < spells[0].Until {
		return spells[:1]
	}
	return []servicemap.Ended{spells[0], last}
}
