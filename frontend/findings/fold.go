package findings

import (
	"cmp"
	"slices"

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
	weight   float64
	above    int // number of other groups that may be its cause
}

func (g *group) lead() *episode { return g.members[0] }

// node returns the subject's node in the service graph.
func (s *subject) node() rollups.Node {
	if s.dependency.Name != "" {
		return s.dependency
	}
	return nodeOf(s.service)
}

// isOfSame reports whether two episodes would belong to one finding if they happened at the same time.
func (e *episode) isOfSame(o *episode) bool {
	return e.what() == o.what() && e.node() == o.node() && e.dependency == o.dependency
}

func (g *group) isSame(o *group) bool { return g.lead().isOfSame(o.lead()) }

func (g *group) concerns(service string) bool {
	of := func(e *episode) bool { return e.service.Name == service || e.dependency.Name == service }
	return slices.ContainsFunc(g.members, of) || slices.ContainsFunc(g.symptoms, of)
}

func (e *episode) root() *episode {
	for e.cause != nil {
		e = e.cause
	}
	return e
}

// fold groups the episodes that overlap the requested time range, and returns the groups in the order of
// an Answer. cut reports that episodes were dropped because there were too many.
func (fl *fleet) fold(episodes []*episode) (groups []*group, cut bool) {
	episodes = slices.DeleteFunc(episodes, func(e *episode) bool { return e.to <= fl.line.asked && !e.ongoing })
	slices.SortStableFunc(episodes, func(a, b *episode) int { return cmp.Compare(b.evidence, a.evidence) })
	cut = len(episodes) > maxEpisodes
	episodes = episodes[:min(len(episodes), maxEpisodes)]
	graph := &graph{fl, map[rollups.Node]map[rollups.Node]bool{}}
	for _, e := range slices.Backward(episodes) { // weakest first, so that in a call cycle the strongest remains the root
		e.cause = graph.causeOf(e, episodes)
	}
	for _, e := range episodes {
		if e.cause == nil {
			e.cause = innerCause(e, episodes)
		}
	}
	groupOf := map[*episode]*group{}
	// Episodes of whole operations lead their groups, because they have more data to show.
	roots := slices.DeleteFunc(slices.Clone(episodes), func(e *episode) bool { return e.cause != nil })
	slices.SortStableFunc(roots, func(a, b *episode) int { return falseFirst(a.part != part{}, b.part != part{}) })
	for _, e := range roots {
		i := slices.IndexFunc(groups, func(g *group) bool {
			return e.isOfSame(g.lead()) && e.overlaps(g.lead()) && (g.ongoing || !e.ongoing)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, &group{fleet: fl, line: fl.line, from: e.from, to: e.to, ongoing: e.ongoing})
		}
		groupOf[e], groups[i].members = groups[i], append(groups[i].members, e)
		groups[i].weight += e.evidence
	}
	for _, e := range episodes {
		if e.cause != nil {
			g := groupOf[e.root()]
			g.symptoms = append(g.symptoms, e)
		}
	}
	graph.order(groups)
	return groups, cut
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
		return e.dependency.Kind == rollups.Service && from.dependency != e.dependency && g.reaches(e.dependency, from.node())
	case from.dependency.Name != "":
		return g.reaches(e.node(), nodeOf(from.service))
	}
	return e.service != from.service && g.reaches(e.node(), from.node())
}

// causeOf returns the episode among e's callees that explains the most of e's excess time or errors. It
// returns nil if none explains enough.
func (g *graph) causeOf(e *episode, all []*episode) (cause *episode) {
	type place struct {
		rollups.Node
		Kind
	}
	lost, clearest := map[place]float64{}, map[place]*episode{}
	var places []place
	for _, c := range all {
		if !g.mayFollow(e, c) || c.root() == e || e.what() == Errors && c.what() == Slow {
			continue
		}
		p := place{c.node(), c.what()}
		if clearest[p] == nil {
			clearest[p], places = c, append(places, p)
		}
		during := g.sumOf(c.points, func(step int) bool { return step >= e.from && step < e.to })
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
		if e.part == (part{}) && e.dependency.Name == "" {
			var on float64
			for i, c := range g.calls[nodeOf(e.service)] {
				if g.reaches(c.to, p.Node) {
					on += max(waited[i], 0)
				}
			}
			explained = min(explained, on)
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
		usual := g.sumOf(c.points, func(step int) bool { _, ok := slices.BinarySearch(e.baselineSteps, step); return ok })
		during := g.sumOf(c.points, func(step int) bool { return step >= e.from && step < e.to })
		lost = append(lost, during.excess(&usual, e.what()))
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
	if !e.isEntry() {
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

// order sorts ongoing groups first, and then by evidence. A group's possible causes come before it.
func (g *graph) order(groups []*group) {
	weights := map[*group]float64{}
	for _, below := range groups {
		weights[below] = below.weight
		for _, o := range groups {
			if o != below && g.mayFollow(o.lead(), below.lead()) {
				weights[below] = max(weights[below], o.weight)
				o.above++
			}
		}
	}
	slices.SortStableFunc(groups, func(a, b *group) int {
		return cmp.Or(falseFirst(!a.ongoing, !b.ongoing), cmp.Compare(weights[b], weights[a]), cmp.Compare(a.above, b.above), cmp.Compare(b.weight, a.weight))
	})
}
