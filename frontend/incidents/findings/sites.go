package findings

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/places"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// A bad node or zone gives a group for each of its services. This file makes them one. Rollups have neither attribute,
// so it reads spans, but only when trouble has begun in several services at once. Package places decides.

// Place says that an incident blames a node or a zone. The Dependency of its finding is the name of that, and Service is
// the one that the figures are about.
type Place struct {
	// Kind is node or zone.
	Kind string `json:"kind"`
	// Services are all that suffer, whether they run there or call what does.
	Services []Sufferer `json:"services"`
}

// Sufferer is a service, with its service.namespace.
type Sufferer struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
}

// The kinds of places. They are also labels of alerts.
const (
	Node = "node"
	Zone = "zone"
)

// placeKeys are the resource attributes that a siteCounts is read by.
var placeKeys = []string{semconv.CloudRegion, semconv.CloudZone, semconv.K8sCluster, semconv.K8sNode, semconv.K8sPod}

// withSites joins the groups that one node or zone explains.
func (f *finder) withSites(ctx context.Context, fl *fleet, groups []*group) []*group {
	waiting := those(groups, (*group).maySuggestSite)
	for range maxChecks {
		suspects := beganTogether(waiting)
		for len(suspects) > 0 && !f.suggestSite(suspects, groups) {
			waiting = those(waiting, func(g *group) bool { return !slices.Contains(suspects, g) })
			suspects = beganTogether(waiting)
		}
		if len(suspects) == 0 {
			break
		}
		counts, err := f.readSites(ctx, fl, suspects, groups)
		if err != nil {
			f.noteFailure(ctx, err, LackCheckFailed, "nodes and zones were not compared")
			break
		}
		groups = counts.fold(groups, f.request.Ongoing)
		waiting = those(waiting, func(g *group) bool { return slices.Contains(groups, g) && !slices.Contains(suspects, g) })
	}
	return groups
}

func (g *group) maySuggestSite() bool {
	lead := g.lead()
	return g.line.step == 1 && !lead.isCount() && !lead.isStatus()
}

// beganTogether returns the most groups that began within MaxGapSteps of each other.
func beganTogether(groups []*group) (most []*group) {
	for _, first := range groups {
		near := those(groups, func(g *group) bool {
			return g.since() >= first.since() && g.since() <= first.since()+changes.MaxGapSteps
		})
		if len(near) > len(most) {
			most = near
		}
	}
	return most
}

// suggestSite reports whether some of all groups are worth reading spans for. One group is only if it pages, and its traces
// point to no single place: the services behind an entry may have too few calls for conditions yet.
func (f *finder) suggestSite(groups, all []*group) bool {
	g := groups[0]
	isKnown := func(k *Finding) bool { return k.Place != nil && k.isIn(g.line.windowOf(g.lead().condition)) }
	isScattered := func(e *linked) bool { return e.fires && e.isScattered() }
	blamesOther := func(o *group) bool { return !o.lead().isInPlaceOf(g.lead()) }
	switch {
	case slices.ContainsFunc(f.request.Ongoing, isKnown):
		return true
	case len(g.fleet.servicesAround(all)) < places.MinServices:
		return false
	}
	return slices.ContainsFunc(groups, blamesOther) || slices.ContainsFunc(g.conditions(), isScattered)
}

// isScattered reports whether no traces show one place for most of the trouble of a condition.
func (e *linked) isScattered() bool { return e.verdict == nil || e.elsewhere > outageShare }

