package findings

import (
	"slices"

	"github.com/clewtrace/clew/analysis/conditions"
	"github.com/clewtrace/clew/analysis/findings/changes"
	"github.com/clewtrace/clew/analysis/findings/tally"
)

// One fault can show in several places, and fire several conditions. Its bad requests tell it from two faults: they are
// the same ones.

// troubleTest reports whether a span has some trouble.
type troubleTest func(*span) bool

// hits reports whether most of some calls belong to requests that have the trouble.
func (has troubleTest) hits(calls []*span) bool {
	hit := tally.Count(calls, func(call *span) bool { return slices.ContainsFunc(slices.Collect(call.entry().below), has) })
	return hit >= minWitnesses && 2*hit > len(calls)
}

// origins returns the sampled spans in which the trouble of a group arises.
func (g *group) origins() (origins []*span) {
	for _, e := range g.members {
		origins = append(origins, those(e.origins, e.isDuring)...)
	}
	return origins
}

// trouble returns a test for spans like the origins of a group. They may be of another sample.
func (g *group) trouble() troubleTest {
	durations := map[target][]int64{}
	for _, s := range g.origins() {
		key := target{identity: s.identity, address: s.address}
		durations[key] = append(durations[key], s.duration)
	}
	for _, all := range durations {
		slices.Sort(all)
	}
	return func(s *span) bool {
		alike := durations[target{identity: s.identity, address: s.address}]
		switch {
		case len(alike) == 0:
			return false
		case g.lead().what() == Errors:
			return s.wentWrong()
		}
		return 2*s.duration > alike[len(alike)/2]
	}
}

// harmAt returns a test for the harmed requests of a condition.
func (fl *fleet) harmAt(c *conditions.Condition) troubleTest {
	return func(s *span) bool {
		switch {
		case !fl.isAtEntry(s.identity, c):
			return false
		case c.Signal == conditions.Slow:
			return float64(s.duration)/1e9 > c.Usual.SlowAbove
		}
		return s.wentWrong() && s.failed == (c.Signal == conditions.Failed)
	}
}

// isOneFaultWith reports whether two groups began together, and the requests that one harms have the trouble of the other.
func (g *group) isOneFaultWith(o *group) bool {
	areClose := g.line == o.line && max(g.since()-o.since(), o.since()-g.since()) <= changes.MaxGapSteps
	if !areClose || g.fleet.beganApart(g.lead().traced, o.lead().traced) {
		return false
	}
	return g.trouble().hits(o.origins()) || o.trouble().hits(g.origins())
}

// markCompanions sets Companions in the findings of groups that may page.
func markCompanions(found []*Finding) {
	mayPage := func(f *Finding) bool { return f.Until == 0 && f.Severity != Minor && len(f.group.origins()) > 0 }
	found = slices.DeleteFunc(slices.Clone(found), func(f *Finding) bool { return !mayPage(f) })
	for _, f := range found {
		for _, o := range found {
			if o == f || f.group.isOneFaultWith(o.group.group) {
				f.Companions = append(f.Companions, o.ID)
			}
		}
	}
}
