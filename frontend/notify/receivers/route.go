package receivers

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/tenant"
)

// The labels that have a meaning here.
const (
	NameLabel        = "alertname"
	SeverityLabel    = "severity"
	KindLabel        = "kind"
	serviceLabel     = "service"
	namespaceLabel   = "service_namespace"
	environmentLabel = "environment"
)

// The names of the alerts of incidents, and of those whose details a deletion has removed.
const (
	IncidentAlert = "ClewFinding"
	DeletedAlert  = "ClewDetailsDeleted"
)

// Stalled is the kind of the IncidentAlert which says that none can be detected. It concerns every service.
const Stalled = "stalled"

// FalseAlarmAnnotation is "true" if the problem of a resolved incident has never existed.
const FalseAlarmAnnotation = "false_alarm"

// OutcomeAnnotation says why an alert is resolved although its problem may go on. A source may have more outcomes
// than Worsened and Dismissed.
const OutcomeAnnotation, Worsened, Dismissed = "outcome", "worsened", "dismissed"

// The outcomes of a rule's alert.
const (
	Vanished  = "vanished"  // its service or operation has no more calls
	Unchecked = "unchecked" // its calls could not be read
	Edited    = "edited"    // its rule was changed or renamed
	Removed   = "removed"   // its rule is gone
	Withdrawn = "withdrawn" // its source has lost it. An incident has this outcome for more reasons
)

// Warnings describes what is valid, but may be a slip.
func (f *File) Warnings() (warnings []string) {
	for i, r := range f.Routes {
		check := func(subject string, conditions ...string) {
			for _, condition := range conditions {
				if warning := ConditionWarning(subject, condition); warning != "" {
					warnings = append(warnings, fmt.Sprintf("route number %d: %s", i+1, warning))
				}
			}
		}
		check("tenant", r.Tenants...)
		check(SeverityLabel, r.Severities...)
		check(serviceLabel, r.Services...)
		check(environmentLabel, r.Environments...)
		for _, name := range slices.Sorted(maps.Keys(r.Labels)) {
			subject := "value of " + name
			if name == SeverityLabel {
				subject = name
			}
			check(subject, r.Labels[name])
			if warning := formerOperationWarning(name, r.Labels[name]); warning != "" {
				warnings = append(warnings, fmt.Sprintf("route number %d: %s", i+1, warning))
			}
			if strings.Contains(name, "*") {
				warnings = append(warnings, fmt.Sprintf("route number %d: the label name %.40q is taken literally: * works only in values", i+1, name))
			}
		}
	}
	return warnings
}

// Route sends the alerts that meet all its conditions to some receivers. An absent condition is always met.
// Meets says how the others are compared.
type Route struct {
	Receivers []string `yaml:"receivers"`
	// Tenants are IDs, or names in the gateway.
	Tenants      []string          `yaml:"tenants"`
	Severities   []string          `yaml:"severities"`
	Services     []string          `yaml:"services"`
	Environments []string          `yaml:"environments"`
	Labels       map[string]string `yaml:"labels"`
}

// Details is all the text of an alert. Any of it may come from spans. It is stored as JSON.
type Details struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations,omitempty"`
	// Link is a URL of Clew's UI.
	Link string `json:"link,omitempty"`
	// URLs lists those in the labels and annotations whose host the operator has written. Only they stay links.
	URLs []string `json:"urls,omitempty"`
	// Service and Environment are those that the alert's query selects. Its labels need not have them.
	Service     string `json:"service,omitempty"`
	Environment string `json:"environment,omitempty"`
	// ServiceNamespace and DependencyNamespace are the service.namespace of the service and of the dependency, if
	// known. An incident has the label service_namespace only while its service has a namesake.
	ServiceNamespace    string `json:"serviceNamespace,omitempty"`
	DependencyNamespace string `json:"dependencyNamespace,omitempty"`
	// Affected is set if the alert concerns several services alike, as that of a bad node does.
	Affected []Affected `json:"affected,omitempty"`
	Verbatim Verbatim   `json:"verbatim,omitzero"`
	// Former is only for mutes, and is never sent.
	Former []Former `json:"former,omitempty"`
}

// Former is what mutes saw of a rule before it was edited. The ruler stores it as CBOR.
type Former struct {
	// Labels has those that name the rule, and perhaps its severity.
	Labels map[string]string `json:"labels"`
	// Service, ServiceNamespace and Environment are those that the rule selected.
	Service          string `json:"service,omitempty"`
	ServiceNamespace string `json:"serviceNamespace,omitempty"`
	Environment      string `json:"environment,omitempty"`
	// Until is the time of the edit, in Unix milliseconds.
	Until int64 `json:"until,omitempty"`
}

// Before returns an alert as it was before an edit of its rule. One that names a service or an environment keeps it,
// because the mute of one must not hide the problem of another.
func (d Details) Before(f Former) *Details {
	d.Labels = maps.Clone(d.Labels)
	maps.Copy(d.Labels, f.Labels)
	if service := d.mainService(); service == "" || service == f.Service {
		d.Service = f.Service
		d.ServiceNamespace = cmp.Or(d.ServiceNamespace, f.ServiceNamespace)
	}
	d.Environment = cmp.Or(d.Environment, f.Environment)
	return &d
}

