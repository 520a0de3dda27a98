package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/engine/minutes"
)

const (
	// mostEpisodes bounds the work when all is wrong: each is compared with each.
	mostEpisodes = 500
	// leastExplained is how much of what a caller loses must be lost in a callee, for it to only suffer.
	leastExplained = 0.4
)

// group is the episodes of one finding.
type group struct {
	fleet    *fleet
	line     *timeline
	members  []*episode // the clearest first
	from, to int
	ongoing  bool
	// symptoms has the episodes that follow from the members, the clearest first.
	symptoms []*episode
	weight   float64
	above    int // how many other groups it may follow from
}

func (g *group) lead() *episode { return g.members[0] }

// node is where an episode has its place in the service graph.
func (s *subject) node() minutes.Node {
	if s.dependency.Name != "" {
		return s.dependency
	}
	return minutes.Node{Name: s.service}
}

// isOfSame reports whether two episodes would be one finding, were they at one time.
func (e *episode) isOfSame(o *episode) bool {
	return e.what() == o.what() && e.node() == o.node() && e.dependency == o.dependency
}

func (g *group) isSame(o *group) bool { return g.lead().isOfSame(o.lead()) }

func (g *group) concerns(service string) bool {
	of := func(e *episode) bool { return e.service == service || e.dependency.Name == service }
	return slices.ContainsFunc(g.members, of) || slices.ContainsFunc(g.symptoms, of)
}

func (e *episode) root() *episode {
	for e.cause != nil {
		e = e.cause
	}
	return e
}

// fold makes groups of the episodes that reach into the time asked for, in the order of an Answer. cut says that
// there were too many.
func (fl *fleet) fold(episodes []*episode) (groups []*group, cut bool) {
	episodes = slices.DeleteFunc(episodes, func(e *episode) bool { return e.to <= fl.line.asked && !e.ongoing })
	slices.SortStableFunc(episodes, func(a, b *episode) int { return cmp.Compare(b.evidence, a.evidence) })
	cut = len(episodes) > mostEpisodes
	episodes = episodes[:min(len(episodes), mostEpisodes)]
	graph := &graph{fl, map[string]map[minutes.Node]bool{}}
	for _, e := range slices.Backward(episodes) { // where services call each other, the clearest stays
		e.cause = graph.causeOf(e, episodes)
	}
	for _, e := range episodes {
		if e.cause == nil {
			e.cause = innerCause(e, episodes)
		}
	}
	groupOf := map[*episode]*group{}
	// Those of whole operations lead: they have more to show.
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

// graph knows who waits for whom.
type graph struct {
	*fleet
	below map[string]map[minutes.Node]bool
}

// reaches reports whether a node is another, or calls it through any others.
func (g *graph) reaches(from, to minutes.Node) bool {
	if from.Kind != minutes.Service {
		return from == to
	}
	if g.below[from.Name] == nil {
		seen := map[minutes.Node]bool{from: true}
		for next := []string{from.Name}; len(next) > 0; next = next[1:] {
			for _, c := range g.calls[next[0]] {
				if !seen[c.to] && c.to.Kind == minutes.Service {
					next = append(next, c.to.Name)
				}
				seen[c.to] = true
			}
		}
		g.below[from.Name] = seen
	}
	return g.below[from.Name][to]
}

// mayFollow reports whether an episode is at the time of another, and above it in the graph.
func (g *graph) mayFollow(e, from *episode) bool {
	switch {
	case !e.overlaps(from) || e.ongoing && !from.ongoing && e.to > from.to+longestGap:
		return false
	case e.dependency.Name != "": // only a service that does not answer in time can have a cause of its own
		return e.dependency.Kind == minutes.Service && from.dependency != e.dependency && g.reaches(e.dependency, from.node())
	case from.dependency.Name != "":
		return g.reaches(e.node(), minutes.Node{Name: from.service})
	}
	return e.service != from.service && g.reaches(e.node(), from.node())
}

// causeOf returns the episode below another that explains most of what that loses; nil if none does enough.
func (g *graph) causeOf(e *episode, all []*episode) (cause *episode) {
	type place struct {
		minutes.Node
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
		if c.what() != e.what() { // what fails is tried again
			excess *= during.seconds / max(during.calls, 1)
		}
		lost[p] += max(excess, 0)
	}
	if len(places) == 0 {
		return nil
	}
	waited := g.waited(e)
	most := leastExplained * e.during.excess(&e.usual, e.what())
	for _, p := range places {
		explained := lost[p]
		// Edges do not tell parts apart, and the other calls would drown one.
		if e.part == (part{}) && e.dependency.Name == "" {
			var on float64
			for i, c := range g.calls[e.service] {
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

// waited returns what a service has lost during an episode on each of its calls.
func (g *graph) waited(e *episode) (lost []float64) {
	for _, c := range g.calls[e.service] {
		usual := g.sumOf(c.points, func(step int) bool { _, ok := slices.BinarySearch(e.baselineSteps, step); return ok })
		during := g.sumOf(c.points, func(step int) bool { return step >= e.from && step < e.to })
		lost = append(lost, during.excess(&usual, e.what()))
	}
	return lost
}

// sumOf adds up the calls, errors and seconds of some steps.
func (fl *fleet) sumOf(points []minutes.Point, in func(step int) bool) (t tally) {
	for i := range points {
		if p := &points[i]; in(fl.line.stepOf(p.Minute)) {
			t.calls, t.bad[failed], t.seconds = t.calls+float64(p.Calls), t.bad[failed]+float64(p.Errors), t.seconds+p.Durations.Seconds()
		}
	}
	return t
}

// innerCause returns the one inner operation of a service that loses about what all of its entries do; nil if
// e is no entry, or there is none.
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

// order puts what goes on first, then the clearest; and before each group those that it may follow from.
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
