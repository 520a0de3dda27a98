package servicemap

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// namespaceFields are the attributes that hold a namespace, in order of preference. The last one
// also tells services of one name apart.
var namespaceFields = []storage.Field{{Of: storage.OfResource, Key: semconv.K8sNamespace}, {Of: storage.OfResource, Key: semconv.ServiceNamespace}}

// meshNamespaceField stands in for them. It is in the spans of sidecars, and costs more to read.
var meshNamespaceField = storage.Field{Of: storage.OfSpan, Key: derived.MeshNamespaceKey()}

// FindNamespaces sets the namespace of each service that has calls in the minutes [from, to). A service
// with several namespaces gets the one with the most spans. Rollups do not record Kubernetes namespaces, so it reads
// spans: first the latest minutes, and then older ones only while a service has not been seen. It stops at
// the first error, for example when ctx is done. It needs Describe, and q must name sidecars as their spans do.
func (m *Map) FindNamespaces(ctx context.Context, q rollups.Source, t tenant.ID, from, to rollups.Minute) error {
	active := map[string]bool{}
	var calls float64
	for i := range m.Edges {
		if e := &m.Edges[i]; e.Now.Calls > 0 {
			active[e.From], active[e.To] = true, true
			calls += float64(e.Now.Calls)
		}
	}
	var services []*Node
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.isService() && active[n.Name] {
			services = append(services, n)
		}
	}
	return findNamespaces(ctx, q, t, services, from, to, latestMinutes(from, to, calls))
}

// latestMinutes returns how many of the latest minutes of a range with some calls are read first. With little traffic, a
// block has many hours, and its rollup by the hour is much smaller than that by the minute.
func latestMinutes(from, to rollups.Minute, calls float64) rollups.Minute {
	const (
		hour            = 60
		leastHours      = 6
		mostCallsInHour = 200_000
	)
	hours := float64(to-from) / hour
	if to%hour == 0 && hours >= leastHours && calls <= hours*mostCallsInHour {
		return hour
	}
	return fewMinutes
}

// fewMinutes is enough to see most services.
const fewMinutes = 4

// findNamespaces begins with the resources of so many of the latest minutes.
func findNamespaces(ctx context.Context, q rollups.Source, t tenant.ID, services []*Node, from, to, latest rollups.Minute) error {
	own := map[traffic.Service]*Node{}
	for _, n := range services {
		n.addNames(own)
	}
	req := rollups.Request{From: from, To: to, By: rollups.ByService, Attributes: namespaceFields}
	if err := readNamespaces(ctx, q, t, req, latest, own); err != nil {
		return err
	}
	clear(own)
	for _, n := range services {
		if n.hasProxy && n.Namespace == "" {
			n.addNames(own)
		}
	}
	req.Attributes = []storage.Field{meshNamespaceField, namespaceFields[1]}
	return readNamespaces(ctx, q, t, req, fewMinutes, own)
}

// addNames adds a service under each name that its spans have.
func (n *Node) addNames(to map[traffic.Service]*Node) {
	to[n.service] = n
	for _, name := range n.Sidecars {
		to[traffic.Service{Name: name}] = n
	}
}

// readNamespaces takes namespaces from the attributes of a request, and removes from unseen the nodes that have spans.
func readNamespaces(ctx context.Context, q rollups.Source, t tenant.ID, whole rollups.Request, latest rollups.Minute, unseen map[traffic.Service]*Node) error {
	for back := latest; len(unseen) > 0 && whole.From < whole.To; back *= 8 {
		back = min(back, whole.To-whole.From)
		req := whole
		req.From = req.To - back
		req.Step = uint32(back)
		for s := range unseen {
			req.Services = append(req.Services, s.Name)
		}
		slices.Sort(req.Services)
		req.Services = slices.Compact(req.Services)
		a, err := q.Rollups(ctx, t, &req)
		if err != nil {
			return err
		}
		most := map[*Node]float64{}
		for i := range a.Series {
			s := &a.Series[i]
			values := s.AttributeValues()
			n := cmp.Or(unseen[traffic.Service{Name: s.Service}], unseen[traffic.Service{Name: s.Service, Namespace: values[len(values)-1], Ambiguous: true}])
			if n == nil {
				continue
			}
			for _, namespace := range traffic.K8sNamespaces(cmp.Or(values...)) {
				spans := s.Total().Calls
				if namespace == "" {
					spans = 0
				} else if !slices.Contains(n.namespaces, namespace) {
					n.namespaces = append(n.namespaces, namespace)
				}
				if spans >= most[n] && (n.Namespace == "" || spans > most[n]) {
					n.Namespace, most[n] = namespace, spans
				}
			}
		}
		maps.DeleteFunc(unseen, func(_ traffic.Service, n *Node) bool {
			_, seen := most[n]
			return seen
		})
		whole.To -= back
	}
	return nil
}
