package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions"
)

// maxMinor limits the minor conditions that a finding keeps. Those in which it arises go first.
const maxMinor = 40

// minorConditions returns Finding.Minor.
func (g *group) minorConditions() (all []conditions.Minor) {
	for _, e := range slices.Concat(g.conditions(), g.sharedCallers) {
		c := conditions.Minor{Kind: string(e.reported()), Since: g.line.time(e.start()).UnixMilli(), IsSymptom: !e.isInPlaceOf(g.lead())}
		c.Subject = conditions.Subject{Service: e.service.Name, Namespace: e.service.Qualifier(), Operation: e.operation, Peer: cmp.Or(e.callee, e.dependency).Name}
		if !e.ongoing {
			c.Until = g.line.time(e.to).UnixMilli()
		}
		all = append(all, c)
	}
	return all[:min(len(all), maxMinor)]
}

// minorAt returns some conditions as they were at a Unix millisecond.
func minorAt(all []conditions.Minor, at int64) (then []conditions.Minor) {
	for _, c := range all {
		if c.Until >= at {
			c.Until = 0
		}
		if c.Since < at {
			then = append(then, c)
		}
	}
	return then
}

// MinorConditions returns at least one condition in which a finding arises, and one for each service that it names. Where
// Minor may lack some, they cover all calls of the service and the whole time. So it is if only the entries show the
// finding, if it has too many or has lost its details, or if release 0.6.0 has stored it.
func (f *Finding) MinorConditions() []conditions.Minor {
	all := slices.Clone(f.Minor)
	if len(all) == 0 {
		own := conditions.Subject{Service: f.Service, Namespace: f.ServiceNamespace, Operation: f.Operation, Peer: cmp.Or(f.Dependency, f.Peer)}
		all = append(all, conditions.Minor{Subject: own, Kind: string(f.Kind), Since: f.Since, Until: f.Until})
	}
	for _, name := range f.Services() {
		if len(f.Minor) >= maxMinor || !slices.ContainsFunc(all, func(c conditions.Minor) bool { return c.Service == name }) {
			all = append(all, conditions.Minor{Service: name, Kind: string(f.Kind), Since: f.Since, Until: f.Until, IsSymptom: true})
		}
	}
	return all
}