// servicesAround returns the sorted names of the services of some groups, and of those that they call.
func (fl *fleet) servicesAround(groups []*group) []string {
	names := map[string]bool{}
	for _, g := range groups {
		for _, n := range g.services() {
			names[n.Name] = true
		}
		for _, e := range g.conditions() {
			for _, c := range fl.calls[nodeOf(e.service)] {
				if c.to.Kind == rollups.Service {
					names[c.to.Name] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// allCalleesOf returns the names of the services that a service calls, directly or not.
func (fl *fleet) allCalleesOf(caller traffic.Service) (names []string) {
	for n := range fl.calledFrom(nodeOf(caller)) {
		if n.Kind == rollups.Service {
			names = append(names, fl.serviceOf(n).String())
		}
	}
	return names
}

// siteCounts has the requests of some services by place.
type siteCounts struct {
	fleet *fleet
	// The trouble began about the step since, and was read in the steps [from, to). The baseline ends at calmTo.
	since, from, to  int
	calmFrom, calmTo int
	services         map[traffic.Service]*siteService
	// ofPod and ofNode have the places of pods and of nodes, by their names.
	ofPod, ofNode map[string]places.Place
	// blamed are left out of the counts, so that a second bad node shows.
	blamed []places.Place
}

// siteService has the requests of one service.
type siteService struct {
	steps map[siteStep]places.Calls
	// stored is the share of its calls that are stored.
	stored  float64
	callees []string
}

type siteStep struct {
	place places.Place
	step  int
}

// readSites counts the requests around the start of some suspects, in their services and in those of later groups.
func (f *finder) readSites(ctx context.Context, fl *fleet, suspects, all []*group) (*siteCounts, error) {
	var starts, ends []int
	for _, g := range suspects {
		starts = append(starts, g.since())
		ends = append(ends, g.measuredTo())
	}
	slices.Sort(starts)
	slices.Sort(ends)
	c := &siteCounts{fleet: fl, since: starts[len(starts)/2], services: map[traffic.Service]*siteService{}}
	c.ofPod = map[string]places.Place{}
	c.ofNode = map[string]places.Place{}
	end := ends[len(ends)/2]
	from, to := fl.readable(suspects[0].lead().condition, c.since, end, end == fl.line.steps)
	c.from = fl.line.stepOf(rollups.Of(from))
	c.to = fl.line.stepOf(rollups.Of(to))
	candidates := those(all, c.mayInclude)
	first := starts[0]
	for _, g := range candidates {
		first = min(first, g.since())
	}
	c.calmTo = max(first-1, 1)
	c.calmFrom = max(c.calmTo-changes.MinCountSteps, 0)
	services := fl.servicesAround(candidates)
	var series []rollups.Series
	for _, steps := range []changes.Gap{{From: c.calmFrom, To: c.calmTo}, {From: c.from, To: c.to}} {
		r := fl.line.request(rollups.Operations, byOperation, steps.From)
		r.To = fl.line.minute(steps.To)
		r.Services = services
		r.NoOutgoing = true
		r.Narrow = true
		for _, key := range placeKeys {
			r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: key})
		}
		read, err := f.minutes(ctx, fl.reader, r)
		if err != nil {
			return nil, err
		}
		series = append(series, read...)
	}
	c.add(series)
	return c, nil
}

// mayInclude reports whether a group is in the time of the trouble. It may have begun earlier, because a node often
// goes bad step by step, or much later, because a service with few calls needs time to show it.
func (c *siteCounts) mayInclude(g *group) bool {
	isOfCalls := g.maySuggestSite() || g.silence() != nil && g.ending == goesOn
	isLateEnough := g.since() >= c.since-changes.MinCountSteps && g.measuredTo() > c.since
	inTime := isLateEnough && g.since() < c.to
	return isOfCalls && inTime && g.site == nil
}

func (c *siteCounts) isCalm(step int) bool { return step >= c.calmFrom && step < c.calmTo }

func (c *siteCounts) add(series []rollups.Series) {
	fl := c.fleet
	tests := map[*subject]tally.Test{}
	sent := make([]places.Place, len(series))
	pods := make([]string, len(series))
	for i := range series {
		sent[i], pods[i] = placeOf(&series[i])
	}
	completed := places.Completed(sent)
	for i := range series {
		operation := fl.find(fl.operationOf(&series[i].Key), plain)
		if operation == nil || !operation.isOfRequests() {
			continue
		}
		slow := memoized(tests, operation, func() tally.Test { return c.slowTest(operation) })
		p := completed[sent[i]]
		if pods[i] != "" {
			c.ofPod[pods[i]] = p
		}
		c.ofNode[p.Node] = p
		sv := c.service(operation)
		for j := range series[i].Points {
			point := &series[i].Points[j]
			var t tally.Calls
			t.Record(point)
			at := siteStep{p, fl.line.stepOf(point.Minute)}
			calls := places.Calls{All: t.StoredCalls}
			calls.Bad[places.Failing] = t.StoredBad(tally.Failed)
			calls.Bad[places.Slow] = t.StoredBad(slow)
			calls.Add(sv.steps[at])
			sv.steps[at] = calls
		}
	}
}

// placeOf returns the place and the pod of a series that was read by placeKeys.
func placeOf(series *rollups.Series) (p places.Place, pod string) {
	values := series.AttributeValues()
	if len(values) != len(placeKeys) {
		return p, ""
	}
	return places.Place{Region: values[0], Zone: values[1], Cluster: values[2], Node: values[3]}, values[4]
}

// placeOfSpan returns where a span ran. The pod of a stateful set keeps its name on another node.
func (c *siteCounts) placeOfSpan(s *span) places.Place {
	if p := c.ofPod[s.instance]; s.node == "" || s.node == p.Node {
		return p
	}
	return c.ofNode[s.node]
}

func (c *siteCounts) isBlamed(p places.Place) bool {
	return slices.ContainsFunc(c.blamed, func(blamed places.Place) bool { return blamed.Has(p) })
}

func (s *subject) isOfRequests() bool { return (s.entry || s.hasRequests) && s.apart == "" }

// service returns the counts of an operation's service.
func (c *siteCounts) service(operation *subject) *siteService {
	return memoized(c.services, operation.service, func() *siteService {
		calm := c.fleet.sumOf(operation.points, c.isCalm)
		stored := max(calm.StoredCalls, 1) / max(calm.Calls, 1)
		return &siteService{map[siteStep]places.Calls{}, stored, c.fleet.allCalleesOf(operation.service)}
	})
}

// slowTest returns the test that few calls of an operation met before. Each operation has its own, so that a node with
// heavier routes does not stand out.
func (c *siteCounts) slowTest(operation *subject) tally.Test {
	usual := tally.Sum(c.fleet.line.tallies(nil, operation.points)[max(c.calmTo-changes.MaxBaselineSteps, 0):c.calmTo])
	test := tally.Test(0)
	for test < tally.Failed-1 && (usual.Calls == 0 || usual.Share(test) > tally.RareShare) {
		test++
	}
	return test
}

// during returns what is known of a service in the steps [from, to).
func (c *siteCounts) during(name traffic.Service, from, to int, groups []*group) *places.Service {
	s := &places.Service{Name: name.String()}
	sv := c.services[name]
	if sv == nil {
		return s
	}
	rows := map[places.Place]places.Row{}
	for at, calls := range sv.steps {
		row := rows[at.place]
		row.Place = at.place
		if c.isCalm(at.step) {
			row.Before.Add(calls)
		} else if at.step >= from && at.step < to {
			row.During.Add(calls)
		}
		rows[at.place] = row
	}
	s.Rows = slices.SortedFunc(maps.Values(rows), func(a, b places.Row) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Region, b.Region))
	})
	s.Callees = sv.callees
	s.Unanswered = sv.stored * c.unanswered(nodeOf(name), from, to, groups)
	for _, g := range groups {
		if at := slices.IndexFunc(g.members, func(e *linked) bool { return e.service == name && !e.isUnanswered() }); at >= 0 {
			s.Culprit = words.DependencyLabel(g.members[at].node())
		}
	}
	return s.Without(func(r places.Row) bool { return c.isBlamed(r.Place) })
}

