package servicemap

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Directory says in which namespaces services run. It does not change once it is read.
type Directory struct {
	// Partial is set if it may lack some services of its time.
	Partial bool
	// byName has one node for each service.namespace of a name. They have no figures.
	byName map[string][]*Node
}

// DirectoryRequest asks for the services that have spans in the minutes [From, To).
type DirectoryRequest struct {
	From, To rollups.Minute
	// Longest, if not 0, limits the minutes of one query.
	Longest rollups.Minute
	Rules   traffic.Rules
	// Recent ends the search at the newest stretch of time that has spans.
	Recent bool
}

// firstStretch is the length of the newest stretch. A replica with little traffic needs about that long to be seen.
const firstStretch = 60

// ReadDirectory goes back in ever longer stretches of time. A service gets all namespaces of the newest stretch in which
// it has spans, so only the spans of silent services are read in the older ones. An error, such as the end of ctx, makes
// the result Partial.
func ReadDirectory(ctx context.Context, q rollups.Source, t tenant.ID, r DirectoryRequest) (*Directory, storage.Completeness, error) {
	d := &Directory{byName: map[string][]*Node{}}
	source := &watchedSource{Source: q}
	var err error
	for back := rollups.Minute(firstStretch); err == nil && r.From < r.To && (!r.Recent || len(d.byName) == 0); back *= 24 {
		back = min(back, r.To-r.From, cmp.Or(r.Longest, back))
		stretch := r
		stretch.From = r.To - back
		err = d.add(ctx, source, t, stretch)
		r.To = stretch.From
	}
	d.Partial = err != nil || len(source.completeness.Failed) > 0
	return d, source.completeness, err
}

// watchedSource adds up the completeness of its answers.
type watchedSource struct {
	rollups.Source
	completeness storage.Completeness
}

func (s *watchedSource) Rollups(ctx context.Context, t tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := s.Source.Rollups(ctx, t, r)
	if err == nil {
		s.completeness = storage.MergeCompleteness(&s.completeness, &a.Completeness)
	}
	return a, err
}

// add adds the services of a stretch that the directory lacks.
func (d *Directory) add(ctx context.Context, q rollups.Source, t tenant.ID, r DirectoryRequest) error {
	reader := traffic.NewReader(q, r.Rules, r.From, r.To)
	a, err := reader.Rollups(ctx, t, traffic.Request(rollups.Request{From: r.From, To: r.To, Step: uint32(r.To - r.From), By: traffic.ByService}))
	if err != nil {
		return err
	}
	names := traffic.Namespaces{}
	for i := range a.Series {
		names.Add(a.Series[i].Service, a.Series[i].Namespace)
	}
	var added []*Node
	for name, qualifiers := range names {
		for _, qualifier := range qualifiers {
			if len(d.find(name, &qualifier)) == 0 {
				p := reader.Profile(names.Service(name, qualifier))
				added = append(added, &Node{Name: name, ServiceNamespace: &qualifier, Sidecars: p.Sidecars, service: p.Service, hasProxy: p.HasProxy})
			}
		}
	}
	err = findNamespaces(ctx, q, t, added, r.From, r.To, firstStretch)
	for _, n := range added {
		if err == nil || len(n.namespaces) > 0 {
			d.byName[n.Name] = append(d.byName[n.Name], n)
		}
	}
	return err
}

// find returns the services of a name. qualifier, if not nil, is their service.namespace.
func (d *Directory) find(name string, qualifier *string) []*Node {
	all := d.byName[name]
	if qualifier == nil {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(n *Node) bool { return *n.ServiceNamespace != *qualifier })
}

// Namespaces returns the sorted namespaces of all services.
func (d *Directory) Namespaces() []string {
	all := []string{}
	for _, nodes := range d.byName {
		for _, n := range nodes {
			all = append(all, n.namespaces...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Bytes estimates the memory of a directory.
func (d *Directory) Bytes() (size int64) {
	const ofNode = 500
	for name, nodes := range d.byName {
		for _, n := range nodes {
			size += int64(ofNode + len(name) + len(n.namespaces)*(32+len(n.Namespace)))
		}
	}
	return size
}
