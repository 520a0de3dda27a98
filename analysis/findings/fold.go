package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// maxEpisodes limits the work during a widespread outage, because episodes are compared pairwise.
	maxEpisodes = 500
	// minExplained is the share of a caller's excess time or errors that a callee must account for to
	// make the caller's episode a symptom.
	minExplained = 0.4
)

// group holds the episodes of one finding.
type group struct {
	fleet    *fleet
	line     *timeline
	members  []*episode // strongest evidence first
	from, to int
	ongoing  bool
	// symptoms are the episodes that the members cause, strongest evidence first.
	symptoms []*episode
	// sharedCallers are episodes of other groups that this one has a part in. mixed has the trouble that others cause in
	// its time.
	sharedCallers []*episode
	mixed         map[effect]bool

	// harm is the sum of the other two.
	harm, ofUsers, inBackground Harm

	traced   bool // traces have shown the harm
	severity Severity
	noticed  bool // somebody would notice it, even if it is Minor
	standing

	ending      ending
	environment string // set if it has ended
}

func (g *group) lead() *episode { return g.members[0] }

// timeout returns a span that gave up waiting for a slow group, or nil.
func (g *group) timeout() *span {
	for _, e := range g.episodes() {
		if e.verdict.timesOut() && g.lead().what() == Slow {
			return e.verdict.timeout
		}
	}
	return nil
}

// since returns the step in which the group began.
func (g *group) since() int { return min(g.from, g.lead().start()) }

// blamed returns the dependency or the callee that an episode blames. It has no name if the episode blames its own
// service.
func (e *episode) blamed() rollups.Node {
	if e.isCount() || e.blamesCaller() {
		return rollups.Node{}
	}
	return cmp.Or(e.callee, e.dependency)
}

// node returns the node of the service graph that an episode blames.
func (e *episode) node() rollups.Node { return cmp.Or(e.blamed(), nodeOf(e.service)) }

// isInPlaceOf reports whether two episodes blame the same thing. An address such as localhost is another thing
// for each caller.
func (e *episode) isInPlaceOf(o *episode) bool {
	return e.node() == o.node() && (e.service == o.service || !isLocal(e.node()))
}

// isOfSame reports whether two episodes would be members of one group if they happened at the same time.
func (e *episode) isOfSame(o *episode) bool {
	switch {
	case e.what() != o.what() || e.code.value != o.code.value || e.isSurge() != o.isSurge() || e.stray != o.stray:
		return false
	case e.what() == Lag && e.dependency == o.dependency: // several consumers wait for one queue
		return true
	case e.what() == Traffic && max(e.from-o.from, o.from-e.from) <= 1: // users come and go at all entry points
		return true
	}
	return e.isInPlaceOf(o) && e.blamed() == o.blamed()
}

// includes reports whether a group has an episode of the same kind and service as e.
func (g *group) includes(e *episode) bool {
	return slices.ContainsFunc(slices.Concat(g.members, g.symptoms), func(o *episode) bool {
		return o.what() == e.what() && (o.service == e.service || o.everything)
	})
}

func (g *group) concerns(service string) bool {
	service = g.fleet.ownerOf(service)
	of := func(e *episode) bool { return e.service.Name == service || e.blamed().Name == service }
	return slices.ContainsFunc(g.episodes(), of) || slices.ContainsFunc(g.sharedCallers, of)
}

// services returns the services that the text about a group may name, some of them several times.
func (g *group) services() (nodes []rollups.Node) {
	for _, e := range slices.Concat(g.episodes(), g.sharedCallers) {
		nodes = append(nodes, nodeOf(e.service), e.callee, e.dependency)
	}
	return slices.DeleteFunc(nodes, func(n rollups.Node) bool { return n.Kind != rollups.Service || n.Name == "" })
}

func (e *episode) root() *episode {
	for e.cause != nil {
		e = e.cause
	}
	return e
}

func byEvidence(a, b *episode) int { return cmp.Compare(b.evidence, a.evidence) }

// relevant sorts episodes, strongest evidence first. cut reports that some were dropped because there were too many.
func (fl *fleet) relevant(episodes []*episode) (_ []*episode, cut bool) {
	slices.SortStableFunc(episodes, byEvidence)
	return episodes[:min(len(episodes), maxEpisodes)], len(episodes) > maxEpisodes
}

// linked sets the causes of episodes, and returns them with those that it has added as causes.
func (fl *fleet) linked(episodes []*episode) []*episode {
	graph := &graph{fl, map[rollups.Node]map[rollups.Node]bool{}}
	strays, episodes := linkStrays(episodes)
	episodes = fl.anchor(fl.withoutCallersWaits(episodes))
	linkTimeouts(episodes)
	graph.link(episodes)
	fl.markPoolWaits(episodes)
	return append(episodes, strays...)
}