// Affected says how an alert differs for one of its services.
type Affected struct {
	// Labels replace those of the alert. An empty value removes one.
	Labels           map[string]string `json:"labels"`
	ServiceNamespace string            `json:"serviceNamespace,omitempty"`
}

// Forms returns an alert as it is for each of its affected services, or else itself. Routes and mutes see these, so
// that all their conditions apply to one service.
func (d *Details) Forms() []*Details {
	if len(d.Affected) == 0 {
		return []*Details{d}
	}
	var forms []*Details
	for _, a := range d.Affected {
		labels := map[string]string{}
		maps.Copy(labels, d.Labels)
		for name, value := range a.Labels {
			if value != "" {
				labels[name] = value
			} else {
				delete(labels, name)
			}
		}
		forms = append(forms, &Details{Labels: labels, Environment: d.Environment, ServiceNamespace: a.ServiceNamespace})
	}
	return forms
}

// SidecarSuffix ends a label that has the names of a service in its mesh, such as reviews.shop. SidecarSeparator
// stands between them.
const (
	SidecarSuffix    = "_sidecar"
	SidecarSeparator = ","
)

// mainService returns the name of the service that an alert is mainly about, or "".
func (d *Details) mainService() string {
	if all := d.subjects(); len(all) > 0 {
		return all[0].name
	}
	return ""
}

// sidecars returns those of the service in a label.
func (d *Details) sidecars(label string) []string {
	if names := d.Labels[label+SidecarSuffix]; names != "" {
		return strings.Split(names, SidecarSeparator)
	}
	return nil
}

// furtherValues returns what a route accepts for a label, beside its value.
func (d *Details) furtherValues(label string) []string {
	if label == namespaceLabel && d.ServiceNamespace != "" {
		return []string{d.ServiceNamespace}
	}
	return d.sidecars(strings.TrimSuffix(label, SidecarSuffix))
}

// subject is one of the services that an alert is about.
type subject struct {
	name, namespace string
	sidecars        []string
}

// subjects returns the services that an alert is about, the main one first.
func (d *Details) subjects() []subject {
	all := []subject{
		{d.Labels[serviceLabel], d.namespace(), d.sidecars(serviceLabel)},
		{d.Service, d.namespace(), nil},
		{d.Labels["server"], d.Labels["server_"+namespaceLabel], nil},
		{d.Labels["dependency"], d.DependencyNamespace, d.sidecars("dependency")},
		{d.Labels["client"], d.Labels["client_"+namespaceLabel], nil},
	}
	return slices.DeleteFunc(all, func(s subject) bool { return s.name == "" && s.sidecars == nil })
}

// isSurely reports whether the name of a service meets a condition, or all its sidecars do. A route needs only one
// sidecar, but a mute of one must not silence the fault of another.
func (s subject) isSurely(condition string) bool {
	differs := func(name string) bool { return !Meets(name, condition) }
	return Meets(s.name, condition) || len(s.sidecars) > 0 && !slices.ContainsFunc(s.sidecars, differs)
}

// IsSurelyAbout reports whether one service of an alert meets both conditions of a mute. An empty service and a nil
// namespace are always met. A namespace alone is compared with that of the main service.
func (d *Details) IsSurelyAbout(service string, namespace *string) bool {
	isInNamespace := func(s subject) bool { return namespace == nil || d.isSurelyIn(s.namespace, *namespace) }
	all := d.subjects()
	switch {
	case service != "":
		return slices.ContainsFunc(all, func(s subject) bool { return s.isSurely(service) && isInNamespace(s) })
	case len(all) > 0:
		return isInNamespace(all[0])
	}
	return isInNamespace(subject{namespace: d.namespace()})
}

// HasSurelyNoEnvironment reports whether an alert is only about spans without an environment.
func (d *Details) HasSurelyNoEnvironment() bool { return d.isSurelyIn(d.environment(), "") }

// isSurelyIn is Meets for the namespace or the environment of an alert. An incident without one has none, but a rule
// without one may count all of them together.
func (d *Details) isSurelyIn(value, condition string) bool {
	isKnown := value != "" || d.Labels[NameLabel] == IncidentAlert
	return isKnown && Meets(value, condition)
}

func anyMeets(values []string, condition string) bool {
	return slices.ContainsFunc(values, func(value string) bool { return Meets(value, condition) })
}

// Outcome returns that of a resolved alert. A rule may have an annotation of the same name that means anything.
func (d *Details) Outcome() string {
	outcome := d.Annotations[OutcomeAnnotation]
	isOfIncident := d.Labels[NameLabel] == IncidentAlert || d.Labels[NameLabel] == DeletedAlert
	if isOfIncident || slices.Contains([]string{Vanished, Unchecked, Edited, Removed, Withdrawn}, outcome) {
		return outcome
	}
	return ""
}

