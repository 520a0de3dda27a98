package traffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Istio names a sidecar "reviews.shop", or like its application but without its service.namespace. Either way the
// sidecar is a part of the service reviews, its owner, also if the application sends no spans.

// splitMeshName splits a name at its last dot.
func splitMeshName(name string) (base, namespace string, ok bool) {
	dot := strings.LastIndexByte(name, '.')
	if dot <= 0 {
		return name, "", false
	}
	return name[:dot], name[dot+1:], true
}

// Owner returns the service that a name and a service.namespace in spans belong to. See Survey.
func (r *Reader) Owner(n rollups.Node) rollups.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.owner(n)
}

func (r *Reader) owner(n rollups.Node) rollups.Node { return cmp.Or(r.owners[n], n) }

// Name returns the service that a user means: its owner if the name is a sidecar's, and otherwise s. It needs Survey,
// or a call of Rollups for that name.
func (r *Reader) Name(s Service) Service {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.name(s)
}

func (r *Reader) name(s Service) Service {
	sidecar, ok := r.meshNamed[s.Name]
	if !ok || len(r.members[s.Name]) > 0 {
		return s
	}
	owner := r.owner(sidecar)
	if len(r.owned[owner]) == len(r.members[owner.Name]) {
		return Service{Name: owner.Name}
	}
	return Service{owner.Name, owner.Namespace, true}
}

// addMember adds a key of Reader.totals to the service of its owner.
func (r *Reader) addMember(n rollups.Node) {
	owner := r.owner(n)
	r.members[owner.Name] = append(r.members[owner.Name], n)
	r.owned[owner] = append(r.owned[owner], n)
	if _, known := r.meshNamed[n.Name]; !known && n.Name != owner.Name {
		r.meshNamed[n.Name] = n
	}
	delete(r.habits, owner)
}

// membersOf returns the keys of Reader.totals that belong to a service. The caller must not modify the result.
func (r *Reader) membersOf(s Service) []rollups.Node {
	if s.Ambiguous {
		return r.owned[rollups.Node{Name: s.Name, Namespace: s.Namespace}]
	}
	return r.members[s.Name]
}

