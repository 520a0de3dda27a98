// Package places decides from counts whether the trouble of several services arises on one node or in one zone. It
// reads nothing itself.
//
// A service is a witness against a place if its calls there have become worse, while those elsewhere have not. A
// service that runs in one place only is no witness. So neither a cluster of one node nor a Collector that stamps its
// own host on all spans is ever blamed.
package places

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

const (
	// MinServices is the number of witnesses that a place needs. Two faults may share a node by chance.
	MinServices = 3
	// Chance gives one service minEvidence against one place once in 400 times.
	minEvidence = 6
)

// Place is a node, or a zone if Node is empty. Names of nodes repeat across clusters, and those of zones across regions.
type Place struct{ Region, Zone, Cluster, Node string }

// Name returns that of the node, or else of the zone.
func (p Place) Name() string { return cmp.Or(p.Node, p.Zone) }

func (p Place) zone() Place { return Place{Region: p.Region, Zone: p.Zone} }

// Has reports whether a place is another one, or its zone.
func (p Place) Has(o Place) bool { return p == o || p == o.zone() }

// lacksNamesOf reports whether a place is the same node as another, without some of its other names.
func (p Place) lacksNamesOf(o Place) bool {
	filled := Place{cmp.Or(p.Region, o.Region), cmp.Or(p.Zone, o.Zone), cmp.Or(p.Cluster, o.Cluster), p.Node}
	return p != o && filled == o
}

// Completed returns for each of some places the one with all names that are known of its node. Often a Collector adds the
// node to all spans, but only some SDKs detect the zone or the cluster. A node that fits two others stays as it is.
// Needed by TestCompleted.
func Completed(all []Place) map[Place]Place {
	completed := map[Place]Place{}
	namesakes := map[string][]Place{}
	for _, p := range all {
		if _, known := completed[p]; !known && p.Node != "" {
			namesakes[p.Node] = append(namesakes[p.Node], p)
		}
		completed[p] = p
	}
	for _, nodes := range namesakes {
		for _, p := range nodes {
			fullest := slices.DeleteFunc(slices.Clone(nodes), func(o Place) bool {
				return !p.lacksNamesOf(o) || slices.ContainsFunc(nodes, o.lacksNamesOf)
			})
			if len(fullest) == 1 {
				completed[p] = fullest[0]
			}
		}
	}
	return completed
}

// Trouble is what happens to the calls in a place.
type Trouble int

// The troubles.
const (
	Failing Trouble = iota
	Slow
	Dead // the place sends no spans, and calls that it would have got have no answer
)

// Calls counts stored calls, and the Failing and the Slow ones among them.
type Calls struct {
	All float64
	Bad [Dead]float64
}

// Add adds other calls.
func (c *Calls) Add(o Calls) {
	c.All += o.All
	for t, bad := range o.Bad {
		c.Bad[t] += bad
	}
}

func (c Calls) share(t Trouble) float64 { return c.Bad[t] / max(c.All, 1) }

// Row has the calls of a service in one place, before the trouble and during it.
type Row struct {
	Place
	Before, During Calls
}

// Service is what is known of one service.
type Service struct {
	Name string
	Rows []Row
	// Unanswered counts the calls to it that have failed without a span of its own, beyond the usual ones.
	Unanswered float64
	// Culprit is what its trouble is blamed on: itself or a dependency. It is empty if that is not known.
	Culprit string
	// Callees are the services that it calls, directly or not.
	Callees []string
}

// total adds up the calls in all places.
func (s *Service) total() (sum Row) {
	for _, r := range s.Rows {
		sum.Before.Add(r.Before)
		sum.During.Add(r.During)
	}
	return sum
}

// Without returns a copy of a service that lacks some rows, and the unanswered calls that were meant for them.
func (s *Service) Without(isLeftOut func(Row) bool) *Service {
	rest := *s
	rest.Rows = slices.DeleteFunc(slices.Clone(s.Rows), isLeftOut)
	all, kept := s.total(), rest.total()
	if kept.Before.All < all.Before.All {
		expected := (all.During.All + s.Unanswered) * kept.Before.All / all.Before.All
		rest.Unanswered = min(max(expected-kept.During.All, 0), s.Unanswered)
	}
	return &rest
}

// Testimony is what the calls of one service say about one trouble in one place.
type Testimony struct {
	Service *Service
	Trouble Trouble
	// There and Elsewhere are the calls during the trouble.
	There, Elsewhere Calls
	// IsMostlyThere is set if the place has most of the bad calls that the service has gained.
	IsMostlyThere bool

	evidence float64
}

// Testify compares the calls of a service in a place with its other calls.
func (s *Service) Testify(p Place, t Trouble) Testimony {
	var there, elsewhere Row
	for _, r := range s.Rows {
		sum := &elsewhere
		if p.Has(r.Place) {
			sum = &there
		}
		sum.Before.Add(r.Before)
		sum.During.Add(r.During)
	}
	w := Testimony{Service: s, Trouble: t, There: there.During, Elsewhere: elsewhere.During}
	if t == Dead {
		w.weighSilence(there.Before, elsewhere.Before)
	} else {
		w.weighBadCalls(there.Before, elsewhere.Before)
	}
	return w
}

