package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file sets the causes that no verdict shows.

// withoutCallersWaits drops the waits of a service that waits longer for most of its callees, while nobody else
// does. Its own conditions then have no other cause. Needed by TestBlameForTime.
func (fl *fleet) withoutCallersWaits(all []*linked) []*linked {
	return slices.DeleteFunc(slices.Clone(all), func(e *linked) bool {
		if e.wait == nil || e.verdict != nil {
			return false
		}
		with := func(is func(*linked) bool) int {
			return tally.Count(all, func(o *linked) bool { return o.what() == Slow && o.overlaps(e.condition) && is(o) })
		}
		waits := with(func(o *linked) bool { return o.wait != nil && o.service == e.service })
		callees := tally.Count(fl.services[e.service].peers, func(s *subject) bool { return s.served != nil })
		return waits >= 2 && 2*waits > callees && with(func(o *linked) bool { return o.wait != nil && o.dependency == e.dependency }) == 1 &&
			with(func(o *linked) bool { return o.service == e.service && o.dependency.Name == "" }) > 0
	})
}

// link sets the causes that traces have not shown, from the service graph.
func (g *graph) link(conditions []*linked) {
	unexplained := func(e *linked) bool {
		return e.cause == nil && !e.isCount() && e.wait == nil && (e.verdict == nil || g.mayWaitUntraced(e))
	}
	for _, e := range slices.Backward(conditions) { // weakest first, so that in a call cycle the strongest remains the root
		if unexplained(e) && !g.waitsForRepeats(e, conditions) {
			e.cause = g.causeOf(e, conditions)
		}
	}
	for _, e := range slices.Backward(conditions) {
		if e.isCount() {
			e.cause = g.causeOfCount(e, conditions)
		}
	}
	for _, e := range conditions {
		if e.cause == nil {
			e.cause = g.loadAsCause(e, conditions)
		}
		if e.cause == nil && !e.isCount() && e.callee.Name == "" {
			e.cause = cmp.Or(g.repeatsAsCause(e, conditions), innerCause(e, conditions))
		}
	}
}

// mayWaitUntraced reports whether the trouble of a condition may be that of calls which are not in its traces. Those then
// end in its service, wherever the trouble arises. Needed by TestHeadersThatAreNotForwarded.
func (fl *fleet) mayWaitUntraced(e *linked) bool {
	if e.dependency.Name != "" || e.verdict != nil && e.verdict.Origin != Own {
		return false
	}
	calls := fl.services[e.service].untracedCalls
	return fl.sumOf(calls, e.inBaseline).Calls > 0 && fl.excessIn(calls, e.condition, e.what().cost()) >= minExplained*e.excess()
}

// waitsForRepeats reports whether traces show that a condition is slow only by the added calls of another.
// Needed by TestRepeatedQueryBesideAnotherFault.
func (g *graph) waitsForRepeats(e *linked, all []*linked) bool {
	return e.sameSpeed && g.repeatsAsCause(e, all) != nil
}

// graph is the service graph, with cached reachability.
type graph struct {
	*fleet
	below map[rollups.Node]map[rollups.Node]bool
}

func newGraph(fl *fleet) *graph { return &graph{fl, map[rollups.Node]map[rollups.Node]bool{}} }

// reaches reports whether from is to, or calls it directly or indirectly.
func (g *graph) reaches(from, to rollups.Node) bool {
	return from == to || memoized(g.below, from, func() map[rollups.Node]bool { return g.calledFrom(from) })[to]
}

// calledFrom returns the services and the dependencies that a service calls, directly or not.
func (fl *fleet) calledFrom(caller rollups.Node) map[rollups.Node]bool {
	seen := map[rollups.Node]bool{}
	for next := []rollups.Node{caller}; len(next) > 0; next = next[1:] {
		for _, c := range fl.calls[next[0]] {
			if !seen[c.to] {
				seen[c.to] = true
				next = append(next, c.to)
			}
		}
	}
	return seen
}

