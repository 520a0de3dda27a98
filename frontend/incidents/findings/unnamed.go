package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// A handler that crashes may not get to name its span after the route. Such an operation has only failures, and so no
// baseline. Nor has one that a faulty release has added or renamed. Their share shows among all calls of the service.

// addUnnamedFailures adds a subject for all calls of a service, if one of its operations has never been healthy.
// Needed by TestOutcomes.
func (fl *fleet) addUnnamedFailures(sv *service) {
	var unnamed []rollups.Point
	for _, s := range sv.entries() {
		if !slices.ContainsFunc(s.points, func(p rollups.Point) bool { return p.Errors < p.Calls }) {
			unnamed = append(unnamed, s.points...)
		}
	}
	if unnamed == nil {
		return
	}
	all := fl.allEntries(sv.whole.service)
	all.unnamed = unnamed
	fl.subjects = append(fl.subjects, all)
}

// ofUnnamedFailures drops the conditions of such a subject that its other operations account for.
func (fl *fleet) ofUnnamedFailures(conditions []*condition) []*condition {
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		usual := fl.sumOf(e.unnamed, e.inBaseline).Bad[tally.Failed] * e.during.Calls / e.usual.Calls
		return fl.sumOf(e.unnamed, e.includes).Bad[tally.Failed]-usual <= e.during.Excess(&e.usual, tally.Failures)/2
	})
}