// weighBadCalls takes the calls from before the trouble.
func (w *Testimony) weighBadCalls(there, elsewhere Calls) {
	t := w.Trouble
	usual := there
	usual.Add(elsewhere)
	if there.share(t) > usual.share(t) { // a node may always be slower than the others
		usual = there
	}
	rise := w.There.share(t) - usual.share(t)
	riseElsewhere := max(w.Elsewhere.share(t)-elsewhere.share(t), 0)
	standsOut := rise > usual.share(t) && rise >= differences.MinContrast*riseElsewhere
	if !standsOut {
		return
	}
	w.IsMostlyThere = rise*w.There.All > riseElsewhere*w.Elsewhere.All
	exceeds := func(o Calls) float64 { return significance.Evidence(w.There.Bad[t], w.There.All, o.Bad[t], o.All) }
	w.evidence = min(exceeds(usual), exceeds(w.Elsewhere))
}

// weighSilence gives the unanswered calls to the place in which pods were last seen. A drain has no such calls, and a
// service that is down everywhere has more than the place would have got.
func (w *Testimony) weighSilence(there, elsewhere Calls) {
	before := there.All + elsewhere.All
	unanswered := w.Service.Unanswered
	during := w.There.All + w.Elsewhere.All + unanswered
	expected := during * there.All / max(before, 1)
	missing := expected - w.There.All
	w.IsMostlyThere = unanswered > 0 && missing > w.There.All && missing > unanswered-missing
	if w.IsMostlyThere && unanswered >= MinServices && w.Elsewhere.All > 0 {
		w.evidence = significance.Evidence(there.All, before, w.There.All, during)
	}
}

// Verdict blames a place.
type Verdict struct {
	Place
	// Witnesses has one testimony for each service, the clearest first.
	Witnesses []Testimony

	evidence float64
}

// Blame returns the place that explains the trouble of some services best, or nil. A zone explains less than its only
// bad node, and a node less than its bad zone. Of two places with the same calls it returns the narrower.
func Blame(services []*Service) (best *Verdict) {
	unreachable := unreachableAmong(services)
	for _, p := range candidates(services) {
		v := &Verdict{Place: p, Witnesses: witnessesAgainst(p, services, unreachable)}
		for _, w := range v.Witnesses {
			v.evidence += w.evidence
		}
		if v.hasEnoughWitnesses() && (best == nil || v.evidence > best.evidence) {
			best = v
		}
	}
	if best == nil {
		return blameOneOfSeveral(services)
	}
	if best.Node == "" {
		best.narrow()
	}
	best.addLesserWitnesses(services)
	return best
}

// blameOneOfSeveral is for bad places that share the bad calls, so that none has most. It sets all but one aside, and
// compares that with the healthy ones. Needed by TestBlame.
func blameOneOfSeveral(services []*Service) *Verdict {
	suspects := slices.DeleteFunc(candidates(services), func(p Place) bool { return !p.isSuspectAmong(services) })
	if len(suspects) < 2 {
		return nil
	}
	var rest []*Service
	for _, s := range services {
		rest = append(rest, s.Without(func(r Row) bool { return slices.Contains(suspects[:len(suspects)-1], r.Place) }))
	}
	v := Blame(rest)
	if v == nil {
		return nil
	}
	for i, w := range v.Witnesses {
		v.Witnesses[i].Service = services[slices.Index(rest, w.Service)]
	}
	return v
}

// isSuspectAmong reports whether enough services clearly suffer in a place, compared with their healthy ones.
func (p Place) isSuspectAmong(services []*Service) bool {
	return tally.Count(services, func(s *Service) bool {
		all := s.total()
		return slices.ContainsFunc([]Trouble{Failing, Slow, Dead}, func(t Trouble) bool {
			isBad := func(r Row) bool {
				if t == Dead {
					return 2*r.During.All*all.Before.All < r.Before.All*all.During.All
				}
				return 2*r.During.share(t) > all.During.share(t)
			}
			isBadThere := slices.ContainsFunc(s.Rows, func(r Row) bool { return r.Place == p && isBad(r) })
			return isBadThere && s.Without(func(r Row) bool { return r.Place != p && isBad(r) }).Testify(p, t).evidence >= minEvidence
		})
	}) >= MinServices
}

// addLesserWitnesses adds the services that clearly suffer in a blamed place, but as much elsewhere, as on a second bad
// node. They prove nothing, but their teams must be told. Needed by TestServiceOnTwoBadNodesIsListed.
func (v *Verdict) addLesserWitnesses(services []*Service) {
	for _, s := range services {
		w := s.Testify(v.Place, v.Witnesses[0].Trouble)
		isListed := slices.ContainsFunc(v.Witnesses, func(o Testimony) bool { return o.Service == s })
		if w.evidence >= minEvidence && !isListed {
			v.Witnesses = append(v.Witnesses, w)
		}
	}
}

