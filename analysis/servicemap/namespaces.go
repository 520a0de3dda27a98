package servicemap

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// namespaceFields are the attributes that hold a namespace, in order of preference. The last one
// also tells services of one name apart.
var namespaceFields = []storage.Field{{Of: storage.OfResource, Key: semconv.K8sNamespace}, {Of: storage.OfResource, Key: semconv.ServiceNamespace}}

// FindNamespaces sets the namespace of each service that has calls in the minutes [from, to). A service
// with several namespaces gets the one with the most spans. Rollups do not record Kubernetes namespaces, so it reads
// spans: first the latest minutes, and then older ones only while a service has not been seen. It stops at
// the first error, for example when ctx is done.
func (m *Map) FindNamespaces(ctx context.Context, q rollups.Source, t tenant.ID, from, to rollups.Minute) error {
	active := map[string]bool{}
	for i := range m.Edges {
		if e := &m.Edges[i]; e.Now.Calls > 0 {
			active[e.From], active[e.To] = true, true
		}
	}
	unseen := map[traffic.Service]*Node{}
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.isService() && active[n.Name] {
			unseen[n.service] = n
		}
	}
	for back := rollups.Minute(4); len(unseen) > 0 && from < to; back *= 8 {
		back = min(back, to-from)
		var names []string
		for s := range unseen {
			names = append(names, s.Name)
		}
		slices.Sort(names)
		a, err := q.Rollups(ctx, t, &rollups.Request{
			Subject: rollups.Operations, From: to - back, To: to, Step: uint32(back),
			By: rollups.ByService, Services: slices.Compact(names), Attributes: namespaceFields,
		})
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
			namespace, spans := cmp.Or(values...), s.Total().Calls
			if namespace == "" {
				spans = 0
			}
			if spans >= most[n] && (n.Namespace == "" || spans > most[n]) {
				n.Namespace, most[n] = namespace, spans
			}
		}
		for n := range most {
			delete(unseen, n.service)
		}
		to -= back
	}
	return nil
}
