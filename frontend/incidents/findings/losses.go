package findings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file says what users lose, which is the title of a finding. Its other figures are those of its cause.

// The present goes back until it has latestHarmed harmed requests, which tell a share, but for at most latestMinutes.
const latestHarmed, latestMinutes = 20, 5

// presentOf returns where the present begins among the steps [from, to). It leaves out the first, which a fault seldom fills.
func presentOf(from, to int, harmed func(step int) float64) int {
	first := to - 1
	for sum := harmed(first); first > from+1 && (sum == 0 || sum < latestHarmed && to-first < latestMinutes); {
		first--
		sum += harmed(first)
	}
	return first
}

// latestSteps returns the steps that a title tells of, for some calls: the present, or all once a group has ended.
func (g *group) latestSteps(calls []tally.Calls, test tally.Test) (from, to int) {
	if !g.ongoing || g.lead().as == Creep {
		return g.from, g.measuredTo()
	}
	return presentOf(g.from, g.measuredTo(), func(step int) float64 { return calls[step].Bad[test] }), g.measuredTo()
}

// loss says what happens at the entries that suffer most from a group. It is nil if the group's own figures say that,
// or if no entry is known to suffer.
func (g *ranked) loss() Clause {
	from := g.line.minute(g.since())
	to := g.line.minute(g.measuredTo())
	harmed := those(g.paging, func(c *paging.Condition) bool {
		return c.Excuse == "" && c.Signal.IsHarm() && c.During(from, to).Harmed > 0 && (c.IsFiring() || !g.ongoing)
	})
	switch {
	case g.excuse != "" || g.lead().everything:
		return nil
	case len(harmed) == 0:
		return g.lossAtEndpoint()
	}
	slices.SortStableFunc(harmed, func(a, b *paging.Condition) int {
		return cmp.Or(
			cmpbool.FalseFirst(isInBackground(a), isInBackground(b)),
			cmpbool.FalseFirst(!a.Critical, !b.Critical),
			cmpbool.FalseFirst(g.fleet.mixesRoutes(a), g.fleet.mixesRoutes(b)),
			cmp.Compare(b.During(from, to).Added, a.During(from, to).Added),
		)
	})
	worst := harmed[0]
	alike := harmed[:1:1]
	for _, c := range harmed {
		isAlike := c.Type == worst.Type && g.fleet.serviceOfEntry(c) == g.fleet.serviceOfEntry(worst) && c.Signal == worst.Signal && c.Critical == worst.Critical
		if isAlike && !slices.ContainsFunc(alike, func(o *paging.Condition) bool { return o.Name == c.Name }) {
			alike = append(alike, c)
		}
	}
	loss := lossOf(g.fleet.serviceOfEntry(worst).String(), alike, from, to, g.ongoing)
	if worst.Signal == paging.Refused && g.lead().isStatus() {
		loss[1] = fact("refused")
	}
	return loss
}

// lossAtEndpoint is loss for a group without conditions. It tells of the endpoint whose condition has the most harm.
func (g *group) lossAtEndpoint() Clause {
	endpoints := those(g.harmful(), func(e *linked) bool {
		calls := g.sampleOf(e)
		isFelt := e.what() == Errors && g.ofUsers.Lost >= 1 || e.what() == Slow && g.ofUsers.delay() >= noticeable
		return isFelt && len(calls) > 0 && g.fleet.endpointOf(calls[0]) == calls[0] && !g.fleet.isBackground(e)
	})
	if len(endpoints) == 0 {
		return nil
	}
	e := slices.MaxFunc(endpoints, func(a, b *linked) int { return cmp.Compare(a.ownHarm().score(), b.ownHarm().score()) })
	if slices.Contains(g.measured(), e) || g.ongoing && !e.ongoing {
		return nil
	}
	from, to := g.latestSteps(g.line.tallies(nil, e.points), e.test)
	latest := g.fleet.sumOf(e.points, func(step int) bool { return step >= from && step < to })
	who := g.fleet.nameOf(e).who + e.part.Words()
	some := fact("shareOfRequests", words.Percent(latest.Share(e.test)), who)
	switch {
	case latest.Bad[e.test] == 0:
		return nil
	case e.what() == Slow:
		return Clause{some, fact("takeLonger", words.RoughDuration(e.harmIn(&latest).delay()))}
	case e.isStatus():
		return Clause{some, e.statusFact()}
	}
	return Clause{some, fact("fail")}
}

func isInBackground(c *paging.Condition) bool {
	return c.Type == paging.Consumer || c.Type == paging.Job
}

// mixesRoutes reports whether the entry of a condition has the requests of other entries, which say more.
func (fl *fleet) mixesRoutes(c *paging.Condition) bool {
	traits := fl.traits[sentOperation{fl.serviceOfEntry(c), c.Name, kindServer}]
	return c.Type == paging.Service || traits.Has(derived.Proxy) && !traits.Has(derived.Routed)
}

// entryWords names the entry of a condition, whose service has some name in texts.
func entryWords(service string, c *paging.Condition) string {
	if c.Name == "" || c.Type == paging.Queue {
		return service
	}
	return service + " (" + words.OperationWords(c.Name) + ")"
}

// lossOf says what happens to the requests of some conditions of one service and signal, the worst first. It tells of
// the minutes [from, to), or of their latest if the harm goes on.
func lossOf(service string, all []*paging.Condition, from, to rollups.Minute, isOngoing bool) Clause {
	c := all[0]
	during := func(from, to rollups.Minute) (sum paging.Figure) {
		for _, o := range all {
			sum.Add(o.During(from, to))
		}
		return sum
	}
	from, to = max(from, c.Since), min(to, c.Last+1)
	if isOngoing {
		harmed := func(m int) float64 { return during(rollups.Minute(m), rollups.Minute(m+1)).Harmed }
		from = rollups.Minute(presentOf(int(max(from, c.Onset())), int(to), harmed))
	}
	sum := during(from, to)
	share := words.Percent(sum.Harmed / max(sum.Requests, 1))
	entry := entryWords(service, c)
	if len(all) > 1 {
		entry = fmt.Sprintf("%s (%s and %d more)", service, words.OperationWords(c.Name), len(all)-1)
	}
	some := fact("shareOfRequests", share, entry)
	switch c.Type {
	case paging.Consumer:
		some = fact("shareOfMessages", share, entry)
	case paging.Job:
		some = fact("shareOfRuns", share, entry)
	}
	if sum.Hangs() {
		return Clause{some, fact("hang")}
	}
	switch c.Signal {
	case paging.Refused:
		return Clause{some, fact("refusedOrCancelled")}
	case paging.Slow:
		if sum.Durations != nil && sum.Seconds > c.Usual.SlowAbove {
			return Clause{some, fact("areSlow", words.RoughDuration(sum.Seconds))}
		}
		return Clause{some, fact("takeOver", words.RoughDuration(c.Usual.SlowAbove))}
	}
	return Clause{some, fact("fail")}
}

// isBackground reports whether the calls of a condition belong to messages or runs of jobs, for which no user waits.
func (fl *fleet) isBackground(e *linked) bool {
	return e.isFailingJob() || fl.backgroundShare(requestsOf(e.sampled)) > majority
}

// isJob reports whether the calls of a condition are the runs of a job.
func (fl *fleet) isJob(e *linked) bool {
	isRun := func(s *span) bool { return s.kind == kindInternal && s.parent == nil }
	return fl.isBackground(e) && 2*tally.Count(e.sampled, isRun) > len(e.sampled)
}
