package traffic

import (
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const byEnds = rollups.ByClient | rollups.ByServer | rollups.ByNamespace

// edges returns series that have their roles, and at least the fields of a request.
func (q *reading) edges(req rollups.Request) (*rollups.Answer, error) {
	req = storedRequest(req)
	a, err := q.read(&req)
	if err != nil {
		return nil, err
	}
	q.noteGuesses(a.Series, req.Step)
	services := servicesAt(a.Series)
	if err := q.survey(q.unclearEnds(services, a.Series), q.wholeRange(ByService)); err != nil {
		return nil, err
	}
	a.Series = slices.DeleteFunc(a.Series, func(e rollups.Series) bool { return q.isWithinService(&e.Key) })
	for i := range a.Series {
		e := &a.Series[i]
		e.Client = q.owner(e.Client)
		e.Server = q.owner(e.Server)
		e.Role = roleOfEdge(e.Facts)
	}
	a.Series = countJobsOnce(a.Series)
	names := slices.Sorted(maps.Keys(services))
	req.Services = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !q.mayChangeOutcomes(name) })
	if len(req.Services) > 0 {
		if a.Series, err = q.changeEdgeOutcomes(req, a.Series); err != nil {
			return nil, err
		}
	}
	req.Services = slices.DeleteFunc(names, func(name string) bool { return !q.mayOverrule(name) && !q.hasUnmarkedStreams(name) })
	if len(req.Services) > 0 {
		a.Series, err = q.overruleEdges(req, a.Series)
	}
	return a, err
}

func roleOfEdge(f derived.Facts) derived.Role {
	switch {
	case f.Has(derived.ProbeFacts):
		return derived.RoleProbe
	case f.Has(derived.Blocking | derived.Stream):
		return derived.RoleWait
	}
	return derived.RoleRequest
}

func servicesAt(edges []rollups.Series) Namespaces {
	services := Namespaces{}
	for i := range edges {
		for _, n := range []rollups.Node{edges[i].Client, edges[i].Server} {
			if n.Kind == rollups.Service {
				services.Add(n.Name, n.Namespace)
			}
		}
	}
	return services
}

// unclearEnds returns the sorted names that sidecars or their applications could have, and those of the services that
// may answer with streams.
func (r *Reader) unclearEnds(services Namespaces, edges []rollups.Series) (names []string) {
	for i := range edges {
		e := &edges[i]
		isCall := e.Server.Kind == rollups.Service && roleOfEdge(e.Facts) == derived.RoleRequest && e.Connection != rollups.MessagingSystem
		if isCall && lastsLikeStream(e) {
			names = append(names, e.Server.Name)
		}
	}
	for name, namespaces := range services {
		if base, _, dotted := splitMeshName(name); dotted || len(namespaces) > 1 {
			names = append(names, name, base)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasUnmarkedStreams reports whether a service is known to have streams that its edges take for requests.
func (r *Reader) hasUnmarkedStreams(name string) bool {
	return slices.ContainsFunc(r.members[name], func(n rollups.Node) bool { return len(r.habitsOf(r.owner(n)).streams) > 0 })
}

// isWithinService reports whether an edge joins a service and its own proxy.
func (r *Reader) isWithinService(e *rollups.Key) bool {
	return r.owner(e.Client) == r.owner(e.Server) && (e.Client != e.Server || e.Facts.Has(derived.Proxy))
}
