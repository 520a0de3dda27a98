package incidents

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// nameRange is how far back remaining spans are searched for names. namespaceRange is the same for namespaces, which
// requires reading spans, and covers the findings of an hour and their baseline.
const (
	nameRange      = 24 * time.Hour
	namespaceRange = 2 * time.Hour
)

var namespaceField = storage.Field{Of: storage.OfResource, Key: semconv.K8sNamespace}

var errIncomplete = errors.New("some spans could not be read")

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

// remainingNames returns the names that recent spans have. For open incidents it also searches the time before them: a
// service that is dead has no recent spans, and its alert must keep its name.
func (k *Keeper) remainingNames(ctx context.Context, id tenant.ID, stripped []*incident) (nameSet, error) {
	now := time.Now()
	searched := findings.Period{Start: now.Add(-nameRange), End: now}
	for _, r := range stripped {
		if r.isOpen() && r.Finding.Kind == findings.Silent {
			searched.Start = earlier(searched.Start, time.UnixMilli(r.Finding.Since).Add(-dormantAfter)) // a job may run that seldom
		}
	}
	names := nameSet{}
	if err := k.addNames(ctx, id, names, searched); err != nil {
		return nil, err
	}
	if err := k.addEnvironments(ctx, id, names, stripped, searched); err != nil {
		return nil, err
	}
	if err := k.addOwnerNames(ctx, id, names, stripped); err != nil {
		return nil, err
	}
	var services []string
	for _, r := range stripped {
		if r.Finding.Place != nil {
			if err := k.addPlaces(ctx, id, names, r); err != nil {
				return nil, err
			}
		}
		for sidecar, service := range r.Sidecars {
			if names.has(sidecar) { // its name has both
				names.add(service, meshNamespace(sidecar))
			}
		}
		for _, service := range []string{r.Finding.Service, r.Labels["service"]} { // they differ if the blame has moved
			if service != "" && names[service] && !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}
	if err := k.addNamespaces(ctx, id, names, services, findings.Period{Start: now.Add(-namespaceRange), End: now}); err != nil {
		return nil, err
	}
	for _, r := range stripped {
		service := r.Finding.Service
		if !r.isOpen() || !names[service] || !slices.ContainsFunc(r.Namespaces[service], names.lacks) {
			continue
		}
		since := time.UnixMilli(r.Finding.Since)
		around := findings.Period{Start: since.Add(-namespaceRange), End: since.Add(namespaceRange)}
		if err := k.addNamespaces(ctx, id, names, []string{service}, around); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// addNames adds the services, operations and dependencies of the spans in the hours of a period.
func (k *Keeper) addNames(ctx context.Context, id tenant.ID, names nameSet, p findings.Period) error {
	from := hourOf(rollups.Of(p.Start)) + 60 // whole hours are cheapest
	to := hourOf(rollups.Of(p.End)) + 60
	for subject, by := range map[rollups.Subject]rollups.Fields{
		rollups.Operations: rollups.ByService | rollups.ByNamespace | rollups.ByOperation,
		rollups.Edges:      rollups.ByServer,
	} {
		a, err := k.o.Querier.Rollups(ctx, id, &rollups.Request{Subject: subject, From: from, To: to, Step: uint32(to - from), By: by})
		if err != nil {
			return err
		}
		for _, s := range a.Series {
			names.add(s.Service, s.Namespace, s.Operation, s.Server.Name)
		}
	}
	return nil
}

// addEnvironments adds those that have spans in a period, or since the first of some incidents.
func (k *Keeper) addEnvironments(ctx context.Context, id tenant.ID, names nameSet, stripped []*incident, p findings.Period) error {
	if !slices.ContainsFunc(stripped, func(r *incident) bool { return alertEnvironment(r.Finding) != "" }) {
		return nil
	}
	for _, r := range stripped {
		p.Start = earlier(p.Start, time.UnixMilli(r.Since))
	}
	c, err := (&detector{q: k.o.Querier, id: id}).readCensus(ctx, p, rollups.Request{By: rollups.ByService})
	if err == nil {
		names.add(c.environments()...)
	}
	return err
}

// addNamespaces adds those that the readable spans of some services have in a period. A deletion must not wait for a
// damaged block.
func (k *Keeper) addNamespaces(ctx context.Context, id tenant.ID, names nameSet, services []string, p findings.Period) error {
	namespaces, err := k.namespacesOf(ctx, id, services, p.Start, p.End)
	if err != nil && !errors.Is(err, errIncomplete) {
		return err
	}
	for _, in := range namespaces {
		names.add(in...)
	}
	return nil
}

// namespacesOf returns incident.Namespaces for some services, from their spans between two times. With errIncomplete it
// returns those that it has found, and a service may have more.
func (k *Keeper) namespacesOf(ctx context.Context, id tenant.ID, services []string, from, to time.Time) (map[string][]string, error) {
	namespaces := map[string][]string{}
	if len(services) == 0 {
		return namespaces, nil
	}
	// TraceQL would not tell a namespace from a list of one.
	first, end := rollups.Of(from), rollups.Of(to)+1
	a, err := k.o.Querier.Rollups(ctx, id, &rollups.Request{From: first, To: end, Step: uint32(end - first), By: rollups.ByService,
		Services: services, Attributes: []storage.Field{namespaceField}, Narrow: true})
	if err != nil {
		return nil, err
	}
	for _, s := range a.Series {
		value := s.AttributeValues()[0]
		names := traffic.K8sNamespaces(value)
		if names[0] != value {
			names = append(names, disputed)
		}
		namespaces[s.Service] = union(namespaces[s.Service], names)
	}
	if !a.Completeness.Complete() {
		return namespaces, errIncomplete
	}
	return namespaces, nil
}
