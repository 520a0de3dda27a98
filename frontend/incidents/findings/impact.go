package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// The lost requests of an incident are those that its conditions have counted at the entries. The estimate of harm.go
// stands in where no counts are its own: without conditions, or if another fault harms the same requests. It also gives
// the delays, because a condition counts every request above its bound, whatever has delayed it and by how much.

// impact returns Finding.Harm. It is nil unless traces have shown the harm.
func (g *ranked) impact() *Harm {
	if !g.traced {
		return nil
	}
	h := g.withCounts(g.ofUsers, false).inWholeRequests()
	if other := g.withCounts(g.inBackground, true).inWholeRequests(); other.Lost > 0 || other.delay() >= noticeable {
		h.Background = other
	}
	return h
}

// withCounts returns an estimate with the lost requests that the conditions have counted, if they tell.
func (g *ranked) withCounts(h Harm, isBackground bool) *Harm {
	counting := g.counting(isBackground)
	from, to := g.line.minute(g.since()), g.line.minute(g.measuredTo())
	for _, c := range counting {
		from, to = max(from, c.First), min(to, c.First+rollups.Minute(len(c.Figures)))
	}
	// The floor says what may page, but the group has a baseline that says what is usual.
	lacksBaseline := slices.ContainsFunc(counting, func(c *paging.Condition) bool { return c.Usual.IsFloor() })
	isCounted := len(counting) > 0 && from < to && g.line.step == 1 && g.site == nil // a site harms more entries than are sampled
	if h.Lost == 0 || !isCounted || lacksBaseline || g.sharesEntries(counting) {
		return &h
	}
	sum := new(Harm)
	for _, c := range counting {
		within := lossesCounted(c, from, to)
		sum.add(within)
		// The minute on each side may have a few seconds of the fault. If it has more, they are another's.
		for _, m := range []rollups.Minute{from - 1, to} {
			if margin := lossesCounted(c, m, m+1); (m == c.Since || m == c.Last) && 2*margin.Lost < within.Lost/float64(to-from) {
				sum.add(margin)
			}
		}
	}
	times := cmp.Or(g.timesCounted(counting, isBackground, g.line.stepOf(from), g.line.stepOf(to-1)+1), 1)
	h.Lost, h.Refused = sum.Lost/times, sum.Refused/times
	return &h
}

// lossesCounted returns the failed or refused requests that a condition has counted in some minutes, beyond its baseline.
func lossesCounted(c *paging.Condition, from, to rollups.Minute) *Harm {
	sum := c.During(from, to)
	h := &Harm{Lost: max(sum.Added, 0)}
	if c.Usual.IsFloor() { // nothing shows that any of them are usual
		h.Lost = sum.Harmed
	}
	if c.Signal == paging.Refused {
		h.Refused = h.Lost
	}
	return h
}

// counting returns the conditions that count the lost requests of a group. Behind a service that forwards no trace
// headers, the same requests seem to enter again. So it keeps only the outermost services.
func (g *ranked) counting(isBackground bool) (all []*paging.Condition) {
	for _, c := range g.paging {
		isOfLosses := c.Excuse == "" && (c.Signal == paging.Failed || c.Signal == paging.Refused)
		repeats := func(o *paging.Condition) bool { return o.Key == c.Key && o.Signal == c.Signal }
		if isOfLosses && isInBackground(c) == isBackground && !slices.ContainsFunc(all, repeats) {
			all = append(all, c)
		}
	}
	isCounting := func(n rollups.Node) bool {
		return slices.ContainsFunc(all, func(c *paging.Condition) bool { return nodeOf(g.fleet.serviceOfEntry(c)) == n })
	}
	return those(all, func(c *paging.Condition) bool {
		return !slices.ContainsFunc(g.fleet.service(g.fleet.serviceOfEntry(c)).callers, isCounting)
	})
}

// sharesEntries reports whether another fault has a part in the counts of some conditions.
func (g *group) sharesEntries(counting []*paging.Condition) bool {
	for other := range g.mixed {
		if other.Kind == Errors && slices.ContainsFunc(counting, func(c *paging.Condition) bool { return g.fleet.isAtEntry(other.identity, c) }) {
			return true
		}
	}
	return slices.ContainsFunc(g.conditions(), func(e *linked) bool {
		return e.what() == Errors && (e.elsewhere > minRelevantShare || e.cuts.SplitMinute())
	})
}

// timesCounted returns how often some conditions count a lost request of a group, on average. They count each attempt
// of a proxy, even if a later one has saved the request. They miss a request whose route is too rare for a condition, or
// that is outside their steps [from, to). It returns 0 if the sample does not tell.
func (g *group) timesCounted(counting []*paging.Condition, isBackground bool, from, to int) float64 {
	var requests, counts float64
	for _, e := range g.deepest(Errors) {
		calls := g.sampleOf(e)
		weightIn := func(from, to int) float64 {
			return g.fleet.sumOf(e.points, func(step int) bool { return step >= from && step < to }).Bad[e.test] / float64(len(calls))
		}
		first, last := g.stepsOf(e)
		all, counted := weightIn(first, last), weightIn(max(first, from), min(last, to))
		lost, _ := entriesOf(calls, (*span).failsEntry)
		for _, entry := range requestsOf(calls) {
			if (g.fleet.backgroundShare([]*span{entry}) > 0) != isBackground {
				continue
			}
			isLost := slices.Contains(lost, entry)
			if isLost {
				requests += all
			}
			counts += counted * float64(g.fleet.countsIn(entry, isLost, counting))
		}
	}
	if requests == 0 {
		return 0
	}
	return counts / requests
}

// countsIn returns how many spans of a request some conditions count. Unless it is lost, those are its retried attempts.
func (fl *fleet) countsIn(entry *span, isLost bool, counting []*paging.Condition) (n int) {
	for s := range entry.below {
		isBad := s.role == derived.RoleRequest && (s.wentWrong() || s.decides) // a GraphQL operation fails with its resolvers
		if isBad && (isLost || s.isMadeGood) && slices.ContainsFunc(counting, func(c *paging.Condition) bool { return fl.isAtEntry(s.identity, c) }) {
			n++
		}
	}
	return n
}
