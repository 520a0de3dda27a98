// Package servicemap builds the service graph and the lists of services, operations and versions from
// rollups. Each has call statistics and a health assessment against the previous period. Package traffic
// defines what is counted.
package servicemap

import (
	"cmp"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Map is a service graph.
type Map struct {
	Nodes []Node `json:"nodes"` // sorted by name
	Edges []Edge `json:"edges"` // sorted by caller, then by callee
	// OmittedEdges is the number of edges beyond the limit.
	OmittedEdges int `json:"omittedEdges,omitempty"`

	namespaces traffic.Namespaces
	stagePeers traffic.StagePeers
}

// Node is a service, or an uninstrumented system that services talk to. The figures of a service are those
// of its requests, as in its row of the overview. Any other node has the sum of the edges that lead to it.
type Node struct {
	// Name is unique within the map.
	Name string `json:"name"`
	Kind string `json:"kind" enum:"service,database,cache,queue,external,user"`
	// Peer is the node's name in spans. It is set only if Name needed the kind or the service.namespace to
	// be unique.
	Peer string `json:"peer,omitempty"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Namespace is where the service runs.
	Namespace string `json:"namespace,omitempty"`
	// ClientCalls is the TraceQL condition for the CLIENT spans of a service that are calls. It is set only if others
	// have a stage.
	ClientCalls string `json:"clientCalls,omitempty"`
	// Sidecars has the other service names whose spans belong to a service.
	Sidecars []string `json:"sidecars,omitempty"`
	// ExceptProbes is the TraceQL condition for those spans of a service that are no probes. It is set only if some are.
	ExceptProbes string `json:"exceptProbes,omitempty"`
	Health

	service  traffic.Service // zero for the other kinds
	hasProxy bool
	// hasProbes is set if it receives or sends any in the current period.
	hasProbes bool
	// namespaces has Namespace, and those with fewer spans.
	namespaces []string
}

// Edge represents the calls from one node to another, with durations measured at the caller. No caller
// waits for a message, so an edge from a queue has the consumer's durations. A call has failed if the span
// at either end has. Probes are no calls.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
	Health
}

// Rollups holds what a map is built from. Each series has a point for the current period, or for one half
// of the previous period.
type Rollups struct {
	// Edges are grouped by client, server, connection and namespace, and have no probes. Services are grouped by
	// traffic.ByService and traffic.StageFields. Both are from a traffic.Reader, and grouped by traffic.ByReason.
	Edges, Services []rollups.Series
	Now, Before     Window
	// First is the Beginning of the traffic in the two periods. Rates are over the time since then.
	First rollups.Minute
}

// DropSliver removes the previous period if First leaves only a sliver of it.
func (r *Rollups) DropSliver() {
	if !r.Before.isSliver(r.First) {
		return
	}
	isEarlier := func(s rollups.Series) bool { return s.Points[0].Minute < r.Now.From }
	r.Edges = slices.DeleteFunc(r.Edges, isEarlier)
	r.Services = slices.DeleteFunc(r.Services, isEarlier)
	r.First = r.Now.From
	r.Before.From = r.Before.To
}

// tracked holds the calls of a node or an edge.
type tracked struct {
	counts counts
	// halves has the first minutes of the halves of the previous period that have calls.
	halves   []rollups.Minute
	failures []*stageFailure
	aside    aside
}

// period returns the total to which a point is added.
func (r *Rollups) period(t *tracked, p *rollups.Point) *total {
	if p.Minute >= r.Now.From {
		return &t.counts[0]
	}
	if !slices.Contains(t.halves, p.Minute) {
		t.halves = append(t.halves, p.Minute)
	}
	return &t.counts[1]
}

func (r *Rollups) health(t *tracked) Health {
	h := healthOf(&t.counts, extentsOf(r.Now, r.Before, r.First))
	// An occasional job must not be reported as Gone, so Gone requires calls in both halves of the
	// previous period.
	if r.Before.To-r.Before.From > 1 && len(t.halves) < 2 && slices.Contains(h.Trouble, Gone) {
		h.Trouble = nil
	}
	h.addFailures(t)
	h.addAside(&t.aside)
	return h
}

// New returns the map of a period. It includes nodes and edges that had calls only in the previous period, and
// those of which only the stages have failed.
func New(r *Rollups) *Map {
	peers := traffic.PeersOfStages(r.Services, r.Edges)
	failures := stageFailures(r, peers)
	names := nameNodes(r, failures)
	services := map[traffic.Service]*tracked{}
	for i := range r.Services {
		s := &r.Services[i]
		t := entry(services, names.namespaces.Service(s.Service, s.Namespace))
		t.aside.add(s, r.Now.From)
		for j := 0; s.Role == derived.RoleRequest && j < len(s.Points); j++ {
			r.period(t, &s.Points[j]).addSpans(&s.Key, &s.Points[j])
		}
	}
	toNode, overEdge := map[*Node]*tracked{}, map[[2]string]*tracked{}
	for i := range r.Edges {
		s := &r.Edges[i]
		from, to := names.ends(&s.Key)
		edge := entry(overEdge, [2]string{from.Name, to.Name})
		edge.aside.add(s, r.Now.From)
		if !to.isService() {
			entry(toNode, to).aside.add(s, r.Now.From)
		}
		for j := range s.Points {
			p := &s.Points[j]
			r.period(edge, p).add(&s.Key, p, latencyOf(&s.Key, waitedFor(&s.Key, p)))
			if !to.isService() {
				r.period(entry(toNode, to), p).add(&s.Key, p, latencyOf(&s.Key, &p.Durations))
			}
		}
	}
	for _, f := range failures {
		from, to := names.ends(&f.edge)
		for _, t := range []*tracked{entry(overEdge, [2]string{from.Name, to.Name}), entry(toNode, to)} {
			t.failures = append(t.failures, f)
		}
	}
	m := &Map{Nodes: make([]Node, 0, len(names.nodes)), Edges: make([]Edge, 0, len(overEdge)), stagePeers: peers}
	m.namespaces = names.namespaces
	for _, n := range names.nodes {
		calls := entry(toNode, n)
		if own := services[n.service]; own != nil && n.isService() {
			calls = own
		}
		n.Health = r.health(calls)
		n.hasProbes = calls.aside.hasProbes
		m.Nodes = append(m.Nodes, *n)
	}
	slices.SortFunc(m.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	for ends, t := range overEdge {
		m.Edges = append(m.Edges, Edge{ends[0], ends[1], r.health(t)})
	}
	slices.SortFunc(m.Edges, byEnds)
	return m
}

// waitedFor returns the durations of an edge's calls at the caller, if it has them all.
func waitedFor(edge *rollups.Key, p *rollups.Point) *rollups.Histogram {
	if edge.Connection != rollups.MessagingSystem && math.Abs(p.ClientDurations.Count()-p.Calls) < 0.5 {
		return &p.ClientDurations
	}
	return &p.Durations
}

// NamesOfFailing returns the service names whose spans are at the ends of failing edges.
func (m *Map) NamesOfFailing() (names []string) {
	isEnd := map[string]bool{}
	for i := range m.Edges {
		if e := &m.Edges[i]; slices.Contains(e.Trouble, Failing) {
			isEnd[e.From] = true
			isEnd[e.To] = true
		}
	}
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.isService() && isEnd[n.Name] {
			names = append(names, n.service.Name)
			names = append(names, n.Sidecars...)
		}
	}
	return names
}

// Describe adds what the reader of the map's series knows about the spans of its services.
func (m *Map) Describe(reader *traffic.Reader, rules *derived.Rules) {
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if !n.isService() {
			continue
		}
		p := reader.Profile(n.service)
		n.Sidecars = p.Sidecars
		n.hasProxy = p.HasProxy
		if n.hasProbes { // the profile is empty if the reader has needed no survey
			n.ExceptProbes = cmp.Or(traffic.And(p.Except(derived.RoleProbe)), traffic.ExceptProbes)
		}
	}
}

func (n *Node) isService() bool { return n.Kind == rollups.Service.String() }

func byEnds(a, b Edge) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) }

// entry returns the value for a key, which it creates if necessary.
func entry[K comparable, V any](m map[K]*V, k K) *V {
	if m[k] == nil {
		m[k] = new(V)
	}
	return m[k]
}

// Around keeps only the edges within depth hops upstream or downstream of a node. Other callers of the
// same database are therefore not kept. The bare name of a service stands for its nodes in all namespaces.
func (m *Map) Around(name string, depth int) {
	near := map[[2]string]bool{}
	for _, ends := range []func(*Edge) (string, string){
		func(e *Edge) (string, string) { return e.From, e.To },
		func(e *Edge) (string, string) { return e.To, e.From },
	} {
		steps := map[string]int{name: 0}
		for i := range m.Nodes {
			if n := &m.Nodes[i]; n.isService() && (n.service.Name == name || slices.Contains(n.Sidecars, name)) {
				steps[n.Name] = 0
			}
		}
		for step := 0; step < depth && step < len(steps); step++ {
			for i := range m.Edges {
				e := &m.Edges[i]
				from, to := ends(e)
				if at, reached := steps[from]; !reached || at != step {
					continue
				}
				near[[2]string{e.From, e.To}] = true
				if _, reached := steps[to]; !reached {
					steps[to] = step + 1
				}
			}
		}
	}
	m.Edges = slices.DeleteFunc(m.Edges, func(e Edge) bool { return !near[[2]string{e.From, e.To}] })
	m.dropLoneNodes()
}

// Limit keeps at most the given number of edges. It prefers edges in trouble, and then the busiest.
func (m *Map) Limit(edges int) {
	if len(m.Edges) <= edges {
		return
	}
	slices.SortStableFunc(m.Edges, func(a, b Edge) int {
		return cmp.Or(cmp.Compare(len(b.Trouble), len(a.Trouble)), cmp.Compare(b.Now.Calls, a.Now.Calls))
	})
	m.Edges, m.OmittedEdges = m.Edges[:edges], len(m.Edges)-edges
	slices.SortFunc(m.Edges, byEnds)
	m.dropLoneNodes()
}

func (m *Map) dropLoneNodes() {
	joined := map[string]bool{}
	for i := range m.Edges {
		joined[m.Edges[i].From], joined[m.Edges[i].To] = true, true
	}
	m.Nodes = slices.DeleteFunc(m.Nodes, func(n Node) bool { return !joined[n.Name] })
}
