package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/conditions"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/frontend/analysis/findings/words"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// The figures of a finding are those of its cause. Whoever is woken must first learn what users lose.

// withLoss begins the title of a group's cause with what the entry that suffers most loses. If the group's own figures
// say that, it only adds the entry's name, where they cover several.
func (g *ranked) withLoss(title Clause) Clause {
	from := g.line.minute(g.since())
	to := g.line.minute(g.measuredTo())
	harmed := slices.DeleteFunc(slices.Clone(g.conditions), func(c *conditions.Condition) bool {
		return c.Excuse != "" || !c.Signal.IsHarm() || c.During(from, to).Harmed == 0
	})
	if len(harmed) == 0 || g.severity == Minor {
		return title
	}
	worst := slices.MinFunc(harmed, func(a, b *conditions.Condition) int {
		return cmp.Or(
			cmpbool.FalseFirst(isInBackground(a), isInBackground(b)),
			cmpbool.FalseFirst(g.fleet.mixesRoutes(a), g.fleet.mixesRoutes(b)),
			cmpbool.FalseFirst(!a.Critical, !b.Critical),
			cmp.Compare(b.During(from, to).Added, a.During(from, to).Added),
		)
	})
	isRoute := worst.Name != "" && !isInBackground(worst) && !g.fleet.mixesRoutes(worst)
	switch {
	case !g.measures(worst), worst.During(from, to).Hangs():
		return slices.Concat(lossOf(worst, from, to), clause("and"), title)
	case isRoute && len(g.measured()) > 1:
		return slices.Concat(title, clause("aboveAll", words.OperationWords(worst.Name)))
	}
	return title
}

func isInBackground(c *conditions.Condition) bool {
	return c.Type == conditions.Consumer || c.Type == conditions.Job
}

// mixesRoutes reports whether the entry of a condition has the requests of other entries, which say more.
func (fl *fleet) mixesRoutes(c *conditions.Condition) bool {
	traits := fl.traits[sentOperation{fl.serviceOfEntry(c), c.Name, kindServer}]
	return c.Type == conditions.Service || traits.Has(derived.Proxy) && !traits.Has(derived.Routed)
}

// measures reports whether the figures of a group are about the harm of a condition, or about its route.
func (g *group) measures(c *conditions.Condition) bool {
	lead := g.lead()
	isOwn := lead.blamed().Name == "" && !lead.blamesCaller()
	if !isOwn || c.Signal == conditions.Refused && !lead.isStatus() {
		return false
	}
	// A proxy that names no routes has no more to say than the service behind it.
	repeats := g.fleet.mixesRoutes(c) && lead.isEntry() && lead.reported() == signalKinds[c.Signal]
	isOfEntry := func(e *linked) bool { return e != nil && g.fleet.isOfEntry(e.episode, c) }
	return repeats && g.isBehind(c) || slices.ContainsFunc(append(g.measured(), g.route()), isOfEntry)
}

// isBehind reports whether the service of a group is that of a condition, or is called by it.
func (g *group) isBehind(c *conditions.Condition) bool {
	entry := g.fleet.serviceOfEntry(c)
	own := g.lead().service
	return own == entry || slices.Contains(g.fleet.service(own).callers, nodeOf(entry))
}

// entryWords names the entry of a condition.
func entryWords(c *conditions.Condition) string {
	if c.Name == "" || c.Type == conditions.Queue {
		return c.Service
	}
	return c.Service + " (" + words.OperationWords(c.Name) + ")"
}

// lossOf says what happens to the requests of a condition of harm in some minutes.
func lossOf(c *conditions.Condition, from, to rollups.Minute) Clause {
	sum := c.During(max(from, c.Since), min(to, c.Last+1))
	share := words.Percent(sum.Harmed / max(sum.Requests, 1))
	some := fact("shareOfRequests", share, entryWords(c))
	switch c.Type {
	case conditions.Consumer:
		some = fact("shareOfMessages", share, entryWords(c))
	case conditions.Job:
		some = fact("shareOfRuns", share, entryWords(c))
	}
	if sum.Hangs() {
		return Clause{some, fact("hang")}
	}
	switch c.Signal {
	case conditions.Refused:
		return Clause{some, fact("refusedOrCancelled")}
	case conditions.Slow:
		if sum.Durations != nil && sum.Seconds > c.Usual.SlowAbove {
			return Clause{some, fact("areSlow", words.RoughDuration(sum.Seconds))}
		}
		return Clause{some, fact("takeOver", words.RoughDuration(c.Usual.SlowAbove))}
	}
	return Clause{some, fact("fail")}
}

// isBackground reports whether the calls of an episode belong to messages or runs of jobs, for which no user waits.
func (fl *fleet) isBackground(e *linked) bool {
	return e.isFailingJob() || fl.backgroundShare(requestsOf(e.sampled)) > majority
}

// isJob reports whether the calls of an episode are the runs of a job.
func (fl *fleet) isJob(e *linked) bool {
	isRun := func(s *span) bool { return s.kind == kindInternal && s.parent == nil }
	return fl.isBackground(e) && 2*tally.Count(e.sampled, isRun) > len(e.sampled)
}