// mayFollow reports whether e could be a symptom of from: they overlap in time, and e is on the caller's
// side of from in the graph.
func (g *graph) mayFollow(e, from *linked) bool {
	switch {
	case !e.overlaps(from.condition) || e.ongoing && !from.ongoing && e.to > from.to+changes.MaxGapSteps:
		return false
	case e.dependency.Name != "": // only a dependency that is a service, and answers too late, can have a cause of its own
		return e.dependency.Kind == rollups.Service && from.blamed() != e.dependency && g.reaches(e.dependency, from.node())
	case from.blamed().Name != "":
		return g.reaches(e.node(), nodeOf(from.service))
	}
	return e.service != from.service && g.reaches(e.node(), from.node())
}

// causeOf returns the condition among e's callees that explains the most of e's excess time or errors. It
// returns nil if none explains enough. Needed by TestHeadersThatAreNotForwarded.
func (g *graph) causeOf(e *linked, all []*linked) (cause *linked) {
	type site struct {
		rollups.Node
		Kind
	}
	lost := map[site]float64{}
	clearest := map[site]*linked{}
	var places []site
	mayTimeOut := g.mayWaitUntraced(e) // or else traces would show it
	for _, c := range all {
		if c.isCount() || c == e || !g.mayFollow(e, c) || c.root() == e || e.what() == Errors && c.what() == Slow && !mayTimeOut {
			continue
		}
		p := site{c.node(), c.what()}
		if clearest[p] == nil {
			clearest[p], places = c, append(places, p)
		}
		during := g.sumOf(c.points, e.includes)
		excess := during.Excess(&c.usual, c.what().cost())
		switch {
		case c.what() == e.what():
		case c.what() == Slow:
			excess = c.ownHarm().Delayed
		default: // failed calls are retried, which takes time
			excess *= during.Seconds / max(during.Calls, 1)
		}
		lost[p] += max(excess, 0)
	}
	if len(places) == 0 {
		return nil
	}
	waited := g.waited(e.condition)
	most := minExplained * e.excess()
	for _, p := range places {
		explained := lost[p]
		// Skip this check for a part: edges are not broken down by part, so the other calls would mask it.
		// Nor do they have status codes.
		if e.part == (parts.Part{}) && e.dependency.Name == "" && e.as != Status && clearest[p].as != Status {
			explained = min(explained, g.waitedFor(e.condition, waited, p.Node))
		}
		if explained > most {
			cause, most = clearest[p], explained
		}
	}
	return cause
}

// waited returns the excess time or errors on each outgoing edge of e's service during the condition.
func (g *graph) waited(e *condition) (lost []float64) {
	for _, c := range g.calls[nodeOf(e.service)] {
		lost = append(lost, g.excessIn(c.points, e, e.what().cost()))
	}
	return lost
}

// waitedFor adds up the results of waited for the edges that lead to a node.
func (g *graph) waitedFor(e *condition, waited []float64, n rollups.Node) (lost float64) {
	for i, c := range g.calls[nodeOf(e.service)] {
		if g.reaches(c.to, n) {
			lost += max(waited[i], 0)
		}
	}
	return lost
}

// innerCause returns the service's only degraded inner operation, if its excess is about the same as that
// of all entry operations together. It returns nil if there is no such operation or e is not an entry.
// Needed by TestTitleNamesWhatWasMeasured.
func innerCause(e *linked, all []*linked) *linked {
	if !e.entry {
		return nil
	}
	var inner []*linked
	var entries float64
	perStep := func(e *linked) float64 { return e.excess() / float64(e.to-e.from) }
	for _, o := range all {
		switch {
		case !o.isOfSame(e) || !o.overlaps(e.condition) || o.cause != nil && !o.cause.isOfSame(e):
		case o.isEntry():
			entries += perStep(o)
		default:
			inner = append(inner, o)
		}
	}
	if len(inner) != 1 || inner[0].root() == e {
		return nil
	}
	if excess := perStep(inner[0]); excess > tally.Bulk*entries && excess < maxInnerShare*entries {
		return inner[0]
	}
	return nil
}
