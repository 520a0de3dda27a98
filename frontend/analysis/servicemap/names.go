package servicemap

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// nodeNames gives each node of a map a unique name.
type nodeNames struct {
	namespaces traffic.Namespaces
	nodes      map[rollups.Node]*Node // by the results of resolve
}

func nameNodes(r *Rollups, failures []*stageFailure) *nodeNames {
	n := &nodeNames{traffic.Namespaces{}, map[rollups.Node]*Node{}}
	for i := range r.Services {
		n.namespaces.Add(r.Services[i].Service, r.Services[i].Namespace)
	}
	for i := range r.Edges {
		for _, end := range [...]rollups.Node{r.Edges[i].Client, r.Edges[i].Server} {
			// Its span may have started outside the time range. An edge may lack the namespace.
			if end.Kind == rollups.Service && (end.Namespace != "" || n.namespaces[end.Name] == nil) {
				n.namespaces.Add(end.Name, end.Namespace)
			}
		}
	}
	addEnds := func(k *rollups.Key) {
		n.nodes[n.resolve(k.Client, k.Server)], n.nodes[n.resolve(k.Server, k.Client)] = nil, nil
	}
	for i := range r.Edges {
		addEnds(&r.Edges[i].Key)
	}
	for _, f := range failures {
		addEnds(&f.edge)
	}
	taken := map[string]bool{}
	servicesFirst := func(a, b rollups.Node) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), a.Compare(b))
	}
	for _, id := range slices.SortedFunc(maps.Keys(n.nodes), servicesFirst) {
		node := &Node{Name: id.Name, Kind: id.Kind.String()}
		if id.Kind == rollups.Service {
			node.service = n.namespaces.Service(id.Name, id.Namespace)
			node.Name, node.ServiceNamespace = node.service.String(), node.service.Qualifier()
		}
		for taken[node.Name] {
			node.Name += " (" + node.Kind + ")"
		}
		if node.Name != id.Name {
			node.Peer = id.Name
		}
		n.nodes[id], taken[node.Name] = node, true
	}
	return n
}

// resolve returns the identity of one end of an edge. An external node with the name of a service is
// treated as that service: the calls merely lack their spans at that end.
func (n *nodeNames) resolve(end, other rollups.Node) rollups.Node {
	switch s, known := n.namespaces.Callee(end.Name, other.Namespace); {
	case end.Kind == rollups.Service:
		return rollups.Node{Name: end.Name, Namespace: n.namespaces.Service(end.Name, end.Namespace).Namespace}
	case end.Kind == rollups.External && known:
		return rollups.Node{Name: s.Name, Namespace: s.Namespace}
	}
	return end
}

func (n *nodeNames) ends(k *rollups.Key) (from, to *Node) {
	return n.nodes[n.resolve(k.Client, k.Server)], n.nodes[n.resolve(k.Server, k.Client)]
}
