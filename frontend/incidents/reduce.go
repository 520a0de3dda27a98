package incidents

import (
	"cmp"
	"maps"
	"strings"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/shorten"
)

// reduce leaves only the place, the kind and the numbers of an incident's finding. It lists the fields that stay, so
// that a new field of findings is removed by default.
func (r *incident) reduce(why Reason) {
	r.Counts = nil
	r.Facts = nil
	r.Minor = nil
	r.AffectedIn = nil
	f := r.Finding
	r.Finding = &findings.Finding{
		ID: f.ID, Incident: f.Incident, Severity: f.Severity, Kind: f.Kind, Since: f.Since, Until: f.Until,
		IncidentID: f.IncidentID, Environment: f.Environment, Standing: f.Standing, Hourly: f.Hourly, Provisional: f.Provisional, Unexplained: f.Unexplained,
		Service: shortName(f.Service), Operation: shortName(f.Operation), Dependency: shortName(f.Dependency),
		Measure: f.Measure, Before: f.Before, Now: f.Now, Calls: f.Calls, EstimatedFrom: f.EstimatedFrom, Series: f.Series,
		Causes: []findings.Cause{}, Suffering: []string{},
	}
	if why != Restricted { // the harmed requests may be those of other namespaces
		r.Finding.Harm = f.Harm
		r.Finding.WhyMinor = f.WhyMinor
		r.Finding.OtherEnvironments = f.OtherEnvironments
		r.Finding.OwnNamespace = shortName(f.OwnNamespace)
		r.Finding.DependencyNamespace = shortName(f.DependencyNamespace)
	}
	if why == Restricted && f.Provisional {
		hideEntry(r.Finding)
	}
	if f.ServiceNamespace != nil {
		r.Finding.ServiceNamespace = new(shortName(*f.ServiceNamespace))
	}
	if f.Place != nil { // routes need its services
		r.Finding.Place = f.Place
		r.Finding.Suffering = f.Suffering
	}
	r.Finding.Title, r.OngoingTitle = titleOf(r.Finding), ""
	maps.DeleteFunc(r.Namespaces, func(service string, _ []string) bool { return service != r.Finding.Service && f.Place == nil })
	maps.DeleteFunc(r.Sidecars, func(_, service string) bool { return service != r.Finding.Service && service != r.Finding.Dependency })
	if r.Reduced != Deleted {
		r.Reduced = why
	}
}

// hideEntry removes the figures of a provisional finding. They are those of an entry, and not of the service that it blames.
func hideEntry(f *findings.Finding) {
	f.ID = ""
	f.Before = 0
	f.Now = 0
	f.Calls = 0
	f.Series.Values = []*float64{}
}

func shortName(name string) string {
	return shorten.Prefix(name, maxNameBytes)
}

var kindTitles = map[findings.Kind]string{
	findings.Slow: "Slow calls", findings.Errors: "Failed calls", findings.Creep: "Slower and slower calls", findings.Status: "A change of status codes",
	findings.Silent: "No calls", findings.Traffic: "A change of traffic", findings.Lag: "Queue lag", findings.Calls: "More calls for each request",
}

// titleOf returns a title that uses only the fields of a reduced finding.
func titleOf(f *findings.Finding) string {
	title := cmp.Or(kindTitles[f.Kind], "An incident")
	switch {
	case f.Place != nil:
		return strings.TrimSpace(title + " because of the " + f.Place.Kind + " " + f.Dependency)
	case f.Service != "" && f.Dependency != "":
		return title + " from " + f.Service + " to " + f.Dependency
	case f.Service != "" || f.Dependency != "":
		return title + " in " + f.Service + f.Dependency
	}
	return title
}