// unanswered returns how many more calls to a service than usual have failed without its span in the steps [from, to).
// If callers know it only by an address, just the traces of a condition tell whom they called.
func (c *siteCounts) unanswered(callee rollups.Node, from, to int, groups []*group) float64 {
	fl := c.fleet
	isDuring := func(step int) bool { return step >= from && step < to }
	added := func(s *subject) float64 {
		usual := fl.sumOf(s.points, c.isCalm)
		during := fl.sumOf(s.points, isDuring)
		return max(during.Excess(&usual, tally.Failures), 0)
	}
	var byName, byTraces float64
	for _, s := range fl.subjects {
		if s.role == plain && s.dependency == callee && s.operation == "" {
			byName += added(s)
		}
	}
	for _, g := range groups {
		if lead := g.lead(); lead.isUnanswered() && lead.what() == Errors && lead.node() == callee {
			byTraces += (1 - lead.elsewhere) * added(lead.subject)
		}
	}
	return cmp.Or(byName, byTraces)
}

// fold returns the groups with one for each place that the counts blame. Places that harm the same services share one,
// or it would be chance in each round which of them gets a service. Needed by TestManyBadNodesPageOnce.
func (c *siteCounts) fold(groups []*group, ongoing []*Finding) []*group {
	names := slices.SortedFunc(maps.Keys(c.services), func(a, b traffic.Service) int { return cmp.Compare(a.String(), b.String()) })
	candidates := those(groups, c.mayInclude)
	var sites []*blamedSite
	for {
		var services []*places.Service
		for _, name := range names {
			services = append(services, c.during(name, c.from, c.to, candidates))
		}
		v := places.Blame(services)
		if v == nil {
			break
		}
		s := &blamedSite{Verdict: v}
		for _, w := range v.Witnesses {
			s.services = append(s.services, names[slices.Index(services, w.Service)])
		}
		parts, rest := partition(groups, func(g *group) bool { return c.mayInclude(g) && c.explains(v, g, candidates) })
		if slices.ContainsFunc(parts, (*group).maySuggestSite) { // else it may explain them together with another place
			s.parts, groups = parts, rest
		}
		c.blamed = append(c.blamed, v.Place)
		if at := slices.IndexFunc(sites, s.harmsServicesOf); at >= 0 {
			sites[at].join(s, ongoing)
		} else {
			sites = append(sites, s)
		}
	}
	for _, s := range sites {
		if len(s.parts) > 0 {
			groups = append(groups, s.group())
		}
	}
	return groups
}

