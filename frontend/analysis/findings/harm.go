package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/parts"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Harm is what an incident has cost in its time at the entry points, which are the root spans of traces. The numbers are
// estimates, and count only what exceeds the baseline.
type Harm struct {
	// Lost counts the requests that failed, and Delayed those that were slow. Waited is the sum of their delays
	// in seconds.
	Lost    float64 `json:"lost"`
	Delayed float64 `json:"delayed"`
	Waited  float64 `json:"waited"`
	// Background has the same for messages and runs of jobs, for which no user waits. Only the impact of an incident has
	// it. Any other includes them in its own numbers.
	Background *Harm `json:"background,omitempty"`

	// background is the share of those in the numbers.
	background float64
}

// delay returns the mean delay of the delayed requests.
func (h *Harm) delay() float64 { return h.Waited / max(h.Delayed, 1) }

// weight returns how many requests of users one of the harmed requests is worth.
func (h *Harm) weight() float64 { return 1 - (1-unfeltWeight)*h.background }

// score converts harm to a number of lost requests.
func (h *Harm) score() float64 { return (h.Lost + min(h.Waited/patience, h.Delayed)) * h.weight() }

func (h *Harm) add(o *Harm) {
	if all := h.Lost + h.Delayed + o.Lost + o.Delayed; all > 0 {
		h.background = (h.background*(h.Lost+h.Delayed) + o.background*(o.Lost+o.Delayed)) / all
	}
	h.Lost, h.Delayed, h.Waited = h.Lost+o.Lost, h.Delayed+o.Delayed, h.Waited+o.Waited
}

// times returns a share of the harm.
func (h *Harm) times(share float64) *Harm {
	return &Harm{Lost: share * h.Lost, Delayed: share * h.Delayed, Waited: share * h.Waited, background: h.background}
}

// ownHarm returns the harm of an episode if each of its calls were a request.
func (e *traced) ownHarm() *Harm { return e.harmIn(&e.during) }

// harmIn is ownHarm for some of the calls of an episode.
func (e *traced) harmIn(during *tally.Calls) *Harm {
	bad := during.Bad[e.test]
	added := max(bad-during.Calls*e.usual.Share(e.test), 0)
	here := 1.0
	if e.verdict != nil {
		here -= e.elsewhere
	}
	h := &Harm{Lost: min(added, here*bad)}
	if e.what() == Slow && bad > 0 {
		// The median of the slow calls keeps a few unrelated outliers from adding to the harm.
		before, now := changes.SlowCalls(e.test, &e.usual, during)
		// The test misses no delays if hardly any call was that slow before, and the delay is beyond its bound.
		isApart := e.usual.Share(e.test) < changes.MinSlowShare && now-before > float64(e.test.Bound())/1e9
		if !isApart {
			added = max(added, during.Calls*e.delayedShare(during, now-before))
		}
		bad = here * max(bad, added)
		h = &Harm{Delayed: min(added, bad), Waited: max(min(during.Excess(&e.usual, tally.Time), bad*(now-before)), 0)}
	}
	if e.kind == kindConsumer || e.apart == derived.RoleWait && !e.isStream() {
		h.background = 1
	}
	return h
}

// delayedShare estimates the share of some calls that an episode has delayed, of which the slow ones have lost the
// given seconds. Its test misses the calls that stay below the bound, and those that would be above it anyway.
//
// A delay makes the fast calls rarer by the share that it hits. That is too much if it hits only fast calls, or if the
// others have merely drifted. So bounds far below the delay do not count, and the share must also show in as many
// quantiles.
func (e *episode) delayedShare(during *tally.Calls, delay float64) float64 {
	var rarer, later float64
	for t := range e.test + 1 {
		isNearDelay := 2*float64(t.Bound())/1e9 > minRelevantShare*delay
		if fast := 1 - e.usual.Share(t); fast > 0 && isNearDelay {
			rarer = max(rarer, 1-(1-during.Share(t))/fast)
		}
	}
	const quantiles = 50
	for i := range quantiles {
		q := float64(i) / quantiles
		if during.Quantile(q)-e.usual.Quantile(q) >= minRelevantShare*delay {
			later++
		}
	}
	return min(rarer, later/quantiles)
}

// episodes returns the members and the symptoms of a group.
func (g *group) episodes() []*linked { return slices.Concat(g.members, g.symptoms) }

