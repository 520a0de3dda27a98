package findings

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/findings/places"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/cmpbool"
)

// A machine that stalls for a moment slows everything on it, and each trace blames the place in which it happened to be.
// This file makes those groups one. It goes by their time, and not by their host: many spans name none, and a container
// gives its own name. A lasting fault of a node is left to sites.go.

// moment is the time in which most of the sampled trouble of a group arises, in ns. It is zero if that is not known.
type moment struct{ start, end int64 }

// moment leaves out the first and the last quarter of the calls, among which are those that are bad anyway.
func (g *group) moment() moment {
	var starts, ends []int64
	for _, s := range g.origins() {
		starts = append(starts, s.start)
		ends = append(ends, s.start+s.duration)
	}
	if len(starts) < minWitnesses {
		return moment{}
	}
	slices.Sort(starts)
	slices.Sort(ends)
	quarter := len(starts) / 4
	return moment{starts[quarter], ends[len(ends)-1-quarter]}
}

// coincidesWith reports whether two moments are short, and overlap.
func (m moment) coincidesWith(o moment) bool {
	return m.start < o.end && o.start < m.end && max(m.end-m.start, o.end-o.start) <= momentSeconds*1e9
}

// withMachineStalls joins the groups that one stall of a machine explains.
func withMachineStalls(groups []*group) []*group {
	moments := map[*group]moment{}
	for _, g := range those(groups, (*group).maySuggestSite) {
		if g.site == nil {
			moments[g] = g.moment()
		}
	}
	isSlow := func(g *group) bool { return g.lead().what() == Slow }
	for _, first := range those(groups, isSlow) {
		coincides := func(g *group) bool { return moments[g].coincidesWith(moments[first]) }
		witnesses := those(those(groups, isSlow), coincides)
		if len(witnesses) < 2 || len(slowedServices(witnesses...)) < places.MinServices {
			continue
		}
		parts, rest := partition(groups, func(g *group) bool { return coincides(g) || g.isBriefDelayBeside(first) })
		groups = append(rest, groupOfMoment(witnesses, parts))
	}
	return groups
}

// isBriefDelayBeside reports whether calls or messages were delayed only in the minute or two of another group. Few
// groups get enough traces to tell their moment.
func (g *group) isBriefDelayBeside(o *group) bool {
	isDelay := g.lead().what() == Slow || g.lead().what() == Lag
	return isDelay && g.site == nil && g.to-g.since() < changes.LastingSteps && g.lead().overlaps(o.lead().condition)
}

// groupOfMoment returns one group for some parts, which include the witnesses. The witness that harms most leads it, and
// keeps the blame if there is only one other: a lock in a database also stalls the pool of its caller.
func groupOfMoment(witnesses, parts []*group) *group {
	isMachineStall := len(witnesses) >= places.MinServices
	isUnfit := func(g *group) bool { return isMachineStall && g.lead().blamed().Name != "" }
	first := slices.MinFunc(witnesses, func(a, b *group) int {
		return cmp.Or(cmpbool.FalseFirst(isUnfit(a), isUnfit(b)), cmp.Compare(b.harm.score(), a.harm.score()))
	})
	g := new(*first)
	g.isMachineStall = isMachineStall
	for _, part := range parts {
		g.ongoing = g.ongoing && part.ongoing // a service with few calls needs longer to show that it is over
		if part != first {
			g.symptoms = slices.Concat(g.symptoms, part.conditions())
		}
	}
	g.weigh()
	return g
}

// slowedServices returns the sorted names of the services whose calls are slow in some groups.
func slowedServices(groups ...*group) (names []string) {
	for _, g := range groups {
		for _, e := range g.conditions() {
			if e.what() == Slow {
				names = append(names, e.service.String())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// machineStallFacts replaces the facts that would blame the lead of a stall.
func (g *group) machineStallFacts(facts *Facts) *Facts {
	names := slowedServices(g)
	facts.Title = clause("slowAtOnce", strconv.Itoa(len(names)))
	facts.Cause = clause("machineStall", words.ListOf(names))
	return facts
}
