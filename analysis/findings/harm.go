package findings

import (
	"cmp"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/traffic"
)

// Harm is what a finding has cost at the entry points: the root spans of traces, and the consumers of messages.
// The numbers are estimates, and count only what exceeds the baseline.
type Harm struct {
	// Lost counts the requests that failed, and Delayed those that were slow. Waited is the sum of their delays
	// in seconds.
	Lost    float64 `json:"lost"`
	Delayed float64 `json:"delayed"`
	Waited  float64 `json:"waited"`

	// background is the share of those requests for which no user waits.
	background float64
}

// Severity is the class by which findings are ranked first.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // a service is dead, or most calls of an operation fail
	Major    Severity = "major"
	Minor    Severity = "minor" // no request is lost, and none waits noticeably
)

const (
	// A request that waits patience seconds longer counts as lost.
	patience = 5.0
	// A delay of a request below noticeable seconds is Minor. It is no finding unless the calls have become
	// strikingFactor times slower, which warns of worse. Once it is over, it must also have added up to patience.
	noticeable, strikingFactor = 0.025, 2.5
	// backgroundWeight is the weight of messages and of work that nobody waits for. unseenWeight is that of a
	// change in a service whose entry points show none.
	backgroundWeight, unseenWeight = 0.1, 0.25
	// outageShare is the share of failed calls that makes a finding Critical.
	outageShare = 0.5
)

// delay returns the mean delay of the delayed requests.
func (h *Harm) delay() float64 { return h.Waited / max(h.Delayed, 1) }

// score converts harm to a number of lost requests.
func (h *Harm) score() float64 {
	return (h.Lost + min(h.Waited/patience, h.Delayed)) * (1 - (1-backgroundWeight)*h.background)
}

func (h *Harm) add(o *Harm) {
	if all := h.Lost + h.Delayed + o.Lost + o.Delayed; all > 0 {
		h.background = (h.background*(h.Lost+h.Delayed) + o.background*(o.Lost+o.Delayed)) / all
	}
	h.Lost, h.Delayed, h.Waited = h.Lost+o.Lost, h.Delayed+o.Delayed, h.Waited+o.Waited
}

// ownHarm returns the harm of an episode if each of its calls were a request.
func (e *episode) ownHarm() *Harm {
	added := max(e.during.bad[e.test]-e.during.Calls*e.usual.share(e.test), 0)
	h := &Harm{Lost: added}
	if e.what() == Slow {
		// The median of the slow calls keeps a few unrelated outliers from adding to the harm.
		before, now := slowCalls(e.test, &e.usual, &e.during)
		h = &Harm{Delayed: added, Waited: max(min(e.during.excess(&e.usual, Slow), e.during.bad[e.test]*(now-before)), 0)}
	}
	if e.kind == kindConsumer {
		h.background = 1
	}
	return h
}

// harmOf follows a sample of the affected calls of an episode up to their entry points.
func harmOf(e *episode, calls []*span) *Harm {
	var entries []*span
	var lost, background, took float64
	for _, call := range calls {
		entry := call.entry()
		if slices.Contains(entries, entry) {
			continue
		}
		entries, took = append(entries, entry), took+float64(entry.duration)/1e9
		if entry.wentWrong() || entry == call {
			lost++
		}
		if entry.parent != nil || entry.kind == kindConsumer {
			background++
		}
	}
	h, n := e.ownHarm(), float64(len(calls))
	h.Lost, h.Delayed, h.background = h.Lost*lost/n, h.Delayed*float64(len(entries))/n, background/float64(len(entries))
	h.Waited = min(h.Waited, h.Delayed*took/float64(len(entries))) // parallel calls wait at the same time
	return h
}