// explains reports whether the trouble of a group arises in the place of a verdict, apart from what arises in those
// that are blamed already. That of a bad release does not, even if one of its pods runs there.
func (c *siteCounts) explains(v *places.Verdict, g *group, groups []*group) bool {
	lead := g.lead()
	from := max(g.since(), c.from)
	to := min(g.measuredTo(), c.to)
	if from >= to {
		from = c.from
		to = c.to
	}
	trouble := places.Slow
	if lead.what() == Errors {
		trouble = places.Failing
	}
	isThere := func(s traffic.Service, t places.Trouble) bool {
		return c.during(s, from, to, groups).Testify(v.Place, t).IsMostlyThere
	}
	// A pod that is overwhelmed accepts calls late, or not at all.
	if n := lead.node(); n.Kind == rollups.Service {
		blamed := c.fleet.serviceOf(n)
		if v.Witnesses[0].Trouble == places.Dead && isThere(blamed, places.Dead) || isThere(blamed, trouble) {
			return true
		}
	}
	ranThere := tally.Count(lead.origins, func(s *span) bool {
		p := c.placeOfSpan(s)
		return v.Has(p) || c.isBlamed(p)
	})
	switch {
	case lead.isCount():
		return false
	case lead.node().Kind != rollups.Service: // all its callers must fail to reach it from there
		return !slices.ContainsFunc(g.members, func(e *linked) bool { return !isThere(e.service, trouble) })
	case v.Has(c.ofPod[lead.part.Value]), ranThere >= minWitnesses && 2*ranThere > len(lead.origins):
		return true
	}
	// The bad calls of a caller are on all nodes. Only its traces can show that they have another origin.
	hasOtherOrigin := !lead.isScattered() && len(lead.origins)-ranThere >= max(minWitnesses, ranThere)
	return !hasOtherOrigin && g.since() >= c.since-changes.MaxGapSteps && c.callsWitness(v, lead, trouble)
}

// callsWitness reports whether the service of a condition calls one that has a trouble in the place of a verdict.
func (c *siteCounts) callsWitness(v *places.Verdict, e *linked, trouble places.Trouble) bool {
	callees := c.fleet.allCalleesOf(e.service)
	return slices.ContainsFunc(v.Witnesses, func(w places.Testimony) bool {
		return (w.Trouble == trouble || w.Trouble == places.Dead) && slices.Contains(callees, w.Service.Name)
	})
}

// blamedSite is the node or the zone that a group blames.
type blamedSite struct {
	*places.Verdict
	// others names the further places that are bad with it.
	others []string
	// services are the witnesses against them all, and parts the groups that they explain.
	services []traffic.Service
	parts    []*group
}

// harmsServicesOf reports whether most witnesses against one of two sites have the same trouble in the other.
func (s *blamedSite) harmsServicesOf(o *blamedSite) bool {
	shared := tally.Count(s.services, func(w traffic.Service) bool { return slices.Contains(o.services, w) })
	return s.Witnesses[0].Trouble == o.Witnesses[0].Trouble && 2*shared > min(len(s.services), len(o.Witnesses))
}

// join adds another site. The place that an ongoing incident blames keeps the blame. Else a zone or the first node gets it.
func (s *blamedSite) join(o *blamedSite, ongoing []*Finding) {
	isNew := func(site *blamedSite) bool {
		return !slices.ContainsFunc(ongoing, func(k *Finding) bool { return k.Place != nil && k.Dependency == site.Name() })
	}
	if cmp.Or(cmpbool.FalseFirst(isNew(o), isNew(s)), cmp.Compare(o.Node, s.Node)) < 0 {
		s.Verdict, o.Verdict = o.Verdict, s.Verdict
	}
	s.others = append(s.others, o.Name())
	s.services = append(s.services, o.services...)
	s.parts = append(s.parts, o.parts...)
}

