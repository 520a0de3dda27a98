package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/derived"
)

// This file estimates the harm of a group from its conditions and their traces. That ranks the groups, and tells which
// of them explains a condition. impact.go has what a finding reports.

// Harm is what an incident has cost in its time at the entry points, which are the root spans of traces. The numbers
// count only what exceeds the baseline.
type Harm struct {
	// Lost counts the requests that users did not get served. Refused is the part of those that were refused or
	// cancelled, and the others have failed. Refusals on top of the usual requests, such as a scanner's, are in neither.
	Lost    float64 `json:"lost"`
	Refused float64 `json:"refused,omitempty"`
	// Delayed counts the requests that were slow. Waited is the sum of their delays in seconds.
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

// score converts harm to a number of failed requests. A refusal counts half, because it may be the right answer.
func (h *Harm) score() float64 {
	return (h.Lost - h.Refused/2 + min(h.Waited/patience, h.Delayed)) * h.weight()
}

func (h *Harm) add(o *Harm) {
	if all := h.Lost + h.Delayed + o.Lost + o.Delayed; all > 0 {
		h.background = (h.background*(h.Lost+h.Delayed) + o.background*(o.Lost+o.Delayed)) / all
	}
	h.Lost, h.Delayed, h.Waited = h.Lost+o.Lost, h.Delayed+o.Delayed, h.Waited+o.Waited
	h.Refused += o.Refused
}

// times returns a share of the harm.
func (h *Harm) times(share float64) *Harm {
	return &Harm{Lost: share * h.Lost, Refused: share * h.Refused, Delayed: share * h.Delayed, Waited: share * h.Waited, background: h.background}
}

// ownHarm returns the harm of a condition if each of its calls were a request.
func (e *traced) ownHarm() *Harm { return e.harmIn(&e.during) }

// harmIn is ownHarm for some of the calls of a condition.
func (e *traced) harmIn(during *tally.Calls) *Harm {
	bad := during.Bad[e.test]
	added := max(bad-during.Calls*e.usual.Share(e.test), 0)
	here := 1.0
	if e.verdict != nil {
		here -= e.elsewhere
	}
	h := &Harm{Lost: min(added, here*bad)}
	if e.isStatus() {
		h.Refused = h.Lost
	}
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

// delayedShare estimates the share of some calls that a condition has delayed, of which the slow ones have lost the
// given seconds. Its test misses the calls that stay below the bound, and those that would be above it anyway.
//
// A delay makes the fast calls rarer by the share that it hits. That is too much if it hits only fast calls, or if the
// others have merely drifted. So bounds far below the delay do not count, and the share must also show in as many
// quantiles.
func (e *condition) delayedShare(during *tally.Calls, delay float64) float64 {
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

// conditions returns the members and the symptoms of a group.
func (g *group) conditions() []*linked { return slices.Concat(g.members, g.symptoms) }

// stepsOf returns the steps in which a condition can be harm of a group. A caller's condition may have begun with an
// earlier fault, or go on with a later one.
func (g *group) stepsOf(e *linked) (from, to int) {
	from = max(e.from, g.since())
	if g.ongoing {
		return min(from, e.to), e.to
	}
	to = min(e.to, g.to)
	return min(from, to), to
}

// sampleOf returns the sampled calls of a condition in the time of a group.
func (g *group) sampleOf(e *linked) []*span {
	from, to := g.stepsOf(e)
	return those(e.sampled, func(s *span) bool { return s.step >= from && s.step < to })
}

// harmOf returns the harm that a condition shows in the time of a group. It is nil if that is not known.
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
	during := g.fleet.tallyOf(e.condition, from, to)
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

// isAtEntryPoint guesses without traces whether the calls of a condition are requests from outside.
func (g *group) isAtEntryPoint(e *linked) bool {
	return e.dependency.Name == "" && g.fleet.services[e.service].isEntryPoint()
}

// isOfRequests reports whether traces show that the calls of a condition are entry points, and part of no other request.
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
	weight := h.Lost / float64(len(calls))
	lost := weight * float64(len(entries))
	h = &Harm{Lost: lost, background: g.fleet.backgroundShare(entries)}
	failures := those(entries, func(s *span) bool { return s.failed })
	// A refusal is no error in the rollups, and a few are normal.
	if float64(len(entries)-len(failures)) < changes.LargeErrorShare*float64(len(requests)) {
		h.Lost = min(lost, g.excessFailures(e, failures, calls, weight))
	} else {
		h.Refused = weight * float64(tally.Count(entries, func(s *span) bool { return s.wentWrong() && !s.failed }))
	}
	return h
}

// excessFailures returns how many more requests than usual have failed in the operations of some failures, while an
// condition harmed a group. Those are the entry points of its sampled calls, each of which stands for weight calls. An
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
		usual := g.fleet.usualOf(operation, e.condition)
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

// sampledLosses returns how many requests of one operation have failed because of some sampled calls of a condition.
// A fault that touches few requests hides among the operation's other failures, but the requests that it touches then
// fail far more often than all do.
func (e *condition) sampledLosses(calls []*span, all *tally.Calls) float64 {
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
// The conditions of one service and depth cover different requests, so their harm adds up. Those of different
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
	all := g.harmful()
	g.traced = slices.ContainsFunc(all, func(e *linked) bool { return len(g.sampleOf(e)) > 0 })
	sums, seen := map[level]*Harm{}, map[effect]bool{}
	var levels []*Harm
	for _, e := range all {
		id := effect{e.identity, e.reported()}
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
	// Rare routes have no conditions, but each caller of a slow dependency has one.
	levels = append(levels, g.sumOfUnrelated(those(all, func(e *linked) bool { return slices.Contains(g.members, e) }), Slow))
	if len(g.mixed) > 0 { // the entry points, where all of the harm shows, may have been left out
		levels = append(levels, g.sumOfUnrelated(all, Errors), g.sumOfUnrelated(all, Slow))
	}
	g.ofUsers = worstOf(levels, func(h *Harm) float64 { return 1 - h.background })
	g.inBackground = worstOf(levels, func(h *Harm) float64 { return h.background })
	g.inBackground.background = 1
	g.harm = g.ofUsers
	g.harm.add(&g.inBackground)
	g.noticed = g.lead().what() != Silent && (g.harm.Lost >= 1 || g.harm.delay() >= noticeable || g.lead().isSurge())
}

// sumOfUnrelated adds up the harm of those conditions of a kind whose requests have no calls of each other.
func (g *group) sumOfUnrelated(conditions []*linked, what Kind) *Harm {
	sum := new(Harm)
	counted := map[identity]bool{}
	passed := map[identity]bool{} // by the requests that are counted
	for _, e := range conditions {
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

// worstOf returns the most losses and the longest wait among some shares of harms, and the most delayed requests among
// those that account for half of that wait. A delay is plainest where the calls vary least.
func worstOf(harms []*Harm, share func(*Harm) float64) (worst Harm) {
	for _, h := range harms {
		if lost := share(h) * h.Lost; lost > worst.Lost {
			worst.Lost, worst.Refused = lost, share(h)*h.Refused
		}
		worst.Waited = max(worst.Waited, share(h)*h.Waited)
	}
	for _, h := range harms {
		if share(h)*h.Waited > worst.Waited/2 {
			worst.Delayed = max(worst.Delayed, share(h)*h.Delayed)
		}
	}
	return worst
}

func (h *Harm) inWholeRequests() *Harm {
	whole := &Harm{Lost: math.Round(h.Lost), Refused: math.Round(h.Refused), Delayed: math.Round(h.Delayed)}
	if whole.Delayed > 0 {
		whole.Waited = h.Waited
	}
	return whole
}
