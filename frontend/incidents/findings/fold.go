package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// group holds the conditions of one finding, and their harm. Stage fold returns it.
type group struct {
	fleet    *fleet
	line     *timeline
	members  []*linked // strongest evidence first
	from, to int
	ongoing  bool
	// symptoms are the conditions that the members cause, strongest evidence first.
	symptoms []*linked
	// sharedCallers are conditions of other groups that this one has a part in. mixed has the trouble that others cause in
	// its time.
	sharedCallers []*linked
	mixed         map[effect]bool

	// harm is the sum of the other two.
	harm, ofUsers, inBackground Harm

	traced  bool          // traces have shown the harm
	noticed bool          // somebody would notice it, even if it is Minor
	excuse  paging.Excuse // why none of its paging conditions may wake anybody

	site *blamedSite // nil unless it blames a node or a zone
	// isMachineStall is set if several services were slow at the same moment. Its lead is only one of them.
	isMachineStall bool

	ending      ending
	environment string // set if it has ended
}

func (g *group) lead() *linked { return g.members[0] }

// timeout returns a span that gave up waiting for a slow group, or nil.
func (g *group) timeout() *span {
	for _, e := range g.conditions() {
		if e.verdict.timesOut() && g.lead().what() == Slow {
			return e.verdict.timeout
		}
	}
	return nil
}

// since returns the step in which the group began.
func (g *group) since() int { return min(g.from, g.lead().start()) }

// isOfSame reports whether two conditions would be members of one group if they happened at the same time.
// Needed by TestUnreadCallsAreNotMissing.
func (e *linked) isOfSame(o *linked) bool {
	switch {
	case e.what() != o.what() || e.reply != o.reply || e.isSurge() != o.isSurge() || e.stray != o.stray:
		return false
	case e.what() == Lag && e.dependency == o.dependency: // several consumers wait for one queue
		return true
	case e.what() == Traffic && max(e.from-o.from, o.from-e.from) <= 1: // users come and go at all entry points
		return true
	}
	return e.isInPlaceOf(o) && e.blamed() == o.blamed()
}

// isBeside reports whether two conditions are about different operations that get requests, so that each has its own harm.
func (e *linked) isBeside(o *linked) bool {
	return e.entry && o.entry && e.role != whole && o.role != whole && e.operation != o.operation
}

// includes reports whether a group has a condition of the same kind and service as e.
func (g *group) includes(e *linked) bool {
	return slices.ContainsFunc(g.conditions(), func(o *linked) bool {
		return o.what() == e.what() && (o.service == e.service || o.everything)
	})
}

func (g *ranked) concerns(service string) bool {
	service = g.fleet.ownerOf(service)
	of := func(e *linked) bool { return e.service.Name == service || e.blamed().Name == service }
	isEntry := slices.ContainsFunc(g.paging, func(c *paging.Condition) bool { return c.Service == service })
	if g.site != nil && slices.ContainsFunc(g.site.services, func(s traffic.Service) bool { return s.Name == service }) {
		return true
	}
	return isEntry || slices.ContainsFunc(g.conditions(), of) || slices.ContainsFunc(g.sharedCallers, of)
}

// dependsOn reports whether the services of a group call a service or a dependency, directly or through others.
func (g *group) dependsOn(name string) bool {
	name = g.fleet.ownerOf(name)
	for _, e := range g.conditions() {
		for n := range g.fleet.calledFrom(nodeOf(e.service)) {
			if n.Name == name {
				return true
			}
		}
	}
	return false
}

// services returns the services of the conditions of a group, some of them several times.
func (g *group) services() (nodes []rollups.Node) {
	for _, e := range slices.Concat(g.conditions(), g.sharedCallers) {
		nodes = append(nodes, nodeOf(e.service), e.callee, e.dependency)
	}
	return slices.DeleteFunc(nodes, func(n rollups.Node) bool { return n.Kind != rollups.Service || n.Name == "" })
}

// allServices returns the services that the text about a group may name, some of them several times.
func (g *ranked) allServices() []rollups.Node {
	nodes := g.services()
	for _, c := range g.paging {
		if c.Service != "" {
			nodes = append(nodes, nodeOf(g.fleet.serviceOfEntry(c)))
		}
	}
	return nodes
}