// group returns one group for the parts of a site's trouble. The part that harms most leads it.
func (s *blamedSite) group() *group {
	parts := s.parts
	slices.SortStableFunc(parts, func(a, b *group) int { return cmp.Compare(b.harm.score(), a.harm.score()) })
	first := parts[slices.IndexFunc(parts, (*group).maySuggestSite)]
	g := &group{fleet: first.fleet, line: first.line, members: slices.Clone(first.members), from: first.from, site: s}
	for _, part := range parts {
		g.from = min(g.from, part.since())
		g.to = max(g.to, part.to)
		g.ongoing = g.ongoing || part.ongoing
		g.symptoms = append(g.symptoms, part.symptoms...)
		for _, e := range part.members {
			switch {
			case part == first:
			case e.service == first.lead().service: // its figures must stay those of one kind
				g.symptoms = append(g.symptoms, e)
			default:
				g.members = append(g.members, e)
			}
		}
	}
	g.weigh()
	g.addUnsampledHarm()
	return g
}

// addUnsampledHarm adds the harm at the entry points for which no traces were read. Nobody calls them, so their requests
// are part of no others. Needed by TestPlacesOnDemand.
func (g *group) addUnsampledHarm() {
	effectOf := func(e *linked) effect { return effect{identity{service: e.service, operation: e.operation}, e.what()} }
	counted := map[effect]bool{}
	for _, e := range g.conditions() {
		counted[effectOf(e)] = counted[effectOf(e)] || len(g.sampleOf(e)) > 0
	}
	for _, e := range g.conditions() {
		isRoute := e.entry && !e.wrapper && e.role == plain
		isOutermost := isRoute && len(g.fleet.service(e.service).callers) == 0
		if counted[effectOf(e)] || !isOutermost || e.isCount() {
			continue
		}
		counted[effectOf(e)] = true
		g.ofUsers.add(e.ownHarm())
		g.harm.add(e.ownHarm())
	}
}

// isSiteOf reports whether a paging condition is about the harm of a witness against the site of a group.
func (g *group) isSiteOf(c *paging.Condition) bool {
	if g.site == nil || !c.Signal.IsHarm() || !g.line.isAfterFiring(g.since(), g.measuredTo(), c) {
		return false
	}
	return c.Onset()+changes.MaxGapSteps >= g.line.minute(g.since()) && slices.Contains(g.site.services, g.fleet.serviceOfEntry(c))
}

// blameSite moves the blame of a finding to the site of its group.
func (g *ranked) blameSite(f *Finding) {
	s := g.site
	lead := g.lead()
	f.Place = &Place{Kind: Node}
	if s.Node == "" {
		f.Place.Kind = Zone
	}
	f.Service = lead.service.Name
	f.ServiceNamespace = lead.service.Qualifier()
	f.OwnNamespace = g.fleet.namespaces.Of(lead.service)
	f.Dependency = s.Name()
	f.DependencyNamespace = ""
	f.Operation = ""
	f.Peer = ""
	f.Pool = false
	f.Origin = ""
	f.Wait = nil
	f.Down = false
	f.Incident = hashOf(s.Region, s.Zone, s.Cluster, s.Node)
	f.ID = hashOf(string(f.Kind), f.Incident)
	all := append([]traffic.Service{lead.service}, s.services...)
	for _, n := range g.allServices() {
		all = append(all, g.fleet.serviceOf(n))
	}
	f.Suffering = []string{}
	for _, service := range all {
		one := Sufferer{service.Name, g.fleet.namespaces.Of(service)}
		if !slices.Contains(f.Place.Services, one) {
			f.Place.Services = append(f.Place.Services, one)
		}
		if one.Name != f.Service && !slices.Contains(f.Suffering, one.Name) {
			f.Suffering = append(f.Suffering, one.Name)
		}
	}
}

// siteFacts returns the facts of a finding that blames a site.
func siteFacts(f *Finding) *Facts {
	s := f.group.site
	trouble := s.Witnesses[0].Trouble
	var there, elsewhere places.Calls
	for _, w := range s.Witnesses {
		if w.Trouble == trouble {
			there.Add(w.There)
			elsewhere.Add(w.Elsewhere)
		}
	}
	services := strconv.Itoa(len(f.Place.Services))
	share := func(c places.Calls) string { return words.Percent(c.Bad[trouble] / c.All) }
	facts := &Facts{Title: clause("placeFails", services)}
	switch trouble {
	case places.Dead:
		facts.Figures = fact("placeSilent")
	case places.Slow:
		facts.Title, facts.Figures = clause("placeSlow", services), fact("slowThere", share(there), share(elsewhere))
	default:
		facts.Figures = fact("failThere", share(there), share(elsewhere))
	}
	if s.Cluster != "" {
		facts.Cause = clause("inCluster", s.Cluster)
	}
	if len(s.others) > 0 {
		facts.Cause = append(facts.Cause, fact("otherPlaces", strings.Join(slices.Sorted(slices.Values(s.others)), ", ")))
	}
	return facts
}