// relatives returns some names, and those among all that could be their sidecars, their applications, or the other
// sidecars of those. The result is sorted.
func relatives(names []string, all map[string]bool) []string {
	bases := map[string]bool{}
	found := map[string]bool{}
	for _, name := range names {
		base, _, _ := splitMeshName(name)
		bases[base] = bases[base] || all[base] // otherwise it may be the prefix of a whole fleet
		bases[name] = true
		found[name] = true
	}
	for name := range all {
		if base, _, _ := splitMeshName(name); bases[base] || bases[name] {
			found[name] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// FindSidecars prepares Name and Profile.Spans for a service in all its namespaces. It reads less than Survey.
func (r *Reader) FindSidecars(ctx context.Context, id tenant.ID, name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, err := (&reading{Reader: r, ctx: ctx, tenant: id}).withSidecars([]string{name})
	return err
}

// surveyRelatives surveys the relatives of some names, and then those of their owners.
func (q *reading) surveyRelatives(names []string) error {
	if err := q.survey(relatives(names, q.names), q.wholeRange(ByService)); err != nil {
		return err
	}
	if len(names) == 1 {
		q.setApart(names[0])
	}
	var owners []string
	for _, name := range names {
		owners = append(owners, q.name(Service{Name: name}).Name)
	}
	return q.survey(slices.DeleteFunc(relatives(owners, q.names), func(name string) bool { return !q.names[name] }), q.wholeRange(ByService))
}

// setApart makes a sidecar that is asked for by name a service of its own, if its owner also runs in another namespace
// of the mesh. Rollups do not say which of the application's spans belong to which.
func (r *Reader) setApart(name string) {
	base, _, dotted := splitMeshName(name)
	members := r.members[base]
	at := slices.IndexFunc(members, func(n rollups.Node) bool { return n.Name == name })
	if !dotted || at < 0 {
		return
	}
	sidecar := members[at]
	isElsewhere := func(n rollups.Node) bool { return n.Name != name && n.Name != base && r.owner(n) == r.owner(sidecar) }
	if slices.ContainsFunc(members, isElsewhere) {
		owner := r.owner(sidecar)
		r.owned[owner] = slices.DeleteFunc(r.owned[owner], func(n rollups.Node) bool { return n == sidecar })
		delete(r.owners, sidecar)
		r.members[base] = slices.Delete(members, at, at+1)
		r.addMember(sidecar)
	}
}

// withSidecars returns all names under which some services have spans.
func (q *reading) withSidecars(names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	if err := q.listNames(); err != nil {
		return nil, err
	}
	candidates := relatives(names, q.names)
	if !slices.ContainsFunc(candidates, func(name string) bool { return strings.Contains(name, ".") }) {
		return names, nil
	}
	if err := q.surveyRelatives(names); err != nil {
		return nil, err
	}
	all := slices.Clone(names)
	for _, name := range names {
		for _, n := range q.members[q.name(Service{Name: name}).Name] {
			all = append(all, n.Name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// findSidecars sets the owners of those of some new nodes that are sidecars.
func (q *reading) findSidecars(nodes []rollups.Node, totals map[rollups.Node][]rollups.Series) error {
	if len(nodes) == 0 {
		return nil
	}
	applications := Namespaces{}
	for _, known := range []map[rollups.Node][]rollups.Series{q.totals, totals} {
		for n, series := range known {
			if !isProxy(series) {
				applications.Add(n.Name, n.Namespace)
			}
		}
	}
	named := map[rollups.Node]rollups.Node{} // each sidecar's own idea of its service
	var unsure []rollups.Node
	for _, n := range nodes {
		base, label, dotted := splitMeshName(n.Name)
		switch proxy := isProxy(totals[n]); {
		case proxy && applications[n.Name] != nil && n.Namespace == "":
			named[n] = n
		case proxy && dotted && (applications[base] != nil || factsByName(totals[n])[n.Name].Has(derived.MeshName|derived.Guessed)):
			named[n] = rollups.Node{Name: base, Namespace: cmp.Or(n.Namespace, label)}
		case dotted && applications[base] != nil && lacksFacts(totals[n]):
			unsure = append(unsure, n)
		}
	}
	if err := q.findByEdges(unsure, totals, named); err != nil {
		return err
	}
	claimed := map[rollups.Node]bool{}
	for _, owner := range named {
		claimed[owner] = true
	}
	for n, owner := range named {
		// An application's service.namespace need not be that of Kubernetes.
		if only := applications[owner.Name]; len(only) == 1 && !claimed[rollups.Node{Name: owner.Name, Namespace: only[0]}] {
			owner.Namespace = only[0]
		}
		q.owners[n] = owner
	}
	return nil
}

// isProxy reports whether only proxies have sent some series, as far as that is known.
func isProxy(series []rollups.Series) bool {
	isOther := func(s rollups.Series) bool { return !s.Facts.Has(derived.Proxy | derived.Guessed) }
	return !slices.ContainsFunc(series, isOther) && slices.ContainsFunc(series, func(s rollups.Series) bool { return s.Facts.Has(derived.Proxy) })
}

func lacksFacts(series []rollups.Series) bool {
	return !slices.ContainsFunc(series, func(s rollups.Series) bool { return !s.Facts.Has(derived.Guessed) })
}

// findByEdges adds to owners the candidates that behave like sidecars. It is for counts that have no facts.
func (q *reading) findByEdges(candidates []rollups.Node, totals map[rollups.Node][]rollups.Series, owners map[rollups.Node]rollups.Node) error {
	if len(candidates) == 0 {
		return nil
	}
	req := q.wholeRange(byEnds)
	req.Subject = rollups.Edges
	for _, n := range candidates {
		req.Services = append(req.Services, n.Name)
	}
	a, err := q.read(req)
	if err != nil {
		return err
	}
	callers := map[rollups.Node][]rollups.Node{}
	callees := map[rollups.Node][]rollups.Node{}
	for _, e := range a.Series {
		if e.Server.Kind == rollups.Service && e.Client.Kind != rollups.Queue {
			callers[e.Server] = append(callers[e.Server], e.Client)
			callees[e.Client] = append(callees[e.Client], e.Server)
		}
	}
	for _, n := range candidates {
		neighbors := callees[n]
		if !slices.ContainsFunc(totals[n], func(s rollups.Series) bool { return !isOutgoing(s.Kind) }) {
			neighbors = callers[n] // the sidecar of a worker or a job only sends
		}
		base, _, _ := splitMeshName(n.Name)
		at := slices.IndexFunc(neighbors, func(o rollups.Node) bool { return o.Name == base && o.Kind == rollups.Service })
		// What gets no calls to pass on is a client with a similar name.
		if at >= 0 && len(callers[n]) > 0 {
			owners[n] = neighbors[at]
		}
	}
	return nil
}