// group makes groups of the conditions that have no cause, and adds the others as their symptoms.
// Needed by TestLockThatDrainsThePool.
func (fl *fleet) group(conditions []*linked) (groups []*group) {
	groupOf := map[*linked]*group{}
	// The conditions that cover most lead their groups: a service, then an operation, then a part of one. Spans
	// without a kind have inner operations that repeat the outer one. Slow calls explain the wait for a pool. What users
	// wait for goes before messages and jobs.
	roots := slices.DeleteFunc(slices.Clone(conditions), func(e *linked) bool { return e.cause != nil })
	mayBeInner := func(e *linked) bool { return (e.kind == 0 || e.callStage != derived.NoStage) && !e.outer }
	slices.SortStableFunc(roots, func(a, b *linked) int {
		return cmp.Or(cmpbool.FalseFirst(a.role != whole, b.role != whole), cmpbool.FalseFirst(a.part != parts.Part{}, b.part != parts.Part{}),
			cmpbool.FalseFirst(mayBeInner(a), mayBeInner(b)), cmpbool.FalseFirst(a.waitsForPool(), b.waitsForPool()),
			cmpbool.FalseFirst(fl.isBackground(a), fl.isBackground(b)))
	})
	for _, e := range roots {
		i := slices.IndexFunc(groups, func(g *group) bool {
			lead := g.lead()
			return e.isOfSame(lead) && e.overlaps(lead.condition) && (g.ongoing || !e.ongoing) && !e.escalates(lead) && !lead.escalates(e) && !fl.areTwoFaults(e, lead)
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{fleet: fl, line: fl.line, from: e.from, to: e.to, ongoing: e.ongoing})
		}
		groupOf[e], groups[i].members = groups[i], append(groups[i].members, e)
		if g := groups[i]; e.isBeside(g.lead()) {
			g.to = max(g.to, e.to)
		}
	}
	for _, e := range conditions {
		if e.cause != nil {
			g := groupOf[e.root()]
			g.symptoms = append(g.symptoms, e)
		}
	}
	return groups
}

// precedence orders the kinds of change in one place. The first describes the incident best.
func (g *group) precedence() int {
	switch e := g.lead(); {
	case e.isUnanswered() && e.what() == Errors && e.during.Share(tally.Failed) >= changes.LargeErrorShare: // more than a restart
		return 0
	case g.fleet.isMute(e.condition):
		return 1
	case e.what() == Calls && g.noticed, e.what() == Errors && e.during.Share(tally.Failed) >= outageShare: // timeouts are slow too
		return 2
	case !e.isCount():
		return 3
	case e.what() == Silent && e.role != whole:
		return 4
	case e.what() == Lag: // it tells why a service that still sends spans takes no messages
		return 5
	case e.what() == Traffic:
		return 7
	}
	return 6
}

// isApartFrom reports whether two groups in one place are two faults, which share no operation at any time.
// Needed by TestOneFaultOrTwo.
func (g *group) isApartFrom(o *group) bool {
	if g.fleet.isBesideRepeats(g.lead(), o.lead(), o.symptoms) || g.fleet.isBesideRepeats(o.lead(), g.lead(), g.symptoms) {
		return true
	}
	isInBoth := func(e *linked) bool {
		return slices.ContainsFunc(o.conditions(), func(other *linked) bool {
			return other.identity == e.identity && (e.cause == nil || other.cause == nil)
		})
	}
	return !slices.ContainsFunc(g.conditions(), isInBoth) && g.fleet.areTwoFaults(g.lead(), o.lead())
}

// merged joins the groups that are different kinds of change in one place at one time.
func merged(groups []*group) (incidents []*group) {
	slices.SortStableFunc(groups, func(a, b *group) int {
		return cmp.Or(cmpbool.FalseFirst(!a.ongoing, !b.ongoing), cmpbool.FalseFirst(!a.isFelt(), !b.isFelt()), cmp.Compare(a.precedence(), b.precedence()), cmp.Compare(b.harm.score(), a.harm.score()))
	})
	for _, g := range groups {
		i := slices.IndexFunc(incidents, func(o *group) bool {
			a, b := g.lead(), o.lead()
			together := max(a.from-b.from, b.from-a.from) <= changes.MaxGapSteps || a.isCount() && b.isCount()
			return a.isInPlaceOf(b) && a.overlaps(b.condition) && together && !a.everything && !b.everything && !g.isApartFrom(o) && a.stray == b.stray
		})
		if i < 0 {
			incidents = append(incidents, g)
			continue
		}
		into := incidents[i]
		if g.outweighsJob(into) {
			incidents[i] = g
			into, g = g, into
		}
		into.symptoms = slices.Concat(into.symptoms, g.members, g.symptoms)
		into.weigh()
	}
	return incidents
}

// outweighsJob reports whether users lose more by a group than by another, which is about work in the background.
// Needed by TestTitleSaysWhatUsersLose.
func (g *group) outweighsJob(o *group) bool {
	isJob := o.fleet.isBackground(o.lead()) && !g.fleet.isBackground(g.lead())
	return isJob && g.ongoing == o.ongoing && g.ofUsers.score() > o.harm.score()
}
