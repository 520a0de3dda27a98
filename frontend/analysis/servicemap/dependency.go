package servicemap

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// DependencyKinds are the kinds of the nodes that services call, and that send no spans.
var DependencyKinds = []rollups.NodeKind{rollups.Database, rollups.Cache, rollups.Queue, rollups.External}

// Dependency returns the node as the rollups name it. ok is false for a service and for the user.
func (n *Node) Dependency() (_ rollups.Node, ok bool) {
	for _, kind := range DependencyKinds {
		if kind.String() == n.Kind {
			return rollups.Node{Name: cmp.Or(n.Peer, n.Name), Kind: kind}, true
		}
	}
	return rollups.Node{}, false
}

// Neighbour is the service at the other end of an edge, with the figures of that edge.
type Neighbour struct {
	Name string `json:"name"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	Health
}

// Neighbours returns the services that call a node, and those that consume its messages. The busiest come
// first.
func (m *Map) Neighbours(name string) (callers, consumers []Neighbour) {
	nodes := make(map[string]*Node, len(m.Nodes))
	for i := range m.Nodes {
		nodes[m.Nodes[i].Name] = &m.Nodes[i]
	}
	of := func(other string, e *Edge) Neighbour {
		return Neighbour{cmp.Or(nodes[other].Peer, other), nodes[other].ServiceNamespace, e.Health}
	}
	for i := range m.Edges {
		switch e := &m.Edges[i]; name {
		case e.To:
			callers = append(callers, of(e.From, e))
		case e.From:
			consumers = append(consumers, of(e.To, e))
		}
	}
	for _, list := range [][]Neighbour{callers, consumers} {
		slices.SortStableFunc(list, func(a, b Neighbour) int { return cmp.Compare(b.Now.Calls, a.Now.Calls) })
	}
	return callers, consumers
}

// LinesOf returns the charts of the calls to a node in a window and in the previous window. The series must
// be grouped by server only. first is the minute of the tenant's first span in either window.
func LinesOf(series []rollups.Series, node rollups.Node, w Window, first rollups.Minute) (now, before Lines) {
	steps := map[rollups.Minute]*total{}
	for i := range series {
		s := &series[i]
		if s.Server != node || s.Role == derived.RoleProbe {
			continue
		}
		for j := range s.Points {
			p := &s.Points[j]
			entry(steps, p.Minute).add(&s.Key, p, latencyOf(&s.Key, &p.Durations))
		}
	}
	var points []linePoint
	for at, t := range steps {
		points = append(points, t.linePoint(at))
	}
	o := Overview{first: first}
	return o.lines(w, points), o.lines(w.Before(), points)
}