// fold makes one group of each incident that somebody would feel. The episodes must be linked.
func (fl *fleet) fold(episodes []*episode) []*group {
	graph := &graph{fl, map[rollups.Node]map[rollups.Node]bool{}}
	groups := fl.group(episodes)
	for _, g := range groups {
		g.weigh()
	}
	groups = slices.DeleteFunc(merged(groups), func(g *group) bool { return !g.isFelt() })
	shareCallers(groups)
	graph.setStandings(groups)
	return groups
}

// withoutCallersWaits drops the waits of a service that waits longer for most of its callees, while nobody else
// does. Its own episodes then have no other cause.
func (fl *fleet) withoutCallersWaits(all []*episode) []*episode {
	return slices.DeleteFunc(slices.Clone(all), func(e *episode) bool {
		if e.wait == nil || e.verdict != nil {
			return false
		}
		with := func(is func(*episode) bool) int {
			return countOf(all, func(o *episode) bool { return o.what() == Slow && o.overlaps(e) && is(o) })
		}
		waits := with(func(o *episode) bool { return o.wait != nil && o.service == e.service })
		callees := countOf(fl.services[e.service].peers, func(s *subject) bool { return s.served != nil })
		return waits >= 2 && 2*waits > callees && with(func(o *episode) bool { return o.wait != nil && o.dependency == e.dependency }) == 1 &&
			with(func(o *episode) bool { return o.service == e.service && o.dependency.Name == "" }) > 0
	})
}

// link sets the causes that traces have not shown, from the service graph.
func (g *graph) link(episodes []*episode) {
	unexplained := func(e *episode) bool { return e.cause == nil && e.verdict == nil && !e.isCount() && e.wait == nil }
	for _, e := range slices.Backward(episodes) { // weakest first, so that in a call cycle the strongest remains the root
		if unexplained(e) {
			e.cause = g.causeOf(e, episodes)
		}
	}
	for _, e := range slices.Backward(episodes) {
		if e.isCount() {
			e.cause = g.causeOfCount(e, episodes)
		}
	}
	for _, e := range episodes {
		if e.cause == nil {
			e.cause = g.loadAsCause(e, episodes)
		}
		if e.cause == nil && !e.isCount() && e.callee.Name == "" {
			e.cause = cmp.Or(g.countAsCause(e, episodes), innerCause(e, episodes))
		}
	}
}