// weigh sets the harm and the severity of a group.
//
// The episodes of one service and depth cover different requests, so their harm adds up. Those of different
// services cover the same requests, so the largest sum counts.
func (g *group) weigh() {
	type level struct {
		traffic.Service
		kind        Kind
		entry, edge bool
	}
	type one struct {
		identity
		Kind
	}
	all := slices.Concat(g.members, g.symptoms)
	g.traced = slices.ContainsFunc(all, func(e *episode) bool { return !e.isCount() && e.harm != nil })
	sums, seen := map[level]*Harm{}, map[one]bool{}
	var levels []*Harm
	for _, e := range all {
		h, id := e.harm, one{e.identity, e.reported()}
		if id.part = (part{}); seen[id] || h == nil && g.traced || e.isCount() && g.traced && e.what() != Lag {
			continue
		}
		if seen[id] = true; h == nil {
			if h = e.ownHarm(); e.dependency.Name != "" || !g.fleet.services[e.service].isEntryPoint() {
				h.Lost, h.Delayed, h.Waited = unseenWeight*h.Lost, unseenWeight*h.Delayed, unseenWeight*h.Waited
			}
		}
		l := level{e.service, e.reported(), e.isEntry(), e.dependency.Name != ""}
		if sums[l] == nil || !l.entry || e.role == whole { // inner operations may enclose each other
			sums[l] = new(Harm)
			levels = append(levels, sums[l])
		}
		sums[l].add(h)
	}
	g.harm = Harm{}
	if len(levels) > 0 {
		g.harm = *slices.MaxFunc(levels, func(a, b *Harm) int { return cmp.Compare(a.score(), b.score()) })
		g.harm.Lost = slices.MaxFunc(levels, func(a, b *Harm) int { return cmp.Compare(a.Lost, b.Lost) }).Lost
	}
	switch lead := g.lead(); {
	case g.isDead(), lead.what() == Errors && g.harm.Lost >= minBadCalls && lead.during.share(failed) >= outageShare && lead.part == part{}:
		g.severity = Critical
	case g.harm.Lost >= 1 || g.harm.delay() >= noticeable || lead.what() == Silent || lead.what() == Traffic:
		g.severity = Major
	default:
		g.severity = Minor
	}
}

// isDead reports whether the service of a group has stopped altogether.
func (g *group) isDead() bool {
	e := g.silence()
	return e != nil && e.period <= 1 && !e.everything && !e.stillCalled && g.line.step == 1
}

// silence returns the episode in which the blamed service sends no spans at all, or nil.
func (g *group) silence() *episode {
	for _, e := range slices.Concat(g.members, g.symptoms) {
		if e.what() == Silent && e.role == whole && e.node() == g.lead().node() && (e.ongoing || !g.ongoing) {
			return e
		}
	}
	return nil
}

// isFelt reports whether a group is worth a finding.
func (g *group) isFelt() bool {
	return g.severity != Minor || slices.ContainsFunc(g.members, func(e *episode) bool {
		striking := max(e.factor(), e.partFactor) >= strikingFactor || e.as == Creep && e.factor() >= 2
		return e.what() != Slow || striking && (g.ongoing || g.harm.Waited >= patience)
	})
}

const minorRank = 4

// rank orders the classes of groups. An outage that has ended is worse than a small delay that goes on.
func (g *group) rank() int {
	switch {
	case g.severity == Minor && g.ongoing:
		return minorRank
	case g.severity == Minor, !g.ongoing && g.lead().what() == Slow && g.harm.Lost == 0 && g.harm.Waited < patience:
		return minorRank + 1
	case !g.ongoing:
		return 3
	case g.isDead():
		return 0
	case g.lead().what() == Silent && (g.lead().everything || g.line.step > 1): // the harm is unknown, or old news
		return 2
	}
	return 1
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
		if o.severity == Minor && o.ongoing {
			worstMinor = max(worstMinor, o.harm.score())
		}
	}
	own := func(o *group) standing {
		s := standing{rank: o.rank(), score: o.harm.score()}
		// A few noticeable delays matter less than very many small ones.
		if o.ongoing && o.lead().what() == Slow && o.harm.Lost == 0 && s.score < min(worstMinor/10, 1) {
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
			if o.above++; own(o).compare(below.standing) < 0 && (below.severity != Minor || o.severity != Critical) {
				below.standing.rank, below.score = own(o).rank, own(o).score
			}
		}
	}
}

// reportedHarm returns the harm in whole requests. It is nil unless traces have shown it.
func (g *group) reportedHarm() *Harm {
	if !g.traced {
		return nil
	}
	h := &Harm{Lost: math.Round(g.harm.Lost), Delayed: math.Round(g.harm.Delayed)}
	if h.Delayed > 0 {
		h.Waited = g.harm.Waited
	}
	return h
}
