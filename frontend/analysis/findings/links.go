package findings

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/parts"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file sets the causes that no verdict shows.

// withoutCallersWaits drops the waits of a service that waits longer for most of its callees, while nobody else
// does. Its own episodes then have no other cause.
func (fl *fleet) withoutCallersWaits(all []*linked) []*linked {
	return slices.DeleteFunc(slices.Clone(all), func(e *linked) bool {
		if e.wait == nil || e.verdict != nil {
			return false
		}
		with := func(is func(*linked) bool) int {
			return tally.Count(all, func(o *linked) bool { return o.what() == Slow && o.overlaps(e.episode) && is(o) })
		}
		waits := with(func(o *linked) bool { return o.wait != nil && o.service == e.service })
		callees := tally.Count(fl.services[e.service].peers, func(s *subject) bool { return s.served != nil })
		return waits >= 2 && 2*waits > callees && with(func(o *linked) bool { return o.wait != nil && o.dependency == e.dependency }) == 1 &&
			with(func(o *linked) bool { return o.service == e.service && o.dependency.Name == "" }) > 0
	})
}

// link sets the causes that traces have not shown, from the service graph.
func (g *graph) link(episodes []*linked) {
	unexplained := func(e *linked) bool {
		return e.cause == nil && !e.isCount() && e.wait == nil && (e.verdict == nil || g.mayWaitUntraced(e))
	}
	for _, e := range slices.Backward(episodes) { // weakest first, so that in a call cycle the strongest remains the root
		if unexplained(e) && !g.waitsForRepeats(e, episodes) {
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

// mayWaitUntraced reports whether the trouble of an episode may be that of calls which are not in its traces. Those then
// end in its service, wherever the trouble arises.
func (fl *fleet) mayWaitUntraced(e *linked) bool {
	if e.dependency.Name != "" || e.verdict != nil && e.verdict.Origin != Own {
		return false
	}
	calls := fl.services[e.service].untracedCalls
	usual := fl.sumOf(calls, e.inBaseline)
	during := fl.sumOf(calls, e.includes)
	return usual.Calls > 0 && during.Excess(&usual, e.what().cost()) >= minExplained*e.during.Excess(&e.usual, e.what().cost())
}

// waitsForRepeats reports whether traces show that an episode is slow only by the added calls of another.
func (g *graph) waitsForRepeats(e *linked, all []*linked) bool {
	if !e.sameSpeed {
		return false
	}
	cause := g.countAsCause(e, all)
	return cause != nil && cause.what() == Calls
}

// graph is the service graph, with cached reachability.
type graph struct {
	*fleet
	below map[rollups.Node]map[rollups.Node]bool
}

func newGraph(fl *fleet) *graph { return &graph{fl, map[rollups.Node]map[rollups.Node]bool{}} }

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
func (g *graph) mayFollow(e, from *linked) bool {
	switch {
	case !e.overlaps(from.episode) || e.ongoing && !from.ongoing && e.to > from.to+changes.MaxGapSteps:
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
	waited := g.waited(e.episode)
	most := minExplained * e.during.Excess(&e.usual, e.what().cost())
	for _, p := range places {
		explained := lost[p]
		// Skip this check for a part: edges are not broken down by part, so the other calls would mask it.
		// Nor do they have status codes.
		if e.part == (parts.Part{}) && e.dependency.Name == "" && e.as != Status && clearest[p].as != Status {
			explained = min(explained, g.waitedFor(e.episode, waited, p.Node))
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
		lost = append(lost, during.Excess(&usual, e.what().cost()))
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

// innerCause returns the service's only degraded inner operation, if its excess is about the same as that
// of all entry operations together. It returns nil if there is no such operation or e is not an entry.
func innerCause(e *linked, all []*linked) *linked {
	if !e.entry {
		return nil
	}
	var inner []*linked
	var entries float64
	perStep := func(e *linked) float64 { return e.during.Excess(&e.usual, e.what().cost()) / float64(e.to-e.from) }
	for _, o := range all {
		switch {
		case !o.isOfSame(e) || !o.overlaps(e.episode) || o.cause != nil && !o.cause.isOfSame(e):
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

// Latency and errors spread from a callee to its callers. Traffic spreads the other way, and falls when callers
// fail or are slow. So the episodes about counts have rules of their own.

// beginsWith reports whether two episodes overlap, and e began no earlier than o, with some tolerance.
func (e *episode) beginsWith(o *episode) bool {
	return e.overlaps(o) && e.from >= o.start()-changes.MaxGapSteps && (o.ongoing || !e.ongoing || e.to <= o.to+changes.MaxGapSteps || e.catchesUpAfter(o))
}

func (e *episode) isFall() bool  { return e.what() == Silent || e.what() == Traffic && e.now < e.before }
func (e *episode) isSurge() bool { return e.what() == Traffic && e.now > e.before }

// callsDirectly reports whether a service calls another, or sends messages to it.
func (fl *fleet) callsDirectly(caller, callee *linked) bool {
	return slices.ContainsFunc(fl.services[callee.service].callers, func(n rollups.Node) bool {
		return n == nodeOf(caller.service) || slices.ContainsFunc(fl.producers[n], func(p *subject) bool { return p.service == caller.service })
	})
}

// causeOfCount returns the episode that explains an episode about counts, or nil.
func (g *graph) causeOfCount(e *linked, all []*linked) *linked {
	c := countRules{g, e}
	// first returns the first episode that meets a rule. An earlier rule goes before a later one.
	first := func(rules ...func(*linked) bool) *linked {
		for _, holds := range rules {
			if at := slices.IndexFunc(all, func(o *linked) bool { return c.mayBeCause(o) && holds(o) }); at >= 0 {
				return all[at]
			}
		}
		return nil
	}
	switch {
	case e.everything || e.probesFail:
		return nil
	case e.what() == Lag:
		return first(c.consumerSuffers, c.workOnMessagesIsSlow)
	case e.what() == Calls:
		return first(c.failuresAreRetried, c.repeatsCallsWithin)
	case e.isSurge():
		return first(c.callerSendsMore, c.catchesUp, c.troubleBeginsWithSurge)
	case e.what() == Silent && first(c.callersGetNoAnswer) != nil: // it is down
		return nil
	case e.role != whole && first(c.serviceIsSilent) != nil:
		return first(c.serviceIsSilent)
	case e.isFall() && first(c.lags) != nil: // its queue still gets messages
		return first(c.takesFewerMessages, c.consumerIsStuck)
	}
	return first(c.callerSendsLess, c.callerGivesUp, c.callersWait)
}

// countRules has the rules by which another episode explains one about counts.
type countRules struct {
	graph *graph
	count *linked
}

// mayBeCause is what every rule requires.
func (c countRules) mayBeCause(o *linked) bool {
	e := c.count
	// A caller in another environment may be one of many, and may have gone long ago.
	isForeign := c.graph.isGuest(o.service) && !c.graph.isGuest(e.service)
	isStale := isForeign && o.isFall() && !c.followsSoon(o)
	isOther := o != e && o.root() != e
	return isOther && !isStale && e.beginsWith(o.episode)
}

func (c countRules) followsSoon(o *linked) bool { return c.count.from <= o.from+changes.MaxGapSteps }
func (c countRules) inService(o *linked) bool   { return o.service == c.count.service }
func (c countRules) inConsumer(o *linked) bool  { return c.inService(o) && o.kind == kindConsumer }
func (c countRules) lags(o *linked) bool        { return c.inService(o) && o.what() == Lag }

func (c countRules) inCaller(o *linked) bool {
	return !c.inService(o) && c.graph.callsDirectly(o, c.count)
}

func (c countRules) isUpstream(o *linked) bool {
	isIndirect := !c.inService(o) && c.followsSoon(o) && c.graph.reaches(nodeOf(o.service), nodeOf(c.count.service))
	return isIndirect || c.inCaller(o)
}

func (c countRules) consumerSuffers(o *linked) bool { return c.inConsumer(o) && !o.isCount() }

// workOnMessagesIsSlow allows for a consumer whose span ends before the work on its message begins.
func (c countRules) workOnMessagesIsSlow(o *linked) bool {
	isSlow := c.inService(o) && o.what() == Slow && o.ownHarm().delay() >= annoying
	return isSlow && c.graph.backgroundShare(requestsOf(o.sampled)) > majority
}

func (c countRules) failuresAreRetried(o *linked) bool {
	e := c.count
	switch {
	case o.what() != Errors:
		return false
	case o.subject == e.subject || o.node() == e.dependency:
		return true
	}
	isBelow := c.inService(o) && !o.isEntry() || c.graph.callsDirectly(e, o)
	return e.dependency.Name == "" && isBelow
}

// repeatsCallsWithin holds for an inner operation that is repeated together with the calls to a dependency.
func (c countRules) repeatsCallsWithin(o *linked) bool {
	isAround := c.count.dependency.Name == "" && o.dependency.Name != ""
	return isAround && c.inService(o) && o.what() == Calls
}

func (c countRules) callerSendsMore(o *linked) bool {
	return (o.isSurge() || o.what() == Calls) && c.isUpstream(o)
}

func (c countRules) catchesUp(o *linked) bool {
	wasBehind := c.lags(o) || c.inConsumer(o) && o.isFall()
	return wasBehind && o.from < c.count.from
}

func (c countRules) troubleBeginsWithSurge(o *linked) bool {
	areTogether := c.followsSoon(o) && o.from <= c.count.from+changes.MaxGapSteps
	return areTogether && c.inService(o) && o.hasWorseCalls()
}

// hasWorseCalls reports whether calls fail, or are slow for another reason than more spans in them.
func (e *traced) hasWorseCalls() bool { return !e.isCount() && !e.sameSpeed }

func (c countRules) callersGetNoAnswer(o *linked) bool {
	return o.isUnanswered() && o.node() == c.count.node()
}

func (c countRules) serviceIsSilent(o *linked) bool { return c.inService(o) && o.isSilentService() }

func (e *episode) isSilentService() bool { return e.what() == Silent && e.role == whole }

func (c countRules) takesFewerMessages(o *linked) bool { return c.lags(o) && c.count.what() == Traffic }

func (c countRules) consumerIsStuck(o *linked) bool {
	return c.inConsumer(o) && o.what() == Slow && o.ownHarm().delay() >= stalledSeconds
}

func (c countRules) callerSendsLess(o *linked) bool {
	return o.isFall() && c.isUpstream(o) && c.graph.fellEnough(o, c.count)
}

// callerGivesUp holds if a caller fails before it gets to the counted calls. Failures without a known origin may instead
// come from a service that is silent.
func (c countRules) callerGivesUp(o *linked) bool {
	e := c.count
	if o.what() != Errors || o.during.Share(tally.Failed) < changes.LargeErrorShare {
		return false
	}
	isBefore := c.isUpstream(o) || c.inService(o) && e.role != whole
	hasOrigin := o.root().verdict != nil || o.root().node() != nodeOf(o.service)
	return isBefore && (hasOrigin || !e.isSilentService())
}

// callersWait holds if users and callers wait, and so ask less often.
func (c countRules) callersWait(o *linked) bool {
	e := c.count
	isOnDemand := e.what() == Traffic || e.role != whole && e.period == 0
	isNear := (c.inService(o) || c.inCaller(o)) && c.followsSoon(o)
	return isOnDemand && isNear && o.hasWorseCalls()
}

// fellEnough reports whether the fall of a caller can explain that of its callee. A queue that still gets
// messages shows that it cannot.
func (g *graph) fellEnough(caller, callee *linked) bool {
	for _, n := range g.services[callee.service].callers {
		if sent := g.line.countsOf(g.producers[n]...).Calls; callee.what() == Silent && callee.role == whole && tally.Total(sent[callee.from:callee.to]) >= changes.MinBadCalls {
			return false
		}
	}
	return caller.what() == Silent || callee.what() != Silent || callee.role != whole || caller.now < (1-nearlyAll)*caller.before
}

// isUnanswered reports whether an episode is about calls to a service that has no spans for them.
func (e *linked) isUnanswered() bool {
	if e.callee.Name != "" {
		return e.verdict.unanswered || e.role == plain && e.dependency.Name != ""
	}
	return !e.isCount() && e.role == plain && e.dependency.Name != "" && e.dependency.Kind == rollups.Service
}

// loadAsCause returns the episode of more calls for each request that has made their callee slow, or what it calls. A
// callee that has slowed down by more than its load has grown is more likely polled or retried because it is slow.
func (g *graph) loadAsCause(e *linked, all []*linked) *linked {
	if e.what() != Slow {
		return nil
	}
	load := e.during.Calls / float64(e.to-e.from) / (e.usual.Calls / float64(len(e.baselineSteps)))
	for _, o := range all {
		if o.what() != Calls || max(o.from-e.from, e.from-o.from) > 1 || o.root() == e {
			continue
		}
		// A statement that is repeated shifts the durations of all calls to its database, though none is slower.
		isShifted := o.subject == e.subject && e.callee.Name == ""
		isLoaded := g.reaches(o.dependency, e.node()) && load >= max(repeatFactor, e.factor())
		if isShifted || isLoaded {
			return o
		}
	}
	return nil
}

// countAsCause returns the episode about counts that explains slow or failed calls for which nothing else was
// found: more calls for each request, or the only callee that has gone silent.
func (g *graph) countAsCause(e *linked, all []*linked) *linked {
	var silent []*linked
	for _, o := range all {
		if !o.isCount() || !e.beginsWith(o.episode) || o.root() == e || e.dependency.Name != "" || g.isBesideRepeats(e, o, all) {
			continue
		}
		switch {
		case o.what() == Calls && e.what() == Slow && g.reaches(e.node(), o.node()):
			added := o.during.Seconds * float64(e.to-e.from) / float64(o.to-o.from)
			if o.service != e.service { // it may have other callers
				added = min(added, g.waitedFor(e.episode, g.waited(e.episode), o.node()))
			}
			if e.sameSpeed || added >= minExplained*e.during.Excess(&e.usual, tally.Time) {
				return o
			}
		case e.sameSpeed && o.what() != Lag && g.reaches(e.node(), o.node()): // the mix of requests has changed
			return o
		case o.what() == Silent && o.role == whole && o.cause == nil && !o.stillCalled && e.verdict == nil && o.service != e.service && slices.Contains(g.services[o.service].callers, e.node()):
			silent = append(silent, o)
		}
	}
	if len(silent) != 1 {
		return nil
	}
	return silent[0]
}

// A dependency that refuses the calls of one version, and answers those of another at the same time, works. The remedy
// is a rollback, so the caller is blamed. The rollups of edges have no versions, so this takes a query.

// blamesCaller reports whether the trouble with the calls to a dependency is the fault of the service that makes them.
func (e *linked) blamesCaller() bool { return e.ownPool || e.ownVersion != "" }

// markOwnVersions sets ownVersion in the episodes whose failed calls to a dependency all come from one version.
func (f *finder) markOwnVersions(ctx context.Context, fl *fleet, episodes []*linked) {
	checked := map[*linked]bool{}
	checks := 0
	for _, e := range episodes {
		// The timeouts of one version make the dependency look slow.
		isOrigin := e.cause == nil || e.cause.subject == e.subject && e.accountsFor(e.cause)
		if checked[e] || e.what() != Errors || !isOrigin || e.blamed().Kind == rollups.Service || checks == maxChecks {
			continue
		}
		alongside := slices.DeleteFunc(slices.Clone(episodes), func(o *linked) bool { return !o.isInPlaceOf(e) || !o.overlaps(e.episode) })
		if slices.ContainsFunc(alongside, func(o *linked) bool { return o.what() == Errors && o.service != e.service }) {
			continue
		}
		checks++
		version, err := f.failingVersion(ctx, fl, e.episode)
		if err != nil {
			f.Lacks.Add(NewLack(LackCheckFailed, "failed calls to dependencies were not compared by version").Because(Reason(ctx, err)))
			return
		}
		if version != "" {
			e.cause = nil
		}
		for _, o := range alongside {
			switch {
			case o.what() == Errors:
				checked[o] = true
				o.ownVersion = version
			case version != "" && o.cause == nil && o.service == e.service && e.accountsFor(o):
				o.cause = e
			}
		}
	}
}

// accountsFor reports whether most of the slow calls of another episode can be the failed ones of e.
func (e *linked) accountsFor(slow *linked) bool {
	return slow.ownHarm().Delayed <= 2*e.during.Bad[tally.Failed]
}

// failingVersion returns the version that alone fails to call the dependency of an episode, or "". It reads the start of
// the episode, so that the answer stays the same when a bad version has replaced the good one.
func (f *finder) failingVersion(ctx context.Context, fl *fleet, e *episode) (string, error) {
	var conditions []string
	var usual tally.Calls
	for _, s := range fl.service(e.service).peers {
		if s.dependency == e.dependency { // with its stages: a version that cannot connect sends no query
			conditions = append(conditions, s.narrowed(cmp.Or(s.peerFilter, fl.callsByRules(s))))
			before := fl.sumOf(s.points, e.inBaseline)
			usual.Merge(&before, 1)
		}
	}
	if e.isStatus() {
		usual = e.usual
	}
	from, to := fl.readableOf(e)
	start, _ := e.cuts.Narrow(fl.line.time(e.from), to)
	read := periodOf(start.Add(-changes.MaxGapSteps*time.Minute), start.Add(min(to.Sub(from), comparedMinutes*time.Minute)))
	q := &parts.VersionQuery{
		Source: f.source, Tenant: f.tenant, OnRead: f.addCompleteness, From: read.from, To: read.to,
		Calls: spansOf(e.senders(), conditions...), Failed: fl.failedCalls(e.subject),
	}
	return q.FailingAlone(ctx, start, usual.StoredErrors/max(usual.StoredCalls, 1))
}
