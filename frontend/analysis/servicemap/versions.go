package servicemap

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// VersionField is the attribute that identifies a version. The series that Versions.Add takes must be
// requested with it as the only element of Request.Attributes.
var VersionField = storage.Field{Of: storage.OfResource, Key: semconv.ServiceVersion}

// ReleaseFields are the attributes that a rollout may change, the most telling first. They must be Request.Attributes of
// the series that Marks takes.
var ReleaseFields = []storage.Field{
	VersionField, {Of: storage.OfResource, Key: semconv.ImageTag}, {Of: storage.OfResource, Key: semconv.ImageTags},
	{Of: storage.OfResource, Key: semconv.ImageName}, {Of: storage.OfResource, Key: semconv.K8sReplicaSet},
}

// Mark is a deployment marker: the first span of a version, an image or a replica set in a service that had others
// before, in the same environment, or its first after a rollback to it.
type Mark struct {
	Service     string `json:"service"`
	Version     string `json:"version"`
	Environment string `json:"environment,omitempty"`
	At          int64  `json:"at"` // start of the point that has the span, in milliseconds since the Unix epoch
	// Attribute is set if service.version did not change. It is the resource attribute whose new value is Version.
	Attribute string `json:"attribute,omitempty"`
}

// knownFor is how many minutes it takes until all versions of a service have shown themselves. The first minutes of
// a tenant have only the spans of long traces, or of the pods that were first to send.
const knownFor = 3

// Marks returns the releases that appeared or returned at minute from or later, oldest first. series must be
// sorted by service and should start before from, so that a version with only occasional calls is not
// mistaken for a new one. For the same reason a marker needs manyCalls earlier spans, and knownFor since the
// first: less may all come from one of two versions that run side by side.
func Marks(series []rollups.Series, from rollups.Minute) []Mark {
	marks := []Mark{}
	for _, part := range ByDeployment(series) {
		known, ok := minuteOfManyCalls(part)
		if !ok {
			continue
		}
		first := slices.MinFunc(part, func(a, b rollups.Series) int { return cmp.Compare(a.Points[0].Minute, b.Points[0].Minute) })
		earliest := max(from, known+1, first.Points[0].Minute+knownFor)
		marks = append(marks, rollouts(part, earliest)...)
	}
	slices.SortStableFunc(marks, func(a, b Mark) int { return cmp.Compare(a.At, b.At) })
	return marks
}

// rollouts returns the markers of one service in one environment. One rollout changes several of ReleaseFields, and a
// sidecar may show it before the application does, so the first field names it.
func rollouts(series []rollups.Series, earliest rollups.Minute) (marks []Mark) {
	var marked []rollups.Minute // by the fields before this one
	for i, field := range ReleaseFields {
		all := arrivalsOf(series, i)
		if field != VersionField && len(all) > 0 { // the first image only shows that a collector has begun to add it
			all = all[1:]
		}
		for _, a := range all {
			isNear := func(m rollups.Minute) bool { return max(m, a.at)-min(m, a.at) < knownFor }
			if a.at >= earliest && !slices.ContainsFunc(marked, isNear) {
				marks = append(marks, a.mark(&series[0], field))
			}
		}
		for _, a := range all {
			marked = append(marked, a.at)
		}
	}
	return marks
}

// arrival is the first point of a value of a field, or its first after a rollback to it.
type arrival struct {
	value string
	at    rollups.Minute
}

// arrivalsOf returns the arrivals of one of the attributes of some series, oldest first. A value has been away if it has
// missed manyCalls, by its share of the calls until then. Its return is a rollback only if another value has arrived
// after it, because the workers of a service may have a replica set of their own, and long pauses.
func arrivalsOf(series []rollups.Series, attribute int) (arrivals []arrival) {
	calls := map[rollups.Minute]map[string]float64{}
	for i := range series {
		value := series[i].AttributeValues()[attribute]
		for _, p := range series[i].Points {
			if calls[p.Minute] == nil {
				calls[p.Minute] = map[string]float64{}
			}
			calls[p.Minute][value] += p.Calls
		}
	}
	type history struct {
		arrived, last rollups.Minute
		// first and all count the calls of all values, before its first point and up to its last.
		own, first, all float64
	}
	seen := map[string]*history{}
	var before float64
	for _, at := range slices.Sorted(maps.Keys(calls)) {
		values := slices.Sorted(maps.Keys(calls[at]))
		after := before
		for _, value := range values {
			after += calls[at][value]
		}
		for _, value := range values {
			h := seen[value]
			isNew := h == nil
			if !isNew && len(arrivals) > 0 && arrivals[len(arrivals)-1].at > h.arrived {
				isNew = at > h.last+knownFor && (before-h.all)*h.own >= manyCalls*(h.all-h.first)
			}
			if isNew {
				h = &history{arrived: at, first: before}
				seen[value] = h
			}
			if isNew && value != "" {
				arrivals = append(arrivals, arrival{value, at})
			}
			h.last = at
			h.all = after
			h.own += calls[at][value]
		}
		before = after
	}
	return arrivals
}

