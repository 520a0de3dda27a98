package incidents

import (
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// nameLabels are the labels whose values come from spans.
var nameLabels = []string{"service", "dependency", "namespace", "service_namespace", "environment", "service_sidecar", "dependency_sidecar"}

// labels returns those for a new alert of an incident.
func (r *incident) labels() map[string]string {
	f := r.Finding
	labels := map[string]string{
		receivers.NameLabel: alertName, incidentLabel: r.ID, receivers.SeverityLabel: string(f.Severity), receivers.KindLabel: string(f.Kind),
		"service": shortName(f.Service), "dependency": shortName(f.Dependency), "environment": alertEnvironment(f),
		"namespace": shortName(r.namespaceOf(f.Service)), "service_sidecar": r.sidecarLabel(f.Service), "dependency_sidecar": r.sidecarLabel(f.Dependency),
	}
	if f.ServiceNamespace != nil {
		labels["service_namespace"] = shortName(*f.ServiceNamespace)
	}
	if f.Place != nil {
		labels[placeLabel] = f.Place.Kind
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	for _, label := range nameLabels {
		if _, known := labels[label]; !known && r.Reduced == Deleted {
			labels[label] = erased
		}
	}
	return labels
}

// EndOfMutes returns when the last of the mutes ends that select an incident by its own names, or 0. That of a place is
// muted only while all its services are.
func (i *Incident) EndOfMutes(mutes []notify.Mute) int64 {
	r := &incident{Incident: *i}
	alert := &receivers.Details{Labels: r.labels(), Affected: r.affected()}
	alert.ServiceNamespace, alert.DependencyNamespace = serviceNamespaces(i.Finding, alert.Labels)
	var ends []int64
	for _, form := range alert.Forms() {
		var end int64
		for _, m := range mutes {
			if m.Matches(form) {
				end = max(end, m.Until)
			}
		}
		ends = append(ends, end)
	}
	return slices.Min(ends)
}

// serviceNamespaces returns the service.namespace of the service and of the dependency that the labels of an alert
// name. The blame may have moved since it was opened, and the finding then knows nothing about them.
func serviceNamespaces(f *findings.Finding, labels map[string]string) (service, dependency string) {
	if labels["service"] == shortName(f.Service) {
		service = f.OwnNamespace
	}
	if labels["dependency"] == shortName(f.Dependency) {
		dependency = f.DependencyNamespace
	}
	return service, dependency
}

// namespaceOf returns that of one of an incident's services, or "" if it may have several.
func (r *incident) namespaceOf(service string) string {
	in := slices.DeleteFunc(slices.Clone(r.Namespaces[service]), func(name string) bool { return name == disputed })
	for _, name := range sidecarsOf(r.Sidecars, service) {
		in = union(in, []string{meshNamespace(name)})
		in = slices.DeleteFunc(in, func(namespace string) bool { return namespace == "" })
	}
	if len(in) != 1 {
		return ""
	}
	return in[0]
}

// sidecarLabel returns the names of a service's sidecars as the value of a label.
func (r *incident) sidecarLabel(service string) string {
	names := sidecarsOf(r.Sidecars, service)
	for i, name := range names {
		names[i] = shortName(name)
	}
	return strings.Join(names[:min(len(names), maxSidecars)], receivers.SidecarSeparator)
}

// erased is the value of a label that a deletion has removed.
const erased = ""

// eraseLabels removes the names that are not known from the alerts of an incident. The alerts go on.
func (r *incident) eraseLabels(known func(name string) bool) {
	for _, a := range append([]storedAlert{r.alert()}, r.Earlier...) {
		for _, label := range nameLabels {
			switch value := a.Labels[label]; {
			case value != "" && strings.HasSuffix(label, receivers.SidecarSuffix):
				names := slices.DeleteFunc(strings.Split(value, receivers.SidecarSeparator), func(name string) bool { return !known(name) })
				a.Labels[label] = strings.Join(names, receivers.SidecarSeparator)
			case !known(value):
				a.Labels[label] = erased
			}
		}
	}
}

// restoreLabels gives a firing alert the names back that the remaining spans have shown again. Routes and mutes need them.
func (r *incident) restoreLabels() {
	if !r.isFiring() || r.Reduced == Deleted {
		return
	}
	for label, value := range r.Labels {
		if value == erased {
			r.Labels[label] = r.labels()[label]
		}
	}
}
