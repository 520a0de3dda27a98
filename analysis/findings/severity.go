package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/storage/rollups"
)

// Severity says how urgently somebody should look at an incident. It follows from the impact.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // requests fail because a service is dead, or most of some kind do
	Major    Severity = "major"    // requests fail or wait long, or work is not done
	Minor    Severity = "minor"    // nobody needs to be woken
)

// compare returns a positive number if s is more severe than o, and a negative one if it is less.
func (s Severity) compare(o Severity) int {
	rising := []Severity{Minor, Major, Critical}
	return slices.Index(rising, s) - slices.Index(rising, o)
}

// judge sets the severity of a group whose harm is known.
func (g *group) judge() {
	lead := g.lead()
	switch {
	case lead.what() == Silent && g.isLull():
		g.severity = Minor
	case g.isOutage():
		g.severity = Critical
	case lead.what() == Traffic && lead.isFall() && !slices.ContainsFunc(g.episodes(), g.isHarmOfFall):
		g.severity = Minor
	case lead.isFall() || g.harm.Lost >= minLost || g.hasCostlyDelay() || slices.ContainsFunc(g.episodes(), (*episode).leavesWorkUndone):
		g.severity = Major
	default:
		g.severity = Minor
	}
	g.noticed = g.severity != Minor || lead.what() != Silent && (g.harm.Lost >= 1 || g.harm.delay() >= noticeable || lead.isSurge())
}

// isOutage reports whether many requests are lost, and a service is dead or they are most of their kind.
func (g *group) isOutage() bool {
	lead := g.lead()
	// The callers of any other service would fail if they needed it.
	if g.isDead() && g.silence().harm.Lost >= minMissed && g.fleet.services[g.silence().service].isEntryPoint() {
		return true
	}
	if lead.what() != Errors && g.timeout() == nil || lead.part != (part{}) || g.ofUsers.Lost+backgroundWeight*g.inBackground.Lost < minBadCalls {
		return false
	}
	// The lead's figures do not tell how many calls of one operation time out, or end in an exception.
	showsInCallers := lead.what() == Slow || lead.thrown != ""
	// A retry or a fallback saves the request of a failed call.
	return g.isDead() || slices.ContainsFunc(g.episodes(), func(e *episode) bool {
		isWide := lead.during.Share(tally.Failed) >= outageShare || showsInCallers && e.part == (part{})
		return isWide && e.what() == Errors && e.during.Share(tally.Failed)*g.fatality(e) >= outageShare
	})
}

// isLull reports whether a silence has kept so few calls away that it may be a pause of their senders.
func (g *group) isLull() bool {
	lead := g.lead()
	if lead.probesFail || g.missesRuns(lead) || g.traced && g.harm.Lost >= minLost {
		return false
	}
	// Callers that send spans would have shown failures.
	isShort := g.minutes() <= 1 || g.minutes() < minSilentMinutes && !lead.everything && !g.fleet.isCalledFromOutside(lead)
	wasBrief := !g.ongoing && isShort && g.missesFew(lead) && !slices.ContainsFunc(g.episodes(), (*episode).leavesWorkUndone)
	return wasBrief || lead.harm.Lost < minMissed && g.minutes() < minSilentMinutes
}

// missesRuns reports whether a silence is that of a job. Calls that come by a timer may only be somebody's polls.
func (g *group) missesRuns(e *episode) bool {
	isJob := !g.fleet.services[e.service].hasIncoming || e.hasRequests && !e.entry
	return e.period > 1 || e.period == 1 && isJob && e.harm.Lost >= minFailedRuns
}

// leavesWorkUndone reports whether messages are late, or a job fails.
func (e *episode) leavesWorkUndone() bool { return e.what() == Lag || e.isFailingJob() }

// isHarmOfFall reports whether an episode makes a fall of traffic harmful. Fewer calls are no harm by themselves. Where
// the callers or the producers send spans, any harm shows as failures or as lag.
func (g *group) isHarmOfFall(e *episode) bool {
	switch {
	case !e.isFall():
		return e.leavesWorkUndone() || g.traced && g.harm.Lost >= minLost || g.hasCostlyDelay()
	case e.what() == Silent:
		return g.missesRuns(e)
	}
	return g.fleet.isCalledFromOutside(e) && e.cause == nil && e.left <= collapseShare && !e.endsSurge && !g.isDip(e)
}

// isCalledFromOutside reports whether the service of an episode has callers or producers that send no spans.
func (fl *fleet) isCalledFromOutside(e *episode) bool {
	sv := fl.services[e.service]
	isUnseen := func(n rollups.Node) bool { return n.Kind == rollups.Queue && len(fl.producers[n]) == 0 }
	return sv.byUsers || len(sv.callers) == 0 || slices.ContainsFunc(sv.callers, isUnseen)
}

// isDip reports whether an episode is a fall of traffic that may be chance.
func (g *group) isDip(e *episode) bool {
	return e.what() == Traffic && e.isFall() && e.to-e.from < g.line.stepsIn(minSilentMinutes) && g.missesFew(e)
}

func (g *group) missesFew(e *episode) bool {
	return e.harm.Lost < minFallen*g.fleet.countsOf(e.subject).weight
}

func (g *group) minutes() float64 { return float64(g.to-g.from) * float64(g.line.step) }

// hasCostlyDelay reports whether users wait too long, or work in the background takes far longer.
func (g *group) hasCostlyDelay() bool {
	return g.isCostly(&g.ofUsers) || g.isCostly(&g.inBackground) && g.inBackground.delay() >= painful
}

