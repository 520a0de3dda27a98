package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// One fault can show in several places, and fire several paging conditions. Its bad requests tell it from two faults: they are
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
	origins := map[Kind]map[target][]*span{Errors: {}, Slow: {}}
	for _, e := range g.members { // those of a site differ in their kind
		for _, s := range those(e.origins, e.isDuring) {
			key := s.asTarget()
			origins[e.what()][key] = append(origins[e.what()][key], s)
		}
	}
	return func(s *span) bool {
		return s.failsLike(origins[Errors][s.asTarget()]) || s.isSlowLike(origins[Slow][s.asTarget()])
	}
}

func (s *span) asTarget() target { return target{identity: s.identity, address: s.address} }

// failsLike reports whether a span fails as most of some origins do. One that passes on a failure has another trouble
// than those that fail by themselves. Needed by TestFaultsInOtherRequestsAreNoCompanions.
func (s *span) failsLike(origins []*span) bool {
	if len(origins) == 0 || !s.wentWrong() {
		return false
	}
	return !s.mayPassOnFailure() || 2*tally.Count(origins, (*span).mayPassOnFailure) > len(origins)
}

func (s *span) mayPassOnFailure() bool {
	return slices.ContainsFunc(s.children, func(child *span) bool { return child.awaited && child.wentWrong() })
}

// isSlowLike reports whether a span takes over half as long as most of some origins. So must its own time, or it only
// waits for another trouble. Needed by TestFaultsInOtherRequestsAreNoCompanions.
func (s *span) isSlowLike(origins []*span) bool {
	isAlike := func(o *span) bool { return 2*s.duration > o.duration && 2*s.own >= o.own }
	return 2*tally.Count(origins, isAlike) > len(origins)
}

// harmAt returns a test for the harmed requests of a paging condition. Needed by TestUnexplainedHarmBehindAProxyPagesOnce.
func (fl *fleet) harmAt(c *paging.Condition) troubleTest {
	return func(s *span) bool {
		switch {
		case !fl.isAtEntry(s.identity, c):
			return false
		case c.Signal == paging.Slow:
			return float64(s.duration)/1e9 > c.Usual.SlowAbove
		}
		return s.wentWrong() && s.failed == (c.Signal == paging.Failed)
	}
}

// isOneFaultWith reports whether two groups began together, and the requests that one harms have the trouble of the other.
// Needed by TestTroublesOfTheSameRequestsPageOnce.
func (g *group) isOneFaultWith(o *group) bool {
	areClose := g.line == o.line && max(g.since()-o.since(), o.since()-g.since()) <= changes.MaxGapSteps
	if !areClose || g.fleet.beganApart(g.lead().traced, o.lead().traced) {
		return false
	}
	return g.trouble().hits(o.origins()) || o.trouble().hits(g.origins())
}

// markCompanions sets Companions in the findings of groups that may page. Needed by TestTroublesOfTheSameRequestsPageOnce.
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
