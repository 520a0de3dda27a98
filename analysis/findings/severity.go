package findings

import (
	"cmp"
	"slices"
)

// Severity says how urgently somebody should look at a finding. It follows from the harm.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // requests fail because a service is dead, or most of some kind do
	Major    Severity = "major"    // requests fail or wait long, or work is not done
	Minor    Severity = "minor"    // nobody needs to be woken
)

const (
	// A delay of a request below noticeable seconds is no finding, unless the calls have become strikingFactor times
	// slower, which warns of worse. Once it is over, it must also have added up to patience.
	noticeable, strikingFactor = 0.025, 2.5
	// A delay of painful seconds is Major. One of annoying seconds, or half of that if it is striking, is Major if
	// all requests together lose minWaitedPerMinute seconds a minute. Each must have added up to patience.
	painful, annoying, minWaitedPerMinute = 0.25, 0.1, 2
	// An annoying delay is also Major, however thin the traffic, if most requests of some kind take cripplingFactor
	// times as long.
	cripplingFactor = 10
	// minLost is the number of failed requests that is Major.
	minLost = 2
	// outageShare is the share of failed requests that is Critical.
	outageShare = 0.5
	// A silence is Minor until minMissed calls are missing, or it has lasted minSilentMinutes.
	minMissed, minSilentMinutes = 20, 5
)

// judge sets the severity of a group whose harm is known.
func (g *group) judge() {
	lead := g.lead()
	switch {
	case g.isOutage():
		g.severity = Critical
	case lead.what() == Silent && g.isLull():
		g.severity = Minor
	case lead.isFall() || lead.what() == Lag || g.harm.Lost >= minLost || g.hasCostlyDelay() || slices.ContainsFunc(g.episodes(), (*episode).isFailingJob):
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
	// Only the callers' figures tell how many calls of one kind time out, or end in an exception.
	mostMayFail := lead.during.share(failed) >= outageShare || lead.what() == Slow || lead.thrown != ""
	// A retry or a fallback saves the request of a failed call.
	return g.isDead() || mostMayFail && slices.ContainsFunc(g.episodes(), func(e *episode) bool {
		return e.what() == Errors && e.during.share(failed)*g.fatality(e) >= outageShare
	})
}

// isLull reports whether a silence has kept so few calls away that it may be a pause of their senders.
func (g *group) isLull() bool {
	lead := g.lead()
	return !lead.probesFail && lead.period <= 1 && lead.harm.Lost < minMissed && g.minutes() < minSilentMinutes && (!g.traced || g.harm.Lost < minLost)
}

func (g *group) minutes() float64 { return float64(g.to-g.from) * float64(g.line.step) }

// hasCostlyDelay reports whether users wait too long, or work in the background takes far longer.
func (g *group) hasCostlyDelay() bool {
	return g.isCostly(&g.ofUsers) || g.isCostly(&g.inBackground) && g.inBackground.delay() >= painful
}

func (g *group) isCostly(h *Harm) bool {
	delay := h.delay()
	annoys := delay >= annoying || delay >= annoying/2 && slices.ContainsFunc(g.members, (*episode).isStriking)
	cripples := delay >= annoying && slices.ContainsFunc(g.episodes(), g.cripples)
	return h.Waited >= patience && (delay >= painful || cripples || annoys && h.Waited >= minWaitedPerMinute*g.minutes())
}

// cripples reports whether an episode is about requests of which most have become many times slower.
func (g *group) cripples(e *episode) bool {
	return e.what() == Slow && e.isEntry() && g.isAtEntryPoint(e) && e.during.corrected(0.5) >= cripplingFactor*e.usual.corrected(0.5)
}

// isStriking reports whether an episode is more than latency that drifts.
func (e *episode) isStriking() bool {
	return e.what() != Slow || max(e.factor(), e.partFactor) >= strikingFactor || e.as == Creep && e.factor() >= 2
}

// isFelt reports whether a group is worth a finding.
func (g *group) isFelt() bool {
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

// The classes by which groups are ranked before their harm, worst first. An outage that has ended is worse than a
// delay that goes on and that nobody notices.
const (
	deadRank = iota
	ongoingRank
	vagueRank // a silence whose harm is unknown, or old news
	noticedRank
	endedRank
	minorRank
	endedMinorRank
)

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
}

func (s standing) compare(o standing) int {
	return cmp.Or(cmp.Compare(s.rank, o.rank), cmp.Compare(o.score, s.score), cmp.Compare(s.above, o.above))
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
			if o == below || o.lead().verdict != nil || o.lead().isCount() || below.lead().isCount() || !g.mayFollow(o.lead(), below.lead()) {
				continue
			}
			if o.above++; own(o).compare(below.standing) < 0 && (below.noticed || o.severity != Critical) {
				below.standing.rank, below.score = own(o).rank, own(o).score
			}
		}
	}
}
