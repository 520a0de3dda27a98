package incidents

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// nameRange is how far back remaining spans are searched for names. namespaceRange is the same for attributes, which
// require reading spans, and covers the findings of an hour and their baseline.
const (
	nameRange      = 24 * time.Hour
	namespaceRange = 2 * time.Hour
)

// nameSet has names as shortName cuts them.
type nameSet map[string]bool

func (s nameSet) add(names ...string) {
	for _, name := range names {
		s[shortName(name)] = true
	}
}

// has also holds for the empty name, which tells nothing.
func (s nameSet) has(name string) bool { return name == "" || s[shortName(name)] }

func (s nameSet) lacks(name string) bool { return !s.has(name) }

// nameSearch collects the names in some spans. It reads nothing more after an error.
type nameSearch struct {
	source rollups.Source
	id     tenant.ID
	names  nameSet
	err    error
}

// read adds all names by which a request is grouped. A deletion must not wait for a damaged block, so an incomplete answer
// is no error.
func (s *nameSearch) read(ctx context.Context, r *rollups.Request) {
	if s.err != nil {
		return
	}
	var a *rollups.Answer
	if a, s.err = s.source.Rollups(ctx, s.id, r); s.err != nil {
		return
	}
	for _, one := range a.Series {
		s.names.add(one.Service, one.Namespace, one.Operation, one.Server.Name, one.Environment)
		for i, value := range one.AttributeValues() {
			s.names.add(namesIn(r.Attributes[i].Key, value)...)
		}
	}
}

// readHours reads the whole hours from one to that of the present, which are cheapest.
func (s *nameSearch) readHours(ctx context.Context, first time.Time, subject rollups.Subject, by rollups.Fields) {
	from := hourOf(rollups.Of(first))
	to := hourOf(rollups.Of(time.Now())) + 60
	s.read(ctx, &rollups.Request{Subject: subject, From: from, To: to, Step: uint32(to - from), By: by})
}

// readAttributes reads some resource attributes of some services between two times.
func (s *nameSearch) readAttributes(ctx context.Context, services []string, from, to time.Time, keys ...string) {
	if len(services) > 0 {
		s.read(ctx, byAttributes(services, keys, rollups.Of(from), rollups.Of(to)+1))
	}
}

// remainingNames returns the names that recent spans have. For open incidents it also searches the time before them: a
// service that is dead has no recent spans, and its alert must keep its name.
func (k *Keeper) remainingNames(ctx context.Context, id tenant.ID, stripped []*incident) (nameSet, error) {
	now := time.Now()
	first := now.Add(-nameRange)
	oldest := now
	for _, r := range stripped {
		if r.isOpen() && r.Finding.Kind == findings.Silent {
			first = earlier(first, time.UnixMilli(r.Finding.Since).Add(-dormantAfter)) // a job may run that seldom
		}
		oldest = earlier(oldest, time.UnixMilli(r.Since))
	}
	s := &nameSearch{source: k.o.Querier, id: id, names: nameSet{disputed: true}}
	s.readHours(ctx, first.Add(time.Hour), rollups.Operations, rollups.ByService|rollups.ByNamespace|rollups.ByOperation)
	s.readHours(ctx, first.Add(time.Hour), rollups.Edges, rollups.ByServer)
	if slices.ContainsFunc(stripped, func(r *incident) bool { return alertEnvironment(r.Finding) != "" }) {
		s.readHours(ctx, earlier(first, oldest), rollups.Operations, rollups.ByEnvironment)
	}
	servicesByKey := map[string][]string{}
	for _, r := range stripped {
		servicesByKey[semconv.K8sNamespace] = union(servicesByKey[semconv.K8sNamespace], []string{r.Finding.Service, r.Labels["service"]}) // the blame may have moved
		for _, o := range r.Owners {
			for key := range o.Attributes {
				servicesByKey[key] = union(servicesByKey[key], []string{o.Of})
			}
		}
	}
	for key, services := range servicesByKey {
		s.readAttributes(ctx, slices.DeleteFunc(services, func(name string) bool { return name == "" }), now.Add(-namespaceRange), now, key)
	}
	for _, r := range stripped {
		s.readAround(ctx, r)
	}
	if s.err != nil {
		return nil, s.err
	}
	return s.names, nil
}

// readAround adds the names that an incident needs, and that only the spans of its own time may have.
func (s *nameSearch) readAround(ctx context.Context, r *incident) {
	f := r.Finding
	since := time.UnixMilli(f.Since)
	if f.Place != nil { // a dead node has no later spans
		s.readAttributes(ctx, f.Services(), since.Add(-traceReach), since.Add(traceReach), semconv.K8sNode, semconv.CloudZone, semconv.K8sNamespace)
	}
	for sidecar, service := range r.Sidecars {
		if s.names.has(sidecar) { // its name has both
			s.names.add(service, meshNamespace(sidecar))
		}
	}
	if !r.isOpen() {
		return
	}
	for _, o := range r.Owners {
		for key, value := range o.Attributes {
			if s.names.lacks(value) {
				s.read(ctx, byAttributes([]string{o.Of}, []string{key}, o.From, o.To))
			}
		}
	}
	if s.names.has(f.Service) && slices.ContainsFunc(r.Namespaces[f.Service], s.names.lacks) {
		s.readAttributes(ctx, []string{f.Service}, since.Add(-namespaceRange), since.Add(namespaceRange), semconv.K8sNamespace)
	}
}

// byAttributes returns the request that counts the spans of some services by their namespace and some resource attributes.
// TraceQL would not tell a value from a list of one.
func byAttributes(services, keys []string, from, to rollups.Minute) *rollups.Request {
	r := &rollups.Request{From: from, To: to, Step: uint32(to - from), By: rollups.ByService | rollups.ByNamespace, Services: services, Narrow: true}
	for _, key := range keys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: key})
	}
	return r
}
