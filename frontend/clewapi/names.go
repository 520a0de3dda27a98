package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxNames limits the operations of an answer, and also its dependencies.
const maxNames = 5000

// namesAnswer lists what has a page, the busiest first.
type namesAnswer struct {
	answer
	Operations   []namedOperation  `json:"operations"`
	Dependencies []namedDependency `json:"dependencies"`
	// Omitted is the number of rare ones that are not listed.
	Omitted int `json:"omitted,omitempty"`
}

type namedOperation struct {
	Service string `json:"service"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	Name             string  `json:"name"`
	Kind             string  `json:"kind"`
}

type namedDependency struct {
	Name string `json:"name"`
	Kind string `json:"kind" enum:"database,cache,queue,external"`
}

// names lists the operations and the dependencies of a time range.
func (a *api) names(r *http.Request, t tenant.ID) (answerer, error) {
	w, _, err := a.window(r.URL.Query(), t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	out := &namesAnswer{Operations: []namedOperation{}, Dependencies: []namedDependency{}}
	reader := a.newReader(t, w)
	operations, err := busiest(r.Context(), reader, t, w, rollups.Request{By: rollups.ByService | rollups.ByNamespace | rollups.ByOperation | rollups.ByKind}, &out.answer)
	if err != nil {
		return nil, err
	}
	edges, err := busiest(r.Context(), reader, t, w, rollups.Request{Subject: rollups.Edges, By: rollups.ByClient | rollups.ByServer}, &out.answer)
	if err != nil {
		return nil, err
	}
	services := namespacesOf(operations)
	for _, k := range operations[:min(len(operations), maxNames)] {
		if k.Operation != rollups.OtherOperations {
			out.Operations = append(out.Operations, namedOperation{k.Service, services.Service(k.Service, k.Namespace).Qualifier(), k.Operation, traffic.KindName(k.Kind)})
		}
	}
	dependencies := dependenciesOf(edges, services)
	for _, n := range dependencies[:min(len(dependencies), maxNames)] {
		out.Dependencies = append(out.Dependencies, namedDependency{n.Name, n.Kind.String()})
	}
	out.Omitted = max(len(operations)-maxNames, 0) + max(len(dependencies)-maxNames, 0)
	return out, nil
}

// busiest returns the keys of the series in a window, by descending calls. As on the map, probes make no edge.
func busiest(ctx context.Context, reader *traffic.Reader, t tenant.ID, w servicemap.Window, r rollups.Request, out *answer) ([]*rollups.Key, error) {
	series, err := readTotals(ctx, reader, t, w, r, out)
	if err != nil {
		return nil, err
	}
	if r.Subject == rollups.Edges {
		series = slices.DeleteFunc(series, isProbe)
	}
	series = traffic.WithoutRoles(series, r.By)
	keys := make([]*rollups.Key, len(series))
	calls := map[*rollups.Key]float64{}
	for i := range series {
		keys[i] = &series[i].Key
		calls[keys[i]] = series[i].Total().Calls
	}
	slices.SortStableFunc(keys, func(a, b *rollups.Key) int { return cmp.Compare(calls[b], calls[a]) })
	return keys, nil
}

func namespacesOf(operations []*rollups.Key) traffic.Namespaces {
	services := traffic.Namespaces{}
	for _, k := range operations {
		services.Add(k.Service, k.Namespace)
	}
	return services
}

// dependenciesOf returns those ends of some edges that have the page of a dependency, each once. As on the map, a peer
// with the name of a service is that service.
func dependenciesOf(edges []*rollups.Key, services traffic.Namespaces) (nodes []rollups.Node) {
	seen := map[rollups.Node]bool{}
	for _, k := range edges {
		for _, n := range [...]rollups.Node{k.Server, k.Client} {
			callee, _ := services.Callee(n.Name, "")
			isService := n.Kind == rollups.External && services[callee.Name] != nil
			if !seen[n] && !isService && n.Name != rollups.OtherPeers && slices.Contains(servicemap.DependencyKinds, n.Kind) {
				nodes = append(nodes, n)
			}
			seen[n] = true
		}
	}
	return nodes
}