// stepsOf returns the steps in which an episode can be harm of a group. A caller's episode may have begun with an
// earlier fault, or go on with a later one.
func (g *group) stepsOf(e *linked) (from, to int) {
	from = max(e.from, g.since())
	if g.ongoing {
		return min(from, e.to), e.to
	}
	to = min(e.to, g.to)
	return min(from, to), to
}

// sampleOf returns the sampled calls of an episode in the time of a group.
func (g *group) sampleOf(e *linked) []*span {
	from, to := g.stepsOf(e)
	return those(e.sampled, func(s *span) bool { return s.step >= from && s.step < to })
}

// harmOf returns the harm that an episode shows in the time of a group. It is nil if that is not known.
func (g *group) harmOf(e *linked) *Harm {
	if e.isCount() {
		if g.traced && e.what() != Lag { // calls that were not made have neither failed nor waited
			return nil
		}
		return e.harm
	}
	calls := g.sampleOf(e)
	if g.traced && len(calls) == 0 {
		return nil
	}
	from, to := g.stepsOf(e)
	during := g.fleet.tallyOf(e.episode, from, to)
	h := e.harmIn(&during)
	switch {
	case g.traced && e.what() == Slow:
		return g.fleet.delaysAtEntries(h, calls)
	case g.traced:
		return g.lossesAtEntries(h, e, calls)
	case !g.isAtEntryPoint(e):
		return h.times(unfeltWeight)
	}
	return h
}

// isAtEntryPoint guesses without traces whether the calls of an episode are requests from outside.
func (g *group) isAtEntryPoint(e *linked) bool {
	return e.dependency.Name == "" && g.fleet.services[e.service].isEntryPoint()
}

// isOfRequests reports whether traces show that the calls of an episode are entry points, and part of no other request.
func (g *group) isOfRequests(e *linked) bool {
	calls := g.sampleOf(e)
	return len(calls) > 0 && g.isAtEntryPoint(e) && !slices.ContainsFunc(calls, func(s *span) bool { return s.outermost().awaited })
}