// unreachableAmong returns the testimonies of the services that may have lost a pod which still gets calls.
// Needed by TestBlame.
func unreachableAmong(services []*Service) (all []Testimony) {
	for _, s := range services {
		for _, p := range candidates([]*Service{s}) {
			if w := s.Testify(p, Dead); w.evidence > 0 {
				all = append(all, w)
				break
			}
		}
	}
	return all
}

// narrow moves the blame from a zone to the node that has its trouble. If calls stay within their zone, callers suffer on
// all its nodes. So only the witnesses decide that call no other. Needed by TestBlame.
func (v *Verdict) narrow() {
	trouble := v.Witnesses[0].Trouble
	var deepest []*Service
	for _, w := range v.Witnesses {
		if w.Trouble == trouble && trouble != Dead && !w.Service.callsAny(v.Witnesses) {
			deepest = append(deepest, w.Service)
		}
	}
	for _, p := range candidates(deepest) {
		if v.Has(p) && p.standsOutInZone(deepest, trouble) {
			v.Place = p
			for i, w := range v.Witnesses {
				v.Witnesses[i] = w.Service.Testify(p, w.Trouble)
			}
			return
		}
	}
}

// standsOutInZone reports whether a node has nearly all of the bad calls that some services have in its zone, although
// they also run on other nodes there.
func (p Place) standsOutInZone(services []*Service, t Trouble) bool {
	var there, zone Calls
	for _, s := range services {
		there.Add(s.Testify(p, t).There)
		zone.Add(s.Testify(p.zone(), t).There)
	}
	others := zone.All - there.All
	badOthers := zone.Bad[t] - there.Bad[t]
	isClear := others > 0 && significance.Evidence(there.Bad[t], there.All, badOthers, others) >= minEvidence
	return isClear && there.Bad[t] > differences.MinContrast*badOthers
}

// candidates returns the nodes of some services, and then their zones.
func candidates(services []*Service) []Place {
	var nodes, zones []Place
	seen := map[Place]bool{}
	for _, s := range services {
		for _, r := range s.Rows {
			if r.Node != "" && !seen[r.Place] {
				seen[r.Place] = true
				nodes = append(nodes, r.Place)
			}
			if r.Zone != "" && !seen[r.zone()] {
				seen[r.zone()] = true
				zones = append(zones, r.zone())
			}
		}
	}
	return append(nodes, zones...)
}

func clearestFirst(a, b Testimony) int { return cmp.Compare(b.evidence, a.evidence) }

// witnessesAgainst also accepts a service whose bad calls are mostly elsewhere, if it calls a witness: those calls
// reach the place from all of its pods. The callers of an unreachable pod are no witnesses against their own place.
func witnessesAgainst(p Place, services []*Service, unreachable []Testimony) (witnesses []Testimony) {
	var callers []Testimony
	for _, s := range services {
		w := slices.MinFunc([]Testimony{s.Testify(p, Failing), s.Testify(p, Slow), s.Testify(p, Dead)}, clearestFirst)
		switch {
		case w.evidence < minEvidence, w.Trouble != Dead && s.callsAny(unreachable):
		case w.IsMostlyThere:
			witnesses = append(witnesses, w)
		default:
			callers = append(callers, w)
		}
	}
	callers = slices.DeleteFunc(callers, func(w Testimony) bool { return !w.Service.callsAny(witnesses) })
	witnesses = append(witnesses, callers...)
	slices.SortStableFunc(witnesses, clearestFirst)
	return witnesses
}

func (s *Service) callsAny(witnesses []Testimony) bool {
	return slices.ContainsFunc(witnesses, func(w Testimony) bool {
		return w.Service != s && slices.Contains(s.Callees, w.Service.Name)
	})
}

// hasOutsideCulprit reports whether the trouble of a service arises in its own calls to something that is no service,
// such as a database. Then it does not merely pass on the trouble of its callees.
func (s *Service) hasOutsideCulprit() bool {
	return s.Culprit != "" && s.Culprit != s.Name && !slices.Contains(s.Callees, s.Culprit)
}

// hasEnoughWitnesses counts the witnesses that do not repeat each other. If calls stay within their zone, one bad service
// or database makes all its callers in that zone fail. But it explains neither the failures of another one, nor why
// only one node of the zone cannot reach it.
func (v *Verdict) hasEnoughWitnesses() bool {
	origins := map[string]bool{}
	var sufferers []*Service
	for _, w := range v.Witnesses {
		switch s := w.Service; {
		case w.Trouble == Dead:
			origins[s.Name] = true
		case s.Culprit == "" && s.callsAny(v.Witnesses):
			continue
		default:
			origins[cmp.Or(s.Culprit, s.Name)] = true
		}
		if w.Service.hasOutsideCulprit() || !w.Service.callsAny(v.Witnesses) {
			sufferers = append(sufferers, w.Service)
		}
	}
	switch {
	case len(origins) >= MinServices:
		return true
	case len(sufferers) < MinServices:
		return false
	case len(origins) > 1:
		return true
	}
	return v.Node != "" && v.standsOutInZone(sufferers, v.Witnesses[0].Trouble)
}
