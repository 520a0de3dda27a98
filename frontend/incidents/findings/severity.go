package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
)

// Severity says how urgently somebody should look at an incident. Only a condition raises it above Minor.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // half of the requests to an entry are lost
	Major    Severity = "major"    // an entry has lasting harm
	Minor    Severity = "minor"    // nobody needs to be woken
)

// compare returns a positive number if s is more severe than o, and a negative one if it is less.
func (s Severity) compare(o Severity) int {
	rising := []Severity{Minor, Major, Critical}
	return slices.Index(rising, s) - slices.Index(rising, o)
}

// isDip reports whether a condition is a fall of traffic that may be chance.
func (g *group) isDip(e *linked) bool {
	isSmall := e.what() == Traffic && e.isFall() && e.harm.Lost < changes.PlentyOfCalls*g.fleet.countsOf(e.subject).Weight
	return isSmall && e.to-e.from < g.line.stepsIn(maxDipMinutes)
}

func (g *group) minutes() float64 { return float64(g.to-g.from) * float64(g.line.step) }

// isStriking reports whether a condition is more than latency that drifts.
func (e *condition) isStriking() bool {
	return e.what() != Slow || max(e.factor(), e.partFactor) >= strikingFactor || e.as == Creep && e.factor() >= strikingCreepFactor
}

func withoutUnfelt(groups []*group) []*group {
	return slices.DeleteFunc(groups, func(g *group) bool { return !g.isFelt() })
}

// isFelt reports whether a group is worth a finding.
func (g *group) isFelt() bool {
	if slices.ContainsFunc(g.conditions(), func(e *linked) bool { return e.fires }) {
		return true
	}
	if !g.ongoing && g.isDip(g.lead()) {
		return false
	}
	return g.noticed || slices.ContainsFunc(g.members, func(e *linked) bool {
		// The calls themselves count, because no request may have waited for them.
		return e.what() != Slow || e.isStriking() && (g.ongoing || max(g.harm.Waited, e.ownHarm().Waited) >= patience)
	})
}

// isDead reports whether the service of a group has stopped altogether.
func (g *group) isDead() bool {
	e := g.silence()
	return e != nil && e.period <= 1 && !e.everything && !e.stillCalled && g.line.step == 1
}

// silence returns the condition in which the blamed service has no spans but probes, or nil.
func (g *group) silence() *linked {
	for _, e := range g.conditions() {
		if g.fleet.isMute(e.condition) && e.node() == g.lead().node() && (e.ongoing || !g.ongoing) {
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

func (g *ranked) rank() int {
	switch {
	case !g.ongoing && g.severity == Minor:
		return endedMinorRank
	case !g.ongoing:
		return endedRank
	case !g.isNoticed() && (g.lead().what() != Errors || !g.isDead()): // a dead service is news, even if its callers cope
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

// standing allows for a finding that has ended without being measured again.
func (f *Finding) standing() Standing {
	s := f.Standing
	if s.Rank == endedRank && f.Severity == Minor {
		s.Rank = endedMinorRank
	}
	return s
}

func (s Standing) compare(o Standing) int {
	return cmp.Or(slices.Index(rankOrder, s.Rank)-slices.Index(rankOrder, o.Rank), cmp.Compare(o.Score, s.Score), cmp.Compare(s.Above, o.Above))
}

// setStandings ranks groups by their harm. If no traces have shown where a group arises, its possible causes
// come before it.
func (g *graph) setStandings(groups []*ranked) {
	var worstMinor float64
	for _, o := range groups {
		if !o.isNoticed() && o.ongoing {
			worstMinor = max(worstMinor, o.harm.score())
		}
	}
	own := func(o *ranked) Standing {
		s := Standing{Rank: o.rank(), Score: o.harm.score()}
		// A few noticeable delays matter less than very many small ones.
		if s.Rank == noticedRank && o.lead().what() == Slow && o.harm.Lost == 0 && s.Score < min(worstMinor/10, 1) {
			s.Rank = minorRank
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
			o.standing.Above++
			if own(o).compare(below.standing) < 0 && (below.isNoticed() || o.severity != Critical) {
				below.standing.Rank, below.standing.Score = own(o).Rank, own(o).Score
			}
		}
	}
}
