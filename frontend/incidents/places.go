package incidents

import (
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// The incident of a node or a zone belongs to all its services. Some of them may have had incidents of their own before
// there was enough evidence against the place.

// hostOf returns the incident of a place that has taken another in, or nil.
func (s *state) hostOf(r *incident) *incident {
	if r.isOpen() || r.MergedInto == "" || r.Outcome != Merged {
		return nil
	}
	return s.find(func(o *incident) bool { return o.ID == r.MergedInto })
}

// standsInFor reports whether the alert of a merged incident speaks for that of its host, which may be nil. It goes on
// until that ends or becomes more severe, so that nobody is paged again for a better explanation.
func (r *incident) standsInFor(host *incident) bool {
	if host == nil || r.Labels == nil || host.Labels == nil {
		return false
	}
	return r.AlertEnd == host.AlertEnd && rankOf(r.alertSeverity()) >= rankOf(host.alertSeverity())
}

// standInsOf returns the IDs of the alerts that speak for the latest one of an incident.
func (s *state) standInsOf(host *incident) (ids []string) {
	for _, r := range s.Incidents {
		if r.MergedInto == host.ID && r.standsInFor(s.hostOf(r)) {
			ids = append(ids, r.alertID())
		}
	}
	return ids
}

// placeWith returns the incident of a place that includes the service and the time of another incident, or nil.
func (s *state) placeWith(r *incident) *incident {
	return s.find(func(o *incident) bool {
		place := o.Finding
		if o == r || place.Place == nil || !isIn(place, r.Finding.Environment) {
			return false
		}
		inTime := elapsed(r.Since, place.Since) <= settlesAfter && coincide(place, r.Finding)
		return inTime && slices.Contains(place.Services(), r.Finding.Service)
	})
}

// sufferers returns the services of a place's incident, including those that its latest finding lacks.
func (r *incident) sufferers() []findings.Sufferer {
	all := slices.Clone(r.Finding.Place.Services)
	for _, name := range slices.Sorted(maps.Keys(r.Namespaces)) {
		if !slices.ContainsFunc(all, func(s findings.Sufferer) bool { return s.Name == name }) {
			all = append(all, findings.Sufferer{Name: name})
		}
	}
	return all
}

// affected returns, for the incident of a place, how its alert differs for each of its services.
func (r *incident) affected() (all []receivers.Affected) {
	f := r.Finding
	if f.Place == nil {
		return nil
	}
	sufferers := r.sufferers()
	for _, s := range sufferers {
		labels := map[string]string{
			"service": shortName(s.Name), "namespace": shortName(r.namespaceOf(s.Name)), "service_sidecar": r.sidecarLabel(s.Name),
			"dependency": shortName(f.Dependency), "dependency_sidecar": "", "service_namespace": "",
			findings.Node: "", findings.Zone: "",
		}
		labels[f.Place.Kind] = shortName(f.Dependency)
		if slices.ContainsFunc(sufferers, func(o findings.Sufferer) bool { return o.Name == s.Name && o != s }) {
			labels["service_namespace"] = shortName(s.Namespace)
		}
		r.addOwner(labels)
		all = append(all, receivers.Affected{Labels: labels, ServiceNamespace: shortName(s.Namespace)})
	}
	return all
}

// keepSufferers leaves only some services in the incident of a place.
func (r *incident) keepSufferers(keeps func(findings.Sufferer) bool) {
	f := r.Finding
	kept := slices.DeleteFunc(r.sufferers(), func(s findings.Sufferer) bool { return !keeps(s) })
	f.Place = &findings.Place{Kind: f.Place.Kind, Services: append([]findings.Sufferer{}, kept...)}
	f.Suffering = []string{}
	for _, s := range kept {
		if s.Name != f.Service && !slices.Contains(f.Suffering, s.Name) {
			f.Suffering = append(f.Suffering, s.Name)
		}
	}
	maps.DeleteFunc(r.Namespaces, func(name string, _ []string) bool { return name != f.Service && !slices.Contains(f.Suffering, name) })
}

// restrictPlace is restrict for the incident of a place. A user sees it if one of their services suffers.
func (r *incident) restrictPlace(hidden func(service string) bool) bool {
	all := r.sufferers()
	own := slices.DeleteFunc(slices.Clone(all), func(s findings.Sufferer) bool { return hidden(s.Name) })
	if len(own) == 0 || len(own) == len(all) {
		return len(own) > 0
	}
	r.reduce(Restricted)
	if f := r.Finding; hidden(f.Service) {
		f.Service = own[0].Name
		f.ServiceNamespace = nil
		f.EstimatedFrom = 0
		hideEntry(f)
	}
	r.keepSufferers(func(s findings.Sufferer) bool { return !hidden(s.Name) })
	maps.DeleteFunc(r.Sidecars, func(_, service string) bool { return hidden(service) })
	return true
}
