// Package servicemap builds the service graph from edge rollups. Each node and edge has call statistics
// and a health assessment against the previous period.
package servicemap

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Map is a service graph.
type Map struct {
	Nodes []Node `json:"nodes"` // sorted by name
	Edges []Edge `json:"edges"` // sorted by From, then To
	// OmittedEdges is the number of edges that Limit removed.
	OmittedEdges int `json:"omittedEdges,omitempty"`
}

// Node is a service, or an uninstrumented system that services talk to. Its figures cover all calls to it,
// with durations measured at the node.
type Node struct {
	// Name is unique within the map.
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Peer is the node's name in spans. It is set only if the kind had to be appended to Name to make it
	// unique.
	Peer      string `json:"peer,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Health
}

// Edge represents the calls from one node to another, with durations measured at the caller. No caller
// waits for a message, so an edge from a queue has the consumer's durations.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
	Health
}

// Period holds the edge rollups of a time range.
type Period struct {
	Edges  []rollups.Series
	Length time.Duration
	// Halves is set if Edges holds the series of the period's first half, followed by those of its second
	// half.
	Halves bool
}

// counts holds the calls of the current period and of the previous period.
type counts [2]rollups.Point

func (c *counts) add(period int, p *rollups.Point, durations *rollups.Histogram) {
	c[period].Calls += p.Calls
	c[period].Errors += p.Errors
	c[period].Durations.Add(durations)
}

// New returns the map of a period. It includes nodes and edges that had calls only in the previous period.
func New(now, before Period) *Map {
	periods := [2]Period{now, before}
	nodes := nameNodes(periods)
	toNode, overEdge := map[string]*counts{}, map[[2]string]*counts{}
	// An occasional job must not be reported as Gone, so Gone requires calls in both halves of the
	// previous period.
	first, steady := map[*counts]rollups.Minute{}, map[*counts]bool{}
	health := func(c *counts) Health {
		h := healthOf(c, periods)
		if before.Halves && !steady[c] && slices.Contains(h.Trouble, Gone) {
			h.Trouble = nil
		}
		return h
	}
	for i, period := range periods {
		for j := range period.Edges {
			s := &period.Edges[j]
			from, to, p := nodes[s.Client].Name, nodes[s.Server].Name, s.Total()
			waited := &p.Durations
			if s.Connection != rollups.MessagingSystem && p.ClientDurations.Count() == p.Calls {
				waited = &p.ClientDurations
			}
			edge, node := entry(overEdge, [2]string{from, to}), entry(toNode, to)
			edge.add(i, &p, waited)
			node.add(i, &p, &p.Durations)
			if i == 0 {
				continue
			}
			for _, c := range []*counts{edge, node} {
				if at, seen := first[c]; !seen {
					first[c] = s.Points[0].Minute
				} else if at != s.Points[0].Minute {
					steady[c] = true
				}
			}
		}
	}
	m := &Map{Nodes: make([]Node, 0, len(nodes)), Edges: make([]Edge, 0, len(overEdge))}
	for _, n := range nodes {
		n.Health = health(entry(toNode, n.Name))
		m.Nodes = append(m.Nodes, n)
	}
	slices.SortFunc(m.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	m.Nodes = slices.CompactFunc(m.Nodes, func(a, b Node) bool { return a.Name == b.Name })
	for ends, c := range overEdge {
		m.Edges = append(m.Edges, Edge{ends[0], ends[1], health(c)})
	}
	slices.SortFunc(m.Edges, byEnds)
	return m
}

func byEnds(a, b Edge) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) }

func entry[K comparable](m map[K]*counts, k K) *counts {
	if m[k] == nil {
		m[k] = new(counts)
	}
	return m[k]
}

// nameNodes gives each node a unique name. An external node with the name of a service is treated as that
// service: the calls merely lack their server spans.
func nameNodes(periods [2]Period) map[rollups.Node]Node {
	nodes := map[rollups.Node]Node{}
	for _, period := range periods {
		for i := range period.Edges {
			nodes[period.Edges[i].Client], nodes[period.Edges[i].Server] = Node{}, Node{}
		}
	}
	taken := map[string]bool{}
	servicesFirst := func(a, b rollups.Node) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), a.Compare(b)) }
	for _, n := range slices.SortedFunc(maps.Keys(nodes), servicesFirst) {
		if service, ok := nodes[rollups.Node{Name: n.Name}]; ok && n.Kind == rollups.External {
			nodes[n] = service
			continue
		}
		named := Node{Name: n.Name, Kind: n.Kind.String()}
		for taken[named.Name] {
			named.Name, named.Peer = named.Name+" ("+named.Kind+")", n.Name
		}
		nodes[n], taken[named.Name] = named, true
	}
	return nodes
}

// Around keeps only the edges within depth hops upstream or downstream of a node. Other callers of the
// same database are therefore not kept.
func (m *Map) Around(name string, depth int) {
	near := map[[2]string]bool{}
	for _, ends := range []func(*Edge) (string, string){
		func(e *Edge) (string, string) { return e.From, e.To },
		func(e *Edge) (string, string) { return e.To, e.From },
	} {
		steps := map[string]int{name: 0}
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