func (a arrival) mark(s *rollups.Series, field storage.Field) Mark {
	m := Mark{Service: s.Service, Version: a.value, Environment: s.Environment, At: a.at.Time().UnixMilli()}
	if field != VersionField {
		m.Attribute = field.Key
		m.Version = strings.Trim(a.value, "[]") // a list of tags
	}
	return m
}

// ByDeployment divides series that are sorted by service into those of one service in one environment.
func ByDeployment(series []rollups.Series) (parts [][]rollups.Series) {
	for _, ofService := range byService(series) {
		ofEnvironment := map[string][]rollups.Series{}
		for _, s := range ofService {
			ofEnvironment[s.Environment] = append(ofEnvironment[s.Environment], s)
		}
		for _, name := range slices.Sorted(maps.Keys(ofEnvironment)) {
			parts = append(parts, ofEnvironment[name])
		}
	}
	return parts
}

// minuteOfManyCalls returns the first point at which the series have accumulated manyCalls calls in total.
func minuteOfManyCalls(series []rollups.Series) (at rollups.Minute, ok bool) {
	calls := map[rollups.Minute]float64{}
	for i := range series {
		for _, p := range series[i].Points {
			calls[p.Minute] += p.Calls
		}
	}
	var sum float64
	for _, at := range slices.Sorted(maps.Keys(calls)) {
		if sum += calls[at]; sum >= manyCalls {
			return at, true
		}
	}
	return 0, false
}

// Version describes the health of one version of a service in one environment.
type Version struct {
	Name        string `json:"name"` // empty for spans without a version
	Environment string `json:"environment,omitempty"`
	// First and Last are the starts of the version's first and last points, in milliseconds since the Unix
	// epoch.
	First int64 `json:"first"`
	Last  int64 `json:"last"`
	Figures
	// Query is the TraceQL for the requests of the version.
	Query string `json:"query"`
	// Condition is the TraceQL condition that a span has the version, or has it as its revision.
	Condition string `json:"condition"`
	// Against names the baseline: the version that this one has replaced in its environment. A version that ran from
	// the start has the busiest older one as its baseline, and the oldest has none. The release check may choose another.
	Against *string `json:"against,omitempty"`
	// Differences lists the operations whose errors or durations fail the release check, in the minutes that it compares.
	Differences []Difference `json:"differences"`

	kinds map[string]int32
}

// SetComparison stores the result of a release check, and adds the kinds of its operations.
func (v *Version) SetComparison(baseline string, differences []Difference) {
	v.Against = &baseline
	v.Differences = differences
	for i := range differences {
		differences[i].Kind = traffic.KindName(v.kinds[differences[i].Name])
	}
}

// Difference is a change in one operation, from the figure of the baseline version.
type Difference struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	*Change
}

// Versions collects the calls of each version of one service, by environment.
type Versions map[string]versionsByName

type versionsByName map[string]*versionCalls

type versionCalls struct {
	first, last rollups.Minute
	age         rollups.Minute // how long before the range FindAges has seen it
	activity    Activity
	requests    total
	// isRevision is set if sidecars have it as their revision, and inApplication if an application's spans have it.
	isRevision, inApplication bool
	// kinds has the kind of each operation's requests.
	kinds map[string]int32
}

// Add adds series that are grouped by traffic.ByOperation and traffic.ByReason, and maybe by environment.
func (all Versions) Add(series []rollups.Series) {
	for i := range series {
		s := &series[i]
		if all[s.Environment] == nil {
			all[s.Environment] = versionsByName{}
		}
		vs := all[s.Environment]
		name := cmp.Or(s.AttributeValues()...)
		if vs[name] == nil {
			vs[name] = &versionCalls{first: s.Points[0].Minute, activity: Activity{}, kinds: map[string]int32{}}
		}
		v := vs[name]
		v.first, v.last = min(v.first, s.Points[0].Minute), max(v.last, s.Points[len(s.Points)-1].Minute)
		v.isRevision = v.isRevision || name != "" && s.Revision == name
		v.inApplication = v.inApplication || !s.Facts.Has(derived.Proxy)
		v.add(s)
	}
}