// entriesOf returns the entry points of the calls that reach theirs, each once, and the number of those calls.
func entriesOf(calls []*span, reaches func(*span) bool) (entries []*span, reaching int) {
	for _, call := range calls {
		entry := call.entry()
		if !entry.isRequest() || !reaches(call) {
			continue
		}
		reaching++
		if !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	return entries, reaching
}

func requestsOf(calls []*span) []*span {
	entries, _ := entriesOf(calls, func(*span) bool { return true })
	return entries
}

// backgroundShare returns the share of entry points that are messages or runs of a job.
func (fl *fleet) backgroundShare(entries []*span) float64 {
	n := tally.Count(entries, func(s *span) bool {
		if s.role == derived.RoleWait {
			return !s.isStream
		}
		if s.kind != kindInternal || s.decides {
			return s.kind == kindConsumer
		}
		// The root spans of a browser or an app are internal too.
		sv := fl.services[s.service]
		return sv == nil || sv.hasIncoming || !slices.ContainsFunc(sv.peers, func(p *subject) bool { return p.role == answered })
	})
	return float64(n) / float64(max(len(entries), 1))
}

// delaysAtEntries converts the harm of slow calls to that of their requests, by a sample of the calls.
func (fl *fleet) delaysAtEntries(h *Harm, calls []*span) *Harm {
	entries, reaching := entriesOf(calls, (*span).holdsUpEntry)
	var took float64
	for _, entry := range entries {
		took += float64(entry.duration) / 1e9
	}
	n := float64(len(calls))
	return &Harm{
		Delayed:    h.Delayed * float64(len(entries)) / n,
		Waited:     min(h.Waited*float64(reaching)/n, h.Delayed*took/n),
		background: fl.backgroundShare(entries),
	}
}

// lossesAtEntries converts the harm of failed calls to that of their requests, by a sample of the calls. Some
// requests fail anyway, so no more are lost than the entry points have in excess.
func (g *group) lossesAtEntries(h *Harm, e *linked, calls []*span) *Harm {
	entries, _ := entriesOf(calls, (*span).failsEntry)
	entries = slices.DeleteFunc(entries, g.fleet.isStray)
	requests := requestsOf(calls)
	lost := h.Lost * float64(len(entries)) / float64(len(calls))
	failures := those(entries, func(s *span) bool { return s.failed })
	// A refusal is no error in the rollups, and a few are normal.
	if refused := len(entries) - len(failures); float64(refused) < changes.LargeErrorShare*float64(len(requests)) {
		lost = min(lost, g.excessFailures(e, failures, calls, h.Lost/float64(len(calls))))
	}
	return &Harm{Lost: lost, background: g.fleet.backgroundShare(entries)}
}

// excessFailures returns how many more requests than usual have failed in the operations of some failures, while an
// episode harmed a group. Those are the entry points of its sampled calls, each of which stands for weight calls. An
// excess that may be chance does not count.
func (g *group) excessFailures(e *linked, failures, calls []*span, weight float64) (excess float64) {
	from, to := g.stepsOf(e)
	seen := map[identity]bool{}
	for _, s := range failures {
		if seen[s.identity] {
			continue
		}
		seen[s.identity] = true
		operation := g.fleet.operation(s.identity)
		if operation == nil { // a service whose rollups were not read
			return math.Inf(1)
		}
		usual := g.fleet.usualOf(operation, e.episode)
		during := g.fleet.sumOf(operation.points, func(step int) bool { return step >= from && step < to })
		if usual.Calls == 0 || usual.ExceededBy(tally.Failed, &during.Sample, during.Bad[tally.Failed]) >= changes.MinLikeEvidence {
			excess += during.Excess(&usual, tally.Failures)
			continue
		}
		below := those(calls, func(call *span) bool { return call.entry().identity == s.identity })
		excess += weight * e.sampledLosses(below, &during)
	}
	return excess
}

// sampledLosses returns how many requests of one operation have failed because of some sampled calls of an episode.
// A fault that touches few requests hides among the operation's other failures, but the requests that it touches then
// fail far more often than all do.
func (e *episode) sampledLosses(calls []*span, all *tally.Calls) float64 {
	entries, _ := entriesOf(calls, (*span).failsEntry)
	// Some of the calls would have failed without the fault, and each may have failed its request.
	usual := float64(len(calls)) * e.usual.Share(e.test) / e.during.Share(e.test)
	failed := float64(tally.Count(entries, func(s *span) bool { return s.failed })) - usual
	requests := float64(len(requestsOf(calls)))
	if failed > 0 && significance.Evidence(failed, requests, all.StoredBad(tally.Failed), all.StoredCalls) >= changes.MinLikeEvidence {
		return failed - requests*all.Share(tally.Failed)
	}
	return 0
}

func weighAll(groups []*group) {
	for _, g := range groups {
		g.weigh()
	}
}

// weigh sets the harm of a group.
//
// The episodes of one service and depth cover different requests, so their harm adds up. Those of different
// services cover the same requests, so the largest sum counts. The entry points of all services are one depth.
func (g *group) weigh() {
	if g.lead().stray {
		return
	}
	type level struct {
		traffic.Service
		kind                         Kind
		entry, edge, wrapper, nested bool
	}
	type one struct {
		identity
		Kind
	}
	all := g.harmful()
	g.traced = slices.ContainsFunc(all, func(e *linked) bool { return len(g.sampleOf(e)) > 0 })
	sums, seen := map[level]*Harm{}, map[one]bool{}
	var levels []*Harm
	for _, e := range all {
		id := one{e.identity, e.reported()}
		id.part = parts.Part{}
		if seen[id] {
			continue
		}
		h := g.harmOf(e)
		if h == nil {
			continue
		}
		seen[id] = true
		l := level{e.service, e.reported(), e.isEntry(), e.dependency.Name != "", e.wrapper, e.apart == derived.RoleRepeat}
		if g.isOfRequests(e) {
			l.Service = traffic.Service{}
		}
		if sums[l] == nil || !l.entry || e.role == whole { // inner operations may enclose each other
			sums[l] = new(Harm)
			levels = append(levels, sums[l])
		}
		sums[l].add(h)
	}
	if len(g.mixed) > 0 { // the entry points, where all of the harm shows, may have been left out
		levels = append(levels, g.sumOfUnrelated(all, Errors), g.sumOfUnrelated(all, Slow))
	}
	g.ofUsers = worstOf(levels, func(h *Harm) float64 { return 1 - h.background })
	if g.traced {
		g.refineLosses()
		g.refineDelays()
	}
	g.inBackground = worstOf(levels, func(h *Harm) float64 { return h.background })
	g.inBackground.background = 1
	g.harm = g.ofUsers
	g.harm.add(&g.inBackground)
	g.noticed = g.lead().what() != Silent && (g.harm.Lost >= 1 || g.harm.delay() >= noticeable || g.lead().isSurge())
}

// sumOfUnrelated adds up the harm of those episodes of a kind whose requests have no calls of each other.
func (g *group) sumOfUnrelated(episodes []*linked, what Kind) *Harm {
	sum := new(Harm)
	counted := map[identity]bool{}
	passed := map[identity]bool{} // by the requests that are counted
	for _, e := range episodes {
		calls := g.sampleOf(e)
		if e.what() != what || len(calls) == 0 || slices.ContainsFunc(calls, func(s *span) bool { return passed[s.identity] }) {
			continue
		}
		var around []*span
		for _, entry := range requestsOf(calls) {
			around = slices.AppendSeq(around, entry.below)
		}
		if slices.ContainsFunc(around, func(s *span) bool { return counted[s.identity] }) {
			continue
		}
		for _, s := range around {
			passed[s.identity] = true
		}
		for _, s := range calls {
			counted[s.identity] = true
		}
		sum.add(g.harmOf(e))
	}
	return sum
}

// entryShares returns the operations through which a kind of harm has reached users in the sample, each with the share
// of those spans that are entry points. So an inner operation hardly counts if the root span of one trace is late. The
// result is nil if these requests also suffer for another reason.
func (g *group) entryShares(kind Kind, reaches func(*span) bool) map[*subject]float64 {
	passed := map[*span]bool{}
	for _, e := range g.episodes() {
		if e.what() != kind {
			continue
		}
		if e.elsewhere > minRelevantShare || e.cuts.SplitMinute() {
			return nil
		}
		for _, s := range g.sampleOf(e) {
			entry := s.entry()
			if !entry.isRequest() || !reaches(s) || g.fleet.backgroundShare([]*span{entry}) > 0 {
				continue
			}
			for ; s != entry.parent; s = s.parent {
				passed[s] = true
			}
		}
	}
	spans := map[*subject][]*span{}
	for s := range passed {
		if g.mixed[effect{s.identity, kind}] {
			return nil
		}
		if operation := g.fleet.operation(s.identity); operation != nil {
			spans[operation] = append(spans[operation], s)
		}
	}
	shares := map[*subject]float64{}
	for operation, all := range spans {
		shares[operation] = float64(tally.Count(all, func(s *span) bool { return !s.awaited })) / float64(len(all))
	}
	return shares
}

// riseAtEntries adds up the harmed calls of the operations of entryShares, and of the rare ones beside them. atMost
// includes all beside them.
func (g *group) riseAtEntries(shares map[*subject]float64, harmed func(*subject) float64) (rise, atMost float64) {
	type layer struct {
		traffic.Service
		kind    int32
		wrapper bool
	}
	ofLayer := map[layer][]float64{}
	for _, s := range g.fleet.subjects {
		if share, isReached := shares[s]; isReached {
			l := layer{s.service, s.kind, s.wrapper}
			ofLayer[l] = append(ofLayer[l], share)
		}
	}
	for _, s := range g.fleet.subjects {
		share, isReached := shares[s]
		if !isReached && s.entry {
			share = tally.Mean(ofLayer[layer{s.service, s.kind, s.wrapper}])
		}
		if share == 0 {
			continue
		}
		n := harmed(s)
		atMost += share * max(n, 0)
		// The sample misses operations whose bad calls are too few for an episode of their own.
		if isReached || n < 2*changes.MinBadCalls {
			rise += share * n
		}
	}
	return rise, atMost
}

// refineLosses replaces the estimate of lost requests by the rise of failures at the entry points, if they differ only
// as a sample does. Where the rollups show every lost request, no more can be lost than they have.
func (g *group) refineLosses() {
	rise, atMost := g.riseAtEntries(g.entryShares(Errors, (*span).failsEntry), func(s *subject) float64 {
		from, to := g.stepsWithMargins(s)
		calm := g.fleet.baselineFor(s, g.lead().episode)
		usual := g.fleet.sumOf(s.points, func(step int) bool { return step < from && slices.Contains(calm, step) })
		during := g.fleet.sumOf(s.points, func(step int) bool { return step >= from && step < to })
		return during.Excess(&usual, tally.Failures)
	})
	switch {
	case math.Abs(g.ofUsers.Lost-rise) <= sampleError*rise:
		g.ofUsers.Lost = rise
	case atMost >= changes.MinBadCalls && g.lossesAreErrors():
		g.ofUsers.Lost = min(g.ofUsers.Lost, atMost)
	}
}

// stepsWithMargins returns the steps of a group, and the one on each side, which may have a few seconds of its fault.
// It leaves out a margin that may have those of another fault in a subject's service.
func (g *group) stepsWithMargins(s *subject) (from, to int) {
	from = g.since()
	to = g.measuredTo()
	troubled := g.fleet.troubledSteps(func(u unrest) bool { return u.service == nodeOf(s.service) && (u.from < from-1 || u.to > to+1) })
	if from > 0 && !troubled[from-1] {
		from--
	}
	if to < g.line.steps && !troubled[to] {
		to++
	}
	return from, to
}

// lossesAreErrors reports whether the entry point of each lost request in the sample is an error in rollups that were
// read. It allows for a few whose client has left, as some always do.
func (g *group) lossesAreErrors() bool {
	var calls []*span
	for _, e := range g.episodes() {
		calls = append(calls, g.sampleOf(e)...)
	}
	entries, _ := entriesOf(calls, (*span).failsEntry)
	hasLeft := func(s *span) bool { return !s.failed && s.outcome == derived.OutcomeCancelled }
	isUncounted := func(s *span) bool { return !s.failed && !hasLeft(s) || g.fleet.operation(s.identity) == nil }
	areFew := float64(tally.Count(entries, hasLeft)) <= changes.LargeErrorShare*float64(len(entries))
	return areFew && !slices.ContainsFunc(entries, isUncounted)
}

// refineDelays adds the delayed requests of entry points that are too rare for an episode of their own. It never lowers
// the estimate, because a small delay is lost in the noise there.
func (g *group) refineDelays() {
	period := untraced(&episode{from: g.since(), to: g.measuredTo(), baselineSteps: g.lead().baselineSteps})
	period.verdict = &verdict{what: Slow}
	rise, _ := g.riseAtEntries(g.entryShares(Slow, (*span).holdsUpEntry), func(s *subject) float64 {
		like := g.fleet.episodeLike(period, s)
		if like == nil {
			return 0
		}
		h := like.ownHarm()
		if h.delay() < g.ofUsers.delay()/2 { // it has merely drifted
			return 0
		}
		return h.Delayed
	})
	if peer := g.lead().dependency; peer.Kind != rollups.Service { // it delays no more requests than it gets calls
		var calls float64
		for _, e := range g.episodes() {
			if e.dependency == peer {
				calls += e.during.Calls
			}
		}
		rise = min(rise, calls)
	}
	if missed := rise - g.ofUsers.Delayed; missed > 0 && missed <= sampleError*rise {
		g.ofUsers.Waited += missed * g.ofUsers.delay()
		g.ofUsers.Delayed = rise
	}
}

// worstOf returns the most losses and the longest wait among some shares of harms, and the most delayed requests among
// those that account for half of that wait. A delay is plainest where the calls vary least.
func worstOf(harms []*Harm, share func(*Harm) float64) (worst Harm) {
	for _, h := range harms {
		worst.Lost, worst.Waited = max(worst.Lost, share(h)*h.Lost), max(worst.Waited, share(h)*h.Waited)
	}
	for _, h := range harms {
		if share(h)*h.Waited > worst.Waited/2 {
			worst.Delayed = max(worst.Delayed, share(h)*h.Delayed)
		}
	}
	return worst
}

// reportedHarm returns the harm of a finding. It is nil unless traces have shown it.
func (g *group) reportedHarm() *Harm {
	if !g.traced {
		return nil
	}
	h := g.ofUsers.inWholeRequests()
	if other := g.inBackground.inWholeRequests(); other.Lost > 0 || other.delay() >= noticeable {
		h.Background = other
	}
	return h
}

func (h *Harm) inWholeRequests() *Harm {
	whole := &Harm{Lost: math.Round(h.Lost), Delayed: math.Round(h.Delayed)}
	if whole.Delayed > 0 {
		whole.Waited = h.Waited
	}
	return whole
}
