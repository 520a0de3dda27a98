package servicemap

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// namespaceFields are the attributes that hold a namespace, in order of preference.
var namespaceFields = []storage.Field{{Of: storage.OfResource, Key: "k8s.namespace.name"}, {Of: storage.OfResource, Key: "service.namespace"}}

// FindNamespaces sets the namespace of each service that has calls in the minutes [from, to). A service
// with several namespaces gets the one with the most spans. Rollups do not record namespaces, so it reads
// spans: first the latest minutes, and then older ones only while a service has not been seen. It stops at
// the first error, for example when ctx is done.
func (m *Map) FindNamespaces(ctx context.Context, q rollups.Source, t tenant.ID, from, to rollups.Minute) error {
	active := map[string]bool{}
	for i := range m.Edges {
		if e := &m.Edges[i]; e.Now.Calls > 0 {
			active[e.From], active[e.To] = true, true
		}
	}
	unseen := map[string]*Node{}
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.Kind == rollups.Service.String() && active[n.Name] {
			unseen[n.Name] = n
		}
	}
	for back := rollups.Minute(4); len(unseen) > 0 && from < to; back *= 8 {
		back = min(back, to-from)
		a, err := q.Rollups(ctx, t, &rollups.Request{
			Subject: rollups.Operations, From: to - back, To: to, Step: uint32(back),
			By: rollups.ByService, Services: slices.Sorted(maps.Keys(unseen)), Attributes: namespaceFields,
		})
		if err != nil {
			return err
		}
		most := map[string]float64{}
		for i := range a.Series {
			s := &a.Series[i]
			namespace, spans := cmp.Or(s.AttributeValues()...), s.Total().Calls
			if n := unseen[s.Service]; n != nil && namespace != "" && spans > most[s.Service] {
				n.Namespace, most[s.Service] = namespace, spans
			}
		}
		for i := range a.Series {
			delete(unseen, a.Series[i].Service)
		}
		to -= back
	}
	return nil
}