func (v *versionCalls) add(s *rollups.Series) {
	if s.Role != derived.RoleRequest {
		return
	}
	v.activity.Add(s.Points)
	v.kinds[s.Operation] = s.Kind
	for i := range s.Points {
		v.requests.addSpans(&s.Key, &s.Points[i])
	}
}

// OfVersion returns the TraceQL condition for the spans of a version, and with orRevision for the sidecars that have it
// only as their revision.
func OfVersion(name string, orRevision bool) string {
	is := "resource." + semconv.ServiceVersion + " = " + strconv.Quote(name)
	if orRevision {
		return traffic.Or(is, traffic.And(withoutVersion, traffic.OfRevision(name)))
	}
	return is
}

const withoutVersion = "!(resource." + semconv.ServiceVersion + ` != "")`

// condition returns Version.Condition.
func (vs versionsByName) condition(name string) string {
	if name != "" {
		return OfVersion(name, vs[name].isRevision)
	}
	terms := []string{withoutVersion}
	for _, other := range slices.Sorted(maps.Keys(vs)) {
		if vs[other].isRevision {
			terms = append(terms, "!("+traffic.OfRevision(other)+")")
		}
	}
	return traffic.And(terms...)
}

// query returns Version.Query.
func (vs versionsByName) query(service *traffic.Profile, v *Version) string {
	if own := vs[v.Name]; own.isRevision && !own.inApplication && vs[""] != nil { // the sidecars' spans stand for the application's
		return "{ " + traffic.And(service.Spans(), traffic.OfClasses(derived.ClassProxy, derived.ClassProxyReply), v.Condition) + " }"
	}
	return service.Query(derived.RoleRequest, v.Condition)
}

// List returns the versions of a limited number of environments, the busiest environment first. Each has at most
// most versions. The series must have covered w.
func (all Versions) List(service *traffic.Profile, w Window, mostEnvironments, most int) (list []Version, omitted int) {
	calls := map[string]float64{}
	for environment, vs := range all {
		for _, v := range vs {
			calls[environment] += v.requests.Calls
		}
	}
	environments := slices.Sorted(maps.Keys(all))
	slices.SortStableFunc(environments, func(a, b string) int { return cmp.Compare(calls[b], calls[a]) })
	list = []Version{}
	for i, environment := range environments {
		if i >= mostEnvironments {
			omitted += len(all[environment])
			continue
		}
		some, more := all[environment].list(w, environment, most)
		for k := range some {
			some[k].Condition = all[environment].condition(some[k].Name)
			some[k].Query = all[environment].query(service, &some[k])
		}
		list = append(list, some...)
		omitted += more
	}
	return list, omitted
}

// list returns a limited number of versions, oldest first: the oldest version and the newest ones.
func (vs versionsByName) list(w Window, environment string, most int) (list []Version, omitted int) {
	timeline := Timeline{}
	for _, name := range slices.Sorted(maps.Keys(vs)) {
		v := vs[name]
		if len(v.activity) > 0 {
			timeline[name] = v.activity
		} else if name == "" && len(vs) > 1 {
			continue // only the sidecars know the version, or only the application does
		}
		seen := Window{From: v.first, To: min(v.last+rollups.Minute(w.Step), w.To), Now: w.Now}
		list = append(list, Version{
			Name: name, Environment: environment, First: v.first.Time().UnixMilli(), Last: v.last.Time().UnixMilli(),
			Figures: figuresOf(&v.requests, seen.since(v.first)), Differences: []Difference{}, kinds: v.kinds,
		})
	}
	slices.SortStableFunc(list, vs.oldestFirst)
	if omitted = max(len(list)-most, 0); omitted > 0 {
		list = slices.Delete(list, 1, 1+omitted)
	}
	for i := 1; i < len(list); i++ {
		v := &list[i]
		against, found := timeline.Replaced(v.Name, vs[v.Name].first)
		if !found || vs[v.Name].age > 0 {
			against = slices.MaxFunc(list[:i], func(a, b Version) int { return cmp.Compare(a.Calls, b.Calls) }).Name
		}
		v.Against = &against
	}
	return list, omitted
}