// WithOutcome returns a copy of the annotations for an alert that ends without a recovery. reason is a sentence.
func (d *Details) WithOutcome(outcome, reason string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, d.Annotations)
	out[OutcomeAnnotation] = outcome
	out["summary"] = reason
	if summary := strings.TrimRight(cmp.Or(d.Annotations["summary"], d.Labels[NameLabel]), ". \n"); summary != "" {
		out["summary"] = summary + ". " + reason
	}
	return out
}

func (d *Details) environment() string { return cmp.Or(d.Labels[environmentLabel], d.Environment) }

func (d *Details) namespace() string { return cmp.Or(d.Labels[namespaceLabel], d.ServiceNamespace) }

func (f *File) checkRoute(r *Route, multitenancy bool) error {
	switch {
	case len(r.Receivers) == 0:
		return errors.New("it has no receivers")
	case !multitenancy && len(r.Tenants) > 0:
		return errors.New("it has tenants, but multitenancy is off: leave them out, or " + tenant.AdviseMultitenancy)
	case multitenancy && len(r.Tenants) == 0:
		return errors.New(`it has no tenants: list those whose alerts it gets, or ["*"] for all`)
	case slices.Contains(slices.Concat(r.Tenants, r.Severities, r.Services, r.Environments), ""):
		return errors.New("one of its lists has an empty item")
	case slices.Contains(slices.Concat(r.Severities, r.Services, r.Environments), "*"):
		return errors.New("* alone works only for tenants: to match everything, leave the key out")
	}
	for i, name := range r.Receivers {
		if f.Receiver(name) == nil {
			return fmt.Errorf("item %d of its receivers is not the name of a receiver", i+1)
		}
	}
	return nil
}

// checkWritten refuses the conditions without a value, as a template leaves them. A Route would have them as absent,
// and get every alert.
func checkWritten(route map[string]any) error {
	for _, key := range slices.Sorted(maps.Keys(route)) {
		if key != "receivers" && lacksValue(route[key]) {
			return fmt.Errorf("%s is empty, or has an item without a value: give it one, or leave the key out to match everything", key)
		}
	}
	return nil
}

func lacksValue(condition any) bool {
	switch v := condition.(type) {
	case []any:
		return len(v) == 0 || slices.Contains(v, nil)
	case map[string]any:
		return lacksValue(slices.Collect(maps.Values(v)))
	}
	return condition == nil
}

// Matches reports whether an alert meets the conditions, apart from Tenants.
func (r *Route) Matches(d *Details) bool {
	for name, value := range r.Labels {
		if !Meets(d.Labels[name], value) && !anyMeets(d.furtherValues(name), value) {
			return false
		}
	}
	isSeverity := func(s string) bool { return Meets(d.Labels[SeverityLabel], s) }
	isService := func(condition string) bool {
		return slices.ContainsFunc(d.subjects(), func(s subject) bool { return Meets(s.name, condition) || anyMeets(s.sidecars, condition) })
	}
	isEnvironment := func(s string) bool { return Meets(d.environment(), s) }
	isAboutAll := d.Labels[NameLabel] == IncidentAlert && d.Labels[KindLabel] == Stalled
	return allows(r.Severities, isSeverity) && (isAboutAll || allows(r.Services, isService) && allows(r.Environments, isEnvironment))
}

// MayMatch is Matches for an alert of which some labels are not known yet.
func (r *Route) MayMatch(d *Details, isOpen func(label string) bool) bool {
	known := *r
	known.Labels = maps.Clone(r.Labels)
	maps.DeleteFunc(known.Labels, func(name, _ string) bool { return isOpen(name) })
	if isOpen(SeverityLabel) {
		known.Severities = nil
	}
	if isOpen(serviceLabel) && d.Service == "" {
		known.Services = nil
	}
	if isOpen(environmentLabel) && d.Environment == "" {
		known.Environments = nil
	}
	return known.Matches(d)
}

func allows(list []string, matches func(string) bool) bool {
	return len(list) == 0 || slices.ContainsFunc(list, matches)
}

// Routes are the routes of one tenant.
type Routes []*Route

// RoutesOf returns the routes of a tenant. names maps the IDs of tenants to their names in the gateway. A name
// or a pattern that is also an ID stands for the tenant with that ID. Case matters, because it separates tenants.
func (f *File) RoutesOf(id tenant.ID, names map[string]string) (out Routes) {
	isTenant := func(s string) bool {
		if _, isID := names[s]; isID && s != "*" {
			return s == string(id)
		}
		name, hasName := names[string(id)]
		return matchesPattern(s, string(id)) || hasName && matchesPattern(s, name)
	}
	for i := range f.Routes {
		if allows(f.Routes[i].Tenants, isTenant) {
			out = append(out, &f.Routes[i])
		}
	}
	return out
}

// Receivers returns the sorted names of the receivers that get an alert, or that can get any if d is nil.
func (routes Routes) Receivers(d *Details) (names []string) {
	var forms []*Details
	if d != nil {
		forms = d.Forms()
	}
	for _, r := range routes {
		if d == nil || slices.ContainsFunc(forms, r.Matches) {
			names = append(names, r.Receivers...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