// group makes groups of the episodes that have no cause, and adds the others as their symptoms.
func (fl *fleet) group(episodes []*episode) (groups []*group) {
	groupOf := map[*episode]*group{}
	// The episodes that cover most lead their groups: a service, then an operation, then a part of one. Spans
	// without a kind have inner operations that repeat the outer one. Slow calls explain the wait for a pool.
	roots := slices.DeleteFunc(slices.Clone(episodes), func(e *episode) bool { return e.cause != nil })
	mayBeInner := func(e *episode) bool { return (e.kind == 0 || e.stage != derived.NoStage) && !e.outer }
	slices.SortStableFunc(roots, func(a, b *episode) int {
		return cmp.Or(listsort.FalseFirst(a.role != whole, b.role != whole), listsort.FalseFirst(a.part != part{}, b.part != part{}),
			listsort.FalseFirst(mayBeInner(a), mayBeInner(b)), listsort.FalseFirst(a.waitsForPool(), b.waitsForPool()))
	})
	for _, e := range roots {
		i := slices.IndexFunc(groups, func(g *group) bool {
			lead := g.lead()
			return e.isOfSame(lead) && e.overlaps(lead) && (g.ongoing || !e.ongoing) && !e.escalates(lead) && !lead.escalates(e) && !fl.beganApart(e, lead)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, &group{fleet: fl, line: fl.line, from: e.from, to: e.to, ongoing: e.ongoing})
		}
		groupOf[e], groups[i].members = groups[i], append(groups[i].members, e)
	}
	for _, e := range episodes {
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
	case e.isUnanswered() && e.what() == Errors && e.during.share(failed) >= largeErrorShare: // more than a restart
		return 0
	case g.fleet.isMute(e):
		return 1
	case e.what() == Calls && g.noticed, e.what() == Errors && e.during.share(failed) >= outageShare: // timeouts are slow too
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

// merged joins the groups that are different kinds of change in one place at one time.
func merged(groups []*group) (incidents []*group) {
	slices.SortStableFunc(groups, func(a, b *group) int {
		return cmp.Or(listsort.FalseFirst(!a.ongoing, !b.ongoing), listsort.FalseFirst(!a.isFelt(), !b.isFelt()), cmp.Compare(a.precedence(), b.precedence()), cmp.Compare(b.harm.score(), a.harm.score()))
	})
	for _, g := range groups {
		i := slices.IndexFunc(incidents, func(o *group) bool {
			a, b := g.lead(), o.lead()
			together := max(a.from-b.from, b.from-a.from) <= maxGapSteps || a.isCount() && b.isCount()
			return a.isInPlaceOf(b) && a.overlaps(b) && together && !a.everything && !b.everything && !g.isApartFrom(o) && a.stray == b.stray
		})
		if i < 0 {
			incidents = append(incidents, g)
			continue
		}
		into := incidents[i]
		into.symptoms = slices.Concat(into.symptoms, g.members, g.symptoms)
		into.weigh()
	}
	return incidents
}

// graph is the service graph, with cached reachability.
type graph struct {
	*fleet
	below map[rollups.Node]map[rollups.Node]bool
}

// reaches reports whether from is to, or calls it directly or indirectly.
func (g *graph) reaches(from, to rollups.Node) bool {
	if from.Kind != rollups.Service {
		return from == to
	}
	if g.below[from] == nil {
		seen := map[rollups.Node]bool{from: true}
		for next := []rollups.Node{from}; len(next) > 0; next = next[1:] {
			for _, c := range g.calls[next[0]] {
				if !seen[c.to] && c.to.Kind == rollups.Service {
					next = append(next, c.to)
				}
				seen[c.to] = true
			}
		}
		g.below[from] = seen
	}
	return g.below[from][to]
}

// mayFollow reports whether e could be a symptom of from: they overlap in time, and e is on the caller's
// side of from in the graph.
func (g *graph) mayFollow(e, from *episode) bool {
	switch {
	case !e.overlaps(from) || e.ongoing && !from.ongoing && e.to > from.to+maxGapSteps:
		return false
	case e.dependency.Name != "": // only a dependency that is a service, and answers too late, can have a cause of its own
		return e.dependency.Kind == rollups.Service && from.blamed() != e.dependency && g.reaches(e.dependency, from.node())
	case from.blamed().Name != "":
		return g.reaches(e.node(), nodeOf(from.service))
	}
	return e.service != from.service && g.reaches(e.node(), from.node())
}

// causeOf returns the episode among e's callees that explains the most of e's excess time or errors. It
// returns nil if none explains enough.
func (g *graph) causeOf(e *episode, all []*episode) (cause *episode) {
	type site struct {
		rollups.Node
		Kind
	}
	lost, clearest := map[site]float64{}, map[site]*episode{}
	var places []site
	for _, c := range all {
		if c.isCount() || c == e || !g.mayFollow(e, c) || c.root() == e || e.what() == Errors && c.what() == Slow {
			continue
		}
		p := site{c.node(), c.what()}
		if clearest[p] == nil {
			clearest[p], places = c, append(places, p)
		}
		during := g.sumOf(c.points, e.includes)
		excess := during.excess(&c.usual, c.what())
		if c.what() != e.what() { // failed calls are retried, which takes time
			excess *= during.seconds / max(during.Calls, 1)
		}
		lost[p] += max(excess, 0)
	}
	if len(places) == 0 {
		return nil
	}
	waited := g.waited(e)
	most := minExplained * e.during.excess(&e.usual, e.what())
	for _, p := range places {
		explained := lost[p]
		// Skip this check for a part: edges are not broken down by part, so the other calls would mask it.
		// Nor do they have status codes.
		if e.part == (part{}) && e.dependency.Name == "" && e.as != Status {
			explained = min(explained, g.waitedFor(e, waited, p.Node))
		}
		if explained > most {
			cause, most = clearest[p], explained
		}
	}
	return cause
}

// waited returns the excess time or errors on each outgoing edge of e's service during the episode.
func (g *graph) waited(e *episode) (lost []float64) {
	for _, c := range g.calls[nodeOf(e.service)] {
		usual := g.sumOf(c.points, e.inBaseline)
		during := g.sumOf(c.points, e.includes)
		lost = append(lost, during.excess(&usual, e.what()))
	}
	return lost
}

// waitedFor adds up the results of waited for the edges that lead to a node.
func (g *graph) waitedFor(e *episode, waited []float64, n rollups.Node) (lost float64) {
	for i, c := range g.calls[nodeOf(e.service)] {
		if g.reaches(c.to, n) {
			lost += max(waited[i], 0)
		}
	}
	return lost
}

// sumOf adds up the calls, errors and seconds of the steps that in selects.
func (fl *fleet) sumOf(points []rollups.Point, in func(step int) bool) (t tally) {
	for i := range points {
		if p := &points[i]; in(fl.line.stepOf(p.Minute)) {
			t.addTotals(p)
		}
	}
	return t
}

// innerCause returns the service's only degraded inner operation, if its excess is about the same as that
// of all entry operations together. It returns nil if there is no such operation or e is not an entry.
func innerCause(e *episode, all []*episode) *episode {
	if !e.entry {
		return nil
	}
	var inner []*episode
	var entries float64
	perStep := func(e *episode) float64 { return e.during.excess(&e.usual, e.what()) / float64(e.to-e.from) }
	for _, o := range all {
		switch {
		case !o.isOfSame(e) || !o.overlaps(e) || o.cause != nil && !o.cause.isOfSame(e):
		case o.isEntry():
			entries += perStep(o)
		default:
			inner = append(inner, o)
		}
	}
	if len(inner) == 1 && inner[0].root() != e && perStep(inner[0]) > 0.7*entries && perStep(inner[0]) < 1.5*entries {
		return inner[0]
	}
	return nil
}
