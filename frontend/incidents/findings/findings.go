package findings

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/internal/cmpbool"
)

// Kind is the type of a change.
type Kind string

// The kinds of findings.
const (
	Slow    Kind = "slow"
	Errors  Kind = "errors"
	Creep   Kind = "creep"   // slower and slower
	Status  Kind = "status"  // a status code that counts as no error has become frequent
	Silent  Kind = "silent"  // no calls, or a job has not run
	Traffic Kind = "traffic" // far more or far fewer calls
	Lag     Kind = "lag"     // a consumer is behind its queue
	Calls   Kind = "calls"   // more calls for each request
)

// Origin says where time is lost or failures arise.
type Origin string

// The origins.
const (
	Own        Origin = "own"        // in the service itself
	Wait       Origin = "wait"       // between a caller's span and that of its callee, or the callee is gone
	Dependency Origin = "dependency" // in a database, cache, queue or external service
)

// Change is a figure before an incident and during it.
type Change struct {
	Before float64 `json:"before"`
	Now    float64 `json:"now"`
}

// Cause is what the affected calls of a finding have in common.
type Cause = differences.Cause

// Finding is one incident. Times are milliseconds since the Unix epoch, and durations are seconds.
type Finding struct {
	// ID is the same for the same kind, service, operation and dependency.
	ID string `json:"id"`
	// Incident is the same for the same blamed service or dependency. It stays when an incident spreads to
	// more operations or callers, or changes its kind.
	Incident string `json:"incident"`
	// IncidentID identifies this one occurrence, and Environment is that of its spans.
	//
	// Package incidents sets both.
	IncidentID  string `json:"incidentId,omitempty"`
	Environment string `json:"environment,omitempty"`
	// OtherEnvironments are those that the incident affects too, or from which its calls have moved. The spans without
	// an environment have the empty name.
	OtherEnvironments []string `json:"otherEnvironments,omitempty"`
	// AlertEnvironment is the environment by which its alert is routed and muted, if that is not Environment. It is only
	// set in answers.
	AlertEnvironment string `json:"alertEnvironment,omitempty"`
	// Mutes has the IDs of the mutes that select it. It is only set in answers.
	Mutes []string `json:"mutes,omitempty"`
	// Alerted is set if it has had an alert. It is only set in answers.
	Alerted bool `json:"alerted,omitempty"`

	Severity Severity `json:"severity"`
	Kind     Kind     `json:"kind"`
	// WhyMinor says why a minor incident wakes nobody.
	WhyMinor *WhyMinor `json:"whyMinor,omitempty"`
	// Unexplained is set if requests are harmed, and no cause was found. Service is then the one that they enter.
	Unexplained bool `json:"unexplained,omitempty"`
	// Hung is set if most of the requests that count as failed have not finished, and so have no spans.
	Hung bool `json:"hung,omitempty"`
	// Service and Dependency say where the problem is. The blame is on Dependency if there is one, and Service is then
	// its caller. If several callers wait for one callee, Service is the callee.
	Service string `json:"service"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// OwnNamespace is the service.namespace of Service, also if no other service has its name. DependencyNamespace is
	// that of Dependency, if it is a service.
	OwnNamespace        string `json:"ownNamespace,omitempty"`
	DependencyNamespace string `json:"dependencyNamespace,omitempty"`
	// Operation is empty if several operations are affected, or if the incident is about the service's calls to
	// Dependency. It is <other> for the rare operations of a service that has too many.
	Operation  string `json:"operation"`
	Dependency string `json:"dependency"`
	// Place is set if Dependency is a node or a zone, on which several services suffer.
	Place *Place `json:"place,omitempty"`
	// Since and Until are its start and end, to the minute. An ongoing incident has no Until. An incident in one version
	// ends when that version is rolled back.
	Since int64 `json:"since"`
	Until int64 `json:"until,omitempty"`
	// Title says in one clause what users lose in the latest minutes, or lost in all once the incident has ended. Show
	// Lines.Cause with it.
	Title   string `json:"title"`
	Summary string `json:"summary"`
	// Lines are only set in answers.
	Lines *Lines `json:"lines,omitempty"`
	// Origin is set for slow and failed calls, if it is known. For a wait, Wait may have the mean time between the two
	// spans of a call.
	Origin Origin  `json:"origin,omitempty"`
	Wait   *Change `json:"wait,omitempty"`
	// Down is set if the blamed service sends no spans, or only answers probes.
	Down bool `json:"down,omitempty"`
	// Peer is the queue of a Lag, what a service calls more often, the database of a pool that it waits for, or what
	// one of its versions fails to call.
	Peer string `json:"peer,omitempty"`
	// Pool is set if the calls wait for a connection, or fail to get one.
	Pool bool `json:"pool,omitempty"`
	// Statement is what most of the affected calls to a database or a cache run, without its values. It is empty if
	// their statements are affected alike.
	Statement string `json:"statement,omitempty"`
	// StatusCode is the code of a Status.
	StatusCode string `json:"statusCode,omitempty"`
	Harm       *Harm  `json:"harm,omitempty"`
	// Affected has the endpoints and the number of customers that are behind Harm, as far as traces show them.
	Affected *affected.Summary `json:"affected,omitempty"`
	// Counted is only set for one incident, on request, and is no measure of its impact. If its fault has returned, it covers only the latest return.
	Counted *Counts `json:"counted,omitempty"`
	// Details are the sentences of Summary about the origin, the impact, and the other effects of the incident.
	Details []string `json:"details,omitempty"`
	// ShortDetails is set if Details quote Statement. It has the same sentences for a page that shows the statement below them.
	ShortDetails []string `json:"shortDetails,omitempty"`
	// Measure says what Before, Now and Series measure: the p50, p95 or p99 duration, the share of "errors" or of a
	// "status", the "rate" of calls a second, the "lag", or the calls "perRequest". A wait is measured at the caller.
	// Now and Calls cover the whole incident, or the last fifth of a gradual slowdown.
	Measure string  `json:"measure"`
	Before  float64 `json:"before"`
	Now     float64 `json:"now"`
	// Only is set if the change is too small to show in the whole operation. It is the condition for the
	// version, region or pod that Now and Calls cover.
	Only  string `json:"only,omitempty"`
	Calls int64  `json:"calls"` // since the incident began
	// EstimatedFrom is set if the numbers are estimates from sampled spans. It counts the stored ones of Calls.
	EstimatedFrom int64   `json:"estimatedFrom,omitempty"`
	Series        Series  `json:"series"`
	Causes        []Cause `json:"causes"`
	// AttributesCompared is set if the attributes of the affected calls were compared with those of other calls. It is
	// false if spans were unreadable, hidden from the user, or too few. An empty Causes then says nothing.
	AttributesCompared bool `json:"attributesCompared"`
	// CauseUnread is set if the traces that may show its cause were not asked for, or could not be read.
	CauseUnread bool `json:"causeUnread,omitempty"`
	// Message is the most common error message of the failed calls.
	Message string `json:"message,omitempty"`
	// RootCause is the type and the message of the innermost exception that Message wraps, in the stack trace of one call.
	RootCause string `json:"rootCause,omitempty"`
	// LaterFlags has the feature flags of Service that changed after the incident began, and whose calls were still affected.
	LaterFlags []differences.FlagChange `json:"laterFlags,omitempty"`
	// Suffering lists the services that are slower or fail only because of this incident, most affected
	// first.
	Suffering []string `json:"suffering"`
	// Query is the TraceQL for all calls that the incident covers. Selection is the TraceQL for the affected calls among
	// them. If no attribute has the name of a dependency as its value, they find its calls only in an incident that has
	// causes and examples.
	Query     string `json:"query"`
	Selection string `json:"selection"`
	// Example is an affected call that has Message and the first cause. Normal is a typical call from before the change.
	Example *Example `json:"example,omitempty"`
	Normal  *Example `json:"normal,omitempty"`
	// Baseline is a time to compare with: before the incident, and without earlier incidents of its services. Incidents
	// that were stored before an upgrade may lack it.
	Baseline *Interval `json:"baseline,omitempty"`

	// Minor are the conditions of all calls that it covers. Read them with MinorConditions.
	Minor []conditions.Minor `json:"-"`
	// Sidecars has the service for each name under which a sidecar of Services reports.
	Sidecars map[string]string `json:"-"`
	Standing Standing          `json:"-"`
	// LatestSeverity is that of the latest spell, if Severity is that of an earlier one.
	LatestSeverity Severity `json:"-"`
	// Conditions are those that give it its severity. Provisional is set if it has nothing but what they show.
	Conditions  []paging.Condition `json:"-"`
	Provisional bool               `json:"-"`
	// Companions has the IDs of the findings that began with it in the same requests, and its own. It is nil unless the
	// finding is ongoing, may page, and has a cause that traces show. Two that have Companions are one fault or clearly two.
	Companions []string `json:"-"`
	// Hourly is set if only steps of an hour show the finding.
	Hourly bool `json:"-"`
	// Facts are what Describe writes the sentences from. They are nil if the finding has lost its details, or if a
	// release up to 0.5.0 has stored it.
	Facts *Facts `json:"-"`
	// EndsEnvironment is set if all services of the environment are silent.
	EndsEnvironment bool `json:"-"`

	group     *ranked
	exception string // for Facts.Exception
	// statementShare is the share of the added bad calls that run Statement.
	statementShare float64
	// statementsAlike is set if there is no Statement because all are affected.
	statementsAlike bool
	// latest is Now for the latest minutes of an ongoing finding.
	latest float64
	// onlyTail is set if the median has changed far less than the percentile in Measure.
	onlyTail bool
	named    []string // of a copy, the result of Services
}

// Lines say in a sentence or two each who was hit, why, and what shows it. They are the same on every page, in the
// terminal and in messages. Their words may change in any release.
type Lines struct {
	Impact   string `json:"impact"`
	Cause    string `json:"cause"`
	Evidence string `json:"evidence"`
}

// Standing is the position of a finding in a list. It is comparable between answers.
type Standing struct {
	Rank  int     `json:"rank"`
	Score float64 `json:"score"`
	Above int     `json:"above,omitempty"` // counts the groups that may be its cause
}

// Ended returns the standing of a finding that has ended without being measured again.
func (s Standing) Ended() Standing {
	s.Rank = max(s.Rank, endedRank)
	return s
}

// Raised returns the standing of a finding that is no longer Minor.
func (s Standing) Raised() Standing {
	switch s.Rank {
	case noticedRank, minorRank:
		s.Rank = ongoingRank
	case endedMinorRank:
		s.Rank = endedRank
	}
	return s
}

// ByHarm orders findings, the most harmful first.
func ByHarm(a, b *Finding) int {
	s, o := a.standing(), b.standing()
	if s.Rank == endedRank && o.Rank == endedRank { // of those, the outages come first
		return cmp.Or(cmpbool.FalseFirst(a.Severity != Critical, b.Severity != Critical), s.compare(o))
	}
	return s.compare(o)
}

// ByUrgency orders findings for a reader. Those that page come first, the critical ones before the others, and muted
// ones come last.
func ByUrgency(a, b *Finding) int {
	paging := func(f *Finding) Severity {
		if f.Until != 0 {
			return Minor
		}
		return f.Severity
	}
	return cmp.Or(cmpbool.FalseFirst(len(a.Mutes) > 0, len(b.Mutes) > 0), paging(b).compare(paging(a)), ByHarm(a, b))
}

// Copy returns a shallow copy that does not keep the rollups and traces of the finding in memory.
func (f *Finding) Copy() *Finding {
	c := *f
	c.group, c.named = nil, f.Services()
	return &c
}

// Services returns the names of all services that the text of a finding may name.
func (f *Finding) Services() []string {
	names := slices.Concat([]string{f.Service}, f.Suffering, f.named)
	if f.group != nil {
		for _, n := range f.group.allServices() {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Series has one value per step.
type Series struct {
	// Start is the time of the first value, and Step the time between values, in milliseconds.
	Start int64 `json:"start"`
	Step  int64 `json:"step"`
	// Values has nil for a step without calls.
	Values []*float64 `json:"values"`
}

// End returns the end of the last step.
func (s *Series) End() int64 { return s.Start + s.Step*int64(len(s.Values)) }

// Example identifies the span of one call.
type Example struct {
	TraceID string `json:"traceId"`
	SpanID  string `json:"spanId"`
}

// Interval is the time from Start up to End, in milliseconds since the Unix epoch.
type Interval struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

// SoFar returns a finding as ongoing at an earlier time than that up to which it was measured. It needs no spans:
// it takes the calls and the harm to be spread evenly over time, and says so.
func (f *Finding) SoFar(at, measured time.Time) *Finding {
	since := time.UnixMilli(f.Since)
	share := min(at.Sub(since).Seconds()/max(measured.Sub(since).Seconds(), 1), 1)
	c := f.Copy()
	c.Until = 0
	c.Minor = minorAt(f.Minor, at.UnixMilli())
	c.Calls, c.Harm, c.Counted = wholeCalls(share*float64(f.Calls)), f.Harm.part(share), nil
	c.Affected = f.Affected.WithoutCount()
	if f.EstimatedFrom > 0 {
		c.EstimatedFrom = int64(math.Ceil(share * float64(f.EstimatedFrom)))
	}
	steps := (at.UnixMilli()-f.Series.Start-1)/max(f.Series.Step, 1) + 1
	c.Series.Values = f.Series.Values[:max(min(steps, int64(len(f.Series.Values))), 0)]
	facts := Facts{Title: clause("asIs", f.Title)}
	if f.Facts.HasWords() {
		facts = *f.Facts
	}
	facts.IsEvent = false
	facts.IsProrated = true
	c.Facts = &facts
	return c
}

// From returns a finding with another start. Its figures stay. It does not modify f.
func (f *Finding) From(since int64) *Finding {
	if since == f.Since {
		return f
	}
	c := f.Copy()
	c.Since = since
	return c
}

// WithSuffering returns a copy of a finding from which some more services suffer.
func (f *Finding) WithSuffering(services []string) *Finding {
	c := f.Copy()
	for _, name := range services {
		if name != f.Service && !slices.Contains(c.Suffering, name) {
			c.Suffering = append(slices.Clip(c.Suffering), name)
		}
	}
	return c
}

// After returns a finding that includes an earlier spell of its fault: its start, baseline, series, calls and harm.
// Counted stays that of f. It modifies neither.
func (f *Finding) After(earlier *Finding) *Finding {
	c := f.Copy()
	c.Since = earlier.Since
	c.Baseline = earlier.Baseline
	c.Minor = slices.Concat(f.MinorConditions(), earlier.MinorConditions())
	c.Calls += earlier.Calls
	c.EstimatedFrom += earlier.EstimatedFrom
	if f.Measure == earlier.Measure {
		c.Series = f.Series.after(earlier.Series)
	}
	c.Harm = f.Harm.plus(earlier.Harm)
	if f.Summary == "" { // it has lost its details
		return c
	}
	if f.Affected != nil {
		c.Affected = f.Affected.Including(earlier.Affected)
	}
	return c.WithSuffering(earlier.Suffering)
}

// WithCauseOf returns a finding that has the causes and the examples of an earlier form, which has named some
// services. A stored form no longer knows them all. It modifies neither finding.
func (f *Finding) WithCauseOf(earlier *Finding, services []string) *Finding {
	c := f.Copy()
	c.CauseUnread = false
	c.Causes = earlier.Causes
	c.AttributesCompared = earlier.AttributesCompared
	c.Message = earlier.Message
	c.RootCause = earlier.RootCause
	c.Statement = earlier.Statement
	c.LaterFlags = earlier.LaterFlags
	c.Example = earlier.Example
	c.Normal = earlier.Normal
	c.Query = earlier.Query // the search for causes corrects the queries for a dependency
	c.Selection = earlier.Selection
	c.named = append(c.named, services...)
	if f.Facts != nil && earlier.Facts != nil {
		c.Facts = new(*f.Facts)
		c.Facts.Cause = earlier.Facts.Cause
		c.Facts.Exception = earlier.Facts.Exception
	}
	return c
}

// WithCounts returns a finding that has some counts, unless they are empty. It does not modify f.
func (f *Finding) WithCounts(counts *Counts) *Finding {
	if counts.Lost == nil && counts.Delayed == nil {
		return f
	}
	c := f.Copy()
	c.Counted = counts
	return c
}

// after returns a series that begins with an earlier one, and keeps its own step.
func (s Series) after(earlier Series) Series {
	var values []*float64
	for s.Step > 0 && s.Start-s.Step >= earlier.Start && s.Start-s.Step < earlier.End() {
		s.Start -= s.Step
		values = append(values, earlier.Values[(s.Start-earlier.Start)/earlier.Step])
	}
	slices.Reverse(values)
	s.Values = slices.Insert(slices.Clip(s.Values), 0, values...)
	return s
}

// plus returns the sum of the harm of two findings, which may be nil.
func (h *Harm) plus(o *Harm) *Harm {
	if h == nil || o == nil {
		return cmp.Or(h, o)
	}
	sum := *h
	sum.add(o)
	sum.Background = h.Background.plus(o.Background)
	return &sum
}

// Minus returns the harm of a finding without that of another. Both are estimates, so it does not go below least. Each
// may be nil, and none is modified.
func (h *Harm) Minus(o, least *Harm) *Harm {
	if h == nil || o == nil {
		return h
	}
	least = cmp.Or(least, &Harm{})
	rest := *h
	rest.Lost = max(h.Lost-o.Lost, min(least.Lost, h.Lost))
	rest.Refused = min(h.Refused, rest.Lost)
	rest.Delayed = max(h.Delayed-o.Delayed, min(least.Delayed, h.Delayed))
	rest.Waited = max(h.Waited-o.Waited, min(least.Waited, h.Waited))
	rest.Background = h.Background.Minus(o.Background, least.Background)
	return &rest
}

// part returns a share of the harm of a finding, which may be nil.
func (h *Harm) part(share float64) *Harm {
	if h == nil {
		return nil
	}
	part := h.times(share).inWholeRequests()
	part.Background = h.Background.part(share)
	return part
}
