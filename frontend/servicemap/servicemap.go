// Package servicemap says who calls whom, and how it goes beside the time before: the edges of the
// minutes as nodes and edges with figures, each with a verdict.
package servicemap

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
)

// Map is a service graph.
type Map struct {
	Nodes []Node `json:"nodes"` // by name
	Edges []Edge `json:"edges"` // by from, then to
	// OmittedEdges counts those that Limit left out.
	OmittedEdges int `json:"omittedEdges,omitempty"`
}

// Node is a service, or something without spans that services speak with. Its figures are those of all
// calls to it, with the time that it took itself.
type Node struct {
	// Name is that of no other node.
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Peer is what spans call the node, if its kind had to be added to tell it from another.
	Peer      string `json:"peer,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Health
}

// Edge is the calls from one node to another, with the time that the caller waited. Nobody waits for a
// message: from a queue it is the time of the consumer.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
	Health
}

// Period is the edges of a time.
type Period struct {
	Edges  []minutes.Series
	Length time.Duration
	// Halves says that Edges are those of its first half, and then those of its second.
	Halves bool
}

// counts are the calls now and before.
type counts [2]minutes.Point

func (c *counts) add(period int, p *minutes.Point, durations *minutes.Histogram) {
	c[period].Calls += p.Calls
	c[period].Errors += p.Errors
	c[period].Durations.Add(durations)
}

// New returns the map of a time. What had calls only before is in it too.
func New(now, before Period) *Map {
	periods := [2]Period{now, before}
	nodes := nameNodes(periods)
	toNode, overEdge := map[string]*counts{}, map[[2]string]*counts{}
	// A job that runs now and then is not gone: only what had calls in both halves of the time before is.
	first, steady := map[*counts]minutes.Minute{}, map[*counts]bool{}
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
			if s.Connection != minutes.MessagingSystem && p.ClientDurations.Count() == p.Calls {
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

// nameNodes gives each node a name of its own. An external one that is named as a service is that
// service, whose span is missing.
func nameNodes(periods [2]Period) map[minutes.Node]Node {
	nodes := map[minutes.Node]Node{}
	for _, period := range periods {
		for i := range period.Edges {
			nodes[period.Edges[i].Client], nodes[period.Edges[i].Server] = Node{}, Node{}
		}
	}
	taken := map[string]bool{}
	servicesFirst := func(a, b minutes.Node) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), a.Compare(b)) }
	for _, n := range slices.SortedFunc(maps.Keys(nodes), servicesFirst) {
		if service, ok := nodes[minutes.Node{Name: n.Name}]; ok && n.Kind == minutes.External {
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

// Around leaves the edges by which a node is called, or calls, within so many steps. Others who call the
// same database are no neighbours.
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

// Limit leaves so many edges at most: those in trouble first, then the busiest.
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