func (g *group) isCostly(h *Harm) bool {
	delay := h.delay()
	if lead := g.lead(); lead.what() == Errors && lead.during.Share(tally.Failed) < hopelessShare && delay < retryDelay {
		return false // a short wait is the intended price of a retry or a fallback
	}
	annoys := delay >= annoying || delay >= annoying/2 && slices.ContainsFunc(g.members, (*episode).isStriking)
	cripples := delay >= annoying && slices.ContainsFunc(g.episodes(), g.cripples)
	return h.Waited >= patience && (delay >= painful || cripples || annoys && h.Waited >= minWaitedPerMinute*g.minutes())
}

// cripples reports whether an episode is about requests of which most have become many times slower.
func (g *group) cripples(e *episode) bool {
	return e.what() == Slow && e.isEntry() && g.isAtEntryPoint(e) && e.during.Corrected(0.5) >= cripplingFactor*e.usual.Corrected(0.5)
}

// isStriking reports whether an episode is more than latency that drifts.
func (e *episode) isStriking() bool {
	return e.what() != Slow || max(e.factor(), e.partFactor) >= strikingFactor || e.as == Creep && e.factor() >= 2
}

func withoutUnfelt(groups []*group) []*group {
	return slices.DeleteFunc(groups, func(g *group) bool { return !g.isFelt() })
}

// isFelt reports whether a group is worth a finding.
func (g *group) isFelt() bool {
	if g.severity == Minor && !g.ongoing && g.isDip(g.lead()) {
		return false
	}
	return g.noticed || slices.ContainsFunc(g.members, func(e *episode) bool {
		// The calls themselves count, because no request may have waited for them.
		return e.what() != Slow || e.isStriking() && (g.ongoing || max(g.harm.Waited, e.ownHarm().Waited) >= patience)
	})
}

// isDead reports whether the service of a group has stopped altogether.
func (g *group) isDead() bool {
	e := g.silence()
	return e != nil && e.period <= 1 && !e.everything && !e.stillCalled && g.line.step == 1
}

// silence returns the episode in which the blamed service has no spans but probes, or nil.
func (g *group) silence() *episode {
	for _, e := range g.episodes() {
		if g.fleet.isMute(e) && e.node() == g.lead().node() && (e.ongoing || !g.ongoing) {
			return e
		}
	}
	return nil
}

// The classes by which groups are ranked before their harm. Their numbers are stored.
const (
	deadRank = iota
	ongoingRank
	vagueRank // a silence whose harm is unknown, or old news
	noticedRank
	endedRank
	minorRank
	endedMinorRank
)

// rankOrder has the worst class first. Harm that has ended is worse than a change that goes on and harms nobody.
var rankOrder = []int{deadRank, ongoingRank, vagueRank, endedRank, noticedRank, minorRank, endedMinorRank}

func (g *group) rank() int {
	switch {
	case !g.ongoing && g.severity == Minor:
		return endedMinorRank
	case !g.ongoing:
		return endedRank
	case !g.noticed && (g.lead().what() != Errors || !g.isDead()): // a dead service is news, even if its callers cope
		return minorRank
	case g.severity == Minor:
		return noticedRank
	case g.isDead():
		return deadRank
	case g.lead().what() == Silent && (g.lead().everything || g.line.step > 1):
		return vagueRank
	}
	return ongoingRank
}

// standing is the position of a group in an answer.
type standing struct {
	rank  int
	score float64
	// above counts the groups that may be its cause.
	above int
	// wasOutage is set for a Critical finding that has ended.
	wasOutage bool
}

// standing allows for a finding that has ended without being measured again.
func (f *Finding) standing() standing {
	s := standing{rank: f.Standing.Rank, score: f.Standing.Score, above: f.Standing.Above}
	if s.rank == endedRank && f.Severity == Minor {
		s.rank = endedMinorRank
	}
	s.wasOutage = s.rank == endedRank && f.Severity == Critical
	return s
}

func (s standing) compare(o standing) int {
	return cmp.Or(slices.Index(rankOrder, s.rank)-slices.Index(rankOrder, o.rank), listsort.FalseFirst(!s.wasOutage, !o.wasOutage),
		cmp.Compare(o.score, s.score), cmp.Compare(s.above, o.above))
}

// setStandings ranks groups by their harm. If no traces have shown where a group arises, its possible causes
// come before it.
func (g *graph) setStandings(groups []*group) {
	var worstMinor float64
	for _, o := range groups {
		if !o.noticed && o.ongoing {
			worstMinor = max(worstMinor, o.harm.score())
		}
	}
	own := func(o *group) standing {
		s := standing{rank: o.rank(), score: o.harm.score()}
		// A few noticeable delays matter less than very many small ones.
		if s.rank == noticedRank && o.lead().what() == Slow && o.harm.Lost == 0 && s.score < min(worstMinor/10, 1) {
			s.rank = minorRank
		}
		return s
	}
	for _, o := range groups {
		o.standing = own(o)
	}
	for _, o := range groups {
		for _, below := range groups {
			if o == below || o.lead().verdict != nil || o.lead().isCount() || below.lead().isCount() || below.lead().stray || !g.mayFollow(o.lead(), below.lead()) {
				continue
			}
			if o.above++; own(o).compare(below.standing) < 0 && (below.noticed || o.severity != Critical) {
				below.standing.rank, below.score = own(o).rank, own(o).score
			}
		}
	}
}
