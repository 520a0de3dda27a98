// Package findings detects what has gone wrong in a fleet, where it arises, when it started, and whom it harms.
//
//	rollups ─► subjects ─► episodes ─► not usual ─► origins ─► incidents ─► findings ─► causes and examples
//	          subjects.go  episodes.go  history.go  traces.go   fold.go     describe.go  explain.go
//	          parts.go     creep.go                 origins.go  effects.go  measure.go   statement.go
//	          status.go    counts.go                anchors.go  harm.go     words.go     examples.go
//	          stages.go    silence.go  moves.go                 endings.go
//	          roles.go     lag.go      ordinary.go
//
// A subject is a set of calls: an operation, the calls to a dependency, or the part of an operation that runs in
// one version, region or pod. An episode is a period in which a subject differs from before. A sample of its
// traces shows where it arises, and an episode that another explains is folded into the finding of that one.
//
// These steps run on a timeline of minutes. windows.go chooses the timelines so that a finding does not depend on
// the range of the request, and screen.go screens long ranges for the times that are worth one. The package keeps no
// state: package incidents records what it finds. docs/analyses.md lists the thresholds.
package findings

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/differences"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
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

// Change is a figure before a finding and during it.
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
	// OtherEnvironments are those that the finding affects too, or from which its calls have moved. The spans without
	// an environment have the empty name.
	OtherEnvironments []string `json:"otherEnvironments,omitempty"`

	Severity Severity `json:"severity"`
	Kind     Kind     `json:"kind"`
	// Service and Dependency say where the problem is. The blame is on Dependency if there is one, and Service is then
	// its caller. If several callers wait for one callee, Service is the callee.
	Service string `json:"service"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Operation is empty if several operations are affected, or if the finding is about the service's calls to
	// Dependency. It is <other> for the rare operations of a service that has too many.
	Operation  string `json:"operation"`
	Dependency string `json:"dependency"`
	// Since and Until are its start and end, to the minute. An ongoing finding has no Until. A finding in one version
	// ends when that version is rolled back.
	Since   int64  `json:"since"`
	Until   int64  `json:"until,omitempty"`
	Title   string `json:"title"`
	Summary string `json:"summary"`
	// Origin is set for slow and failed calls, if it is known. For a wait, Wait may have the mean time between the two
	// spans of a call.
	Origin Origin  `json:"origin,omitempty"`
	Wait   *Change `json:"wait,omitempty"`
	// Down is set if the blamed service sends no spans, or only answers probes.
	Down bool `json:"down,omitempty"`
	// Peer is the queue of a Lag, what a service calls more often, the database of a pool that it waits for, or what
	// one of its versions fails to call.
	Peer string `json:"peer,omitempty"`
	// Statement is what most of the affected calls to a database or a cache run, without its values. It is empty if
	// their statements are affected alike.
	Statement string `json:"statement,omitempty"`
	// StatusCode is the code of a Status.
	StatusCode string `json:"statusCode,omitempty"`
	Harm       *Harm  `json:"harm,omitempty"`
	// Counted is only set for one incident, on request.
	Counted *Counts `json:"counted,omitempty"`
	// Details are the sentences of Summary about the origin, the harm, and the other effects of the incident.
	Details []string `json:"details,omitempty"`
	// Measure says what Before, Now and Series measure: the p50, p95 or p99 duration, the share of "errors" or of a
	// "status", the "rate" of calls a second, the "lag", or the calls "perRequest". A wait is measured at the caller.
	// For a creep, Now and Calls cover the last fifth of the period.
	Measure string  `json:"measure"`
	Before  float64 `json:"before"`
	Now     float64 `json:"now"`
	// Only is set if the change is too small to show in the whole operation. It is the condition for the
	// version, region or pod that Now and Calls cover.
	Only  string `json:"only,omitempty"`
	Calls int64  `json:"calls"` // since the finding began
	// EstimatedFrom is set if the numbers are estimates from sampled spans. It counts the stored ones of Calls.
	EstimatedFrom int64   `json:"estimatedFrom,omitempty"`
	Series        Series  `json:"series"`
	Causes        []Cause `json:"causes"`
	// AttributesCompared is set if the attributes of the affected calls were compared with those of other calls. It is
	// false if spans were unreadable, hidden from the user, or too few. An empty Causes then says nothing.
	AttributesCompared bool `json:"attributesCompared"`
	// Message is the most common error message of the failed calls.
	Message string `json:"message,omitempty"`
	// Suffering lists the services that are slower or fail only because of this finding, most affected
	// first.
	Suffering []string `json:"suffering"`
	// Query is the TraceQL for all calls that the finding covers. Selection is the TraceQL for the affected calls among
	// them. If no attribute has the name of a dependency as its value, they find its calls only in a finding that has
	// causes and examples.
	Query     string `json:"query"`
	Selection string `json:"selection"`
	// Example is an affected call that has Message and the first cause. Normal is a typical call from before the change.
	Example *Example `json:"example,omitempty"`
	Normal  *Example `json:"normal,omitempty"`
	// Baseline is a time to compare with: before the finding, and without earlier incidents of its services. Findings
	// that release 0.4.0 or older has stored lack it.
	Baseline *Interval `json:"baseline,omitempty"`

	// Sidecars has the service for each name under which a sidecar of Services reports.
	Sidecars map[string]string `json:"-"`
	Standing Standing          `json:"-"`
	// Hourly is set if only steps of an hour show the finding.
	Hourly bool `json:"-"`
	// OngoingTitle is set once the finding has ended, for SoFar.
	OngoingTitle string `json:"-"`
	// EndsEnvironment is set if all services of the environment are silent.
	EndsEnvironment bool `json:"-"`

	group *group
	// statementShare is the share of the added bad calls that run Statement.
	statementShare float64
	// statementsAlike is set if there is no Statement because all are affected.
	statementsAlike bool
	// onlyTail is set if the median has changed far less than the percentile in Measure.
	onlyTail bool
	named    []string // of a copy, the result of Services
}

// Standing is the position of a finding in a list. It is comparable between answers.
type Standing struct {
	Rank  int     `json:"rank"`
	Score float64 `json:"score"`
	Above int     `json:"above,omitempty"`
}

// Ended returns the standing of a finding that has ended without being measured again.
func (s Standing) Ended() Standing {
	s.Rank = max(s.Rank, endedRank)
	return s
}

// ByHarm orders findings, the most harmful first.
func ByHarm(a, b *Finding) int {
	return a.standing().compare(b.standing())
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
		for _, n := range f.group.services() {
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

// end returns the end of the last step.
func (s *Series) end() int64 { return s.Start + s.Step*int64(len(s.Values)) }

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

// Period is the time from Start up to End.
type Period struct{ Start, End time.Time }

// Request asks for the findings that overlap the time from Start to End. One that goes on after End is reported
// as ongoing, as it was then.
type Request struct {
	Start, End time.Time
	// Now is the time up to which spans may exist, if that is after End.
	Now time.Time
	// Service, if set, keeps only the findings that are about this service or affect it.
	Service string
	// Causes enables reading spans, which is needed for causes, examples, harm, status codes, the origin of a
	// change without span kinds, and changes that show only in one version, region or pod.
	Causes bool
	// CausesBy, if set, is when the search for causes and examples ends. Findings that have none by then stay without.
	CausesBy time.Time
	// Environment is that of the source's spans.
	Environment Environment
	// Rules decide the roles of spans.
	Rules traffic.Rules
	// Count, if set, is a finding whose new form gets Counted. It needs Causes.
	Count *Finding

	// The other fields are for a caller that knows some of the findings already.

	// Gaps, if not empty, are the only parts of the range in which findings are looked for. They are sorted, and do
	// not overlap. A finding is followed beyond its gap.
	Gaps []Period
	// Ongoing are findings that may still go on at End, or have just ended. They would otherwise become their own baseline.
	Ongoing []*Finding
	// SkipHourly leaves out the ongoing findings that only steps of an hour show.
	SkipHourly bool
	// Followed is the End of the last request, if the caller has kept its findings and will ask again. An incident
	// in Ongoing that had ended by then is left out until its Aftermath has passed, which gives it its final form.
	Followed time.Time
	// Checked is set if the answer at Followed was not Unchecked. No traces are then read again for a faint change
	// that they did not confirm.
	Checked bool
}

// Answer lists the most harmful findings first; see group.rank.
type Answer struct {
	Findings     []*Finding
	Completeness storage.Completeness
	// Lacks describes what is missing because of a limit or an error.
	Lacks Lacks
	// Unchecked is set if a limit or an error may have left the traces of a faint change unread.
	Unchecked bool
	// Failed has the environments whose detection has not finished, and why. Package incidents sets it.
	Failed map[string]error
	// Strangers has the services in which traces show trouble, and whose spans the source lacks.
	Strangers []Stranger
}

// MaxFindings limits the findings of an Answer.
const MaxFindings = 20

// Cut keeps MaxFindings findings, in their order. The least severe go first, because the harm of an outage is still
// small when it begins. One that is ongoing and not Minor never goes for one that has ended, or it would page nobody.
func (a *Answer) Cut() {
	if len(a.Findings) <= MaxFindings {
		return
	}
	kept := slices.Clone(a.Findings)
	isUrgent := func(f *Finding) bool { return f.Until == 0 && f.Severity != Minor }
	listsort.Stable(kept, func(a, b *Finding) int {
		return cmp.Or(listsort.FalseFirst(!isUrgent(a), !isUrgent(b)), b.Severity.compare(a.Severity))
	})
	a.Findings = slices.DeleteFunc(a.Findings, func(f *Finding) bool { return !slices.Contains(kept[:MaxFindings], f) })
	a.Lacks.Add(NewLack(LackMoreFindings, "there are more than these %d findings", MaxFindings).Because("ask for one service, or a shorter range"))
}

// finder answers one request.
type finder struct {
	source spans.Counter
	tenant tenant.ID
	*Answer

	request  Request
	from, to rollups.Minute // of the request
	looked   map[window][]*group
	// partialReads counts the answers of rollups that lacked a source.
	partialReads int
}

// Find answers a request. It fails only if the newest rollups cannot be read. Other failures are reported in
// Answer.Lacks.
func Find(ctx context.Context, source spans.Counter, id tenant.ID, r Request) (*Answer, error) {
	all := minutesOf(Period{r.Start, r.End})
	f := &finder{source: source, tenant: id, Answer: &Answer{Findings: []*Finding{}}, request: r, from: all.from, to: all.to, looked: map[window][]*group{}}
	groups, err := f.incidents(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		if f.wants(g) && !f.mayBeUnread(g) {
			found := g.finding()
			found.Standing, found.Hourly = Standing{g.standing.rank, g.score, g.above}, g.line.step > 1
			f.Findings = append(f.Findings, found)
		}
	}
	listsort.Stable(f.Findings, ByHarm)
	f.Cut()
	f.measure(ctx)
	for _, found := range f.Findings {
		if r.Causes {
			f.addCauses(ctx, found)
		}
		if r.Count != nil && found.Incident == r.Count.Incident && found.Harm != nil {
			found.Counted = f.count(ctx, found.group)
		}
		found.OngoingTitle = ongoingTitle(found)
		found.Details = details(found)
		found.Summary = summary(found, r.End)
	}
	return f.Answer, nil
}

// detect returns the episodes in a timeline. withAttributes lets it read all spans of the last steps.
func (f *finder) detect(ctx context.Context, line *timeline, withAttributes bool) (*fleet, []*episode, error) {
	fleet, err := f.readScreened(ctx, line, withAttributes)
	if err != nil {
		return nil, nil, err
	}
	episodes, err := fleet.episodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	if withAttributes && len(fleet.subjects) > 0 {
		more, err := f.partEpisodes(ctx, fleet, episodes)
		if err != nil {
			f.Lacks.Add(NewLack(LackCheckFailed, "versions, regions and pods were not judged one by one").Because(Reason(ctx, err)))
		}
		codes, err := f.statusEpisodes(ctx, fleet)
		if err != nil {
			f.Lacks.Add(NewLack(LackCheckFailed, "status codes were not checked").Because(Reason(ctx, err)))
		}
		episodes = slices.DeleteFunc(episodes, func(e *episode) bool { return e.catchAll && e.isFall() })
		episodes = slices.Concat(episodes, more, codes)
	}
	f.reportGuesses(fleet)
	fleet.noteUnrest(episodes)
	return fleet, fleet.withoutRepeats(episodes), nil
}

// groupsOf folds episodes into incidents.
func (f *finder) groupsOf(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*group {
	// An environment that only the hours show as silent, and that has not returned, has more likely been retired.
	episodes = slices.DeleteFunc(episodes, func(e *episode) bool { return e.everything && e.ongoing && fl.line.step > 1 })
	episodes = f.withoutMoved(ctx, fl, episodes)
	suspects := 0
	if withTraces {
		suspects = maxSuspects
	}
	few := withFewSuspects(episodes, suspects)
	if withTraces && len(few) < len(episodes) {
		f.Unchecked = true
	}
	episodes, cut := fl.relevant(few)
	if cut {
		f.Unchecked = true
		f.Lacks.Add(NewLack(LackIncidentLimit, "so much is wrong that only the %d clearest changes were looked at", maxEpisodes))
	}
	fl.cleanBaselines(episodes)
	fl.guessOrdinary(episodes)
	if episodes = f.withoutBursts(ctx, fl, f.withoutUsual(ctx, fl, episodes), withTraces); withTraces {
		var err error
		episodes, err = f.trace(ctx, fl, episodes)
		if err != nil {
			f.Unchecked = true
			f.Lacks.Add(NewLack(LackCheckFailed, "no traces show where the findings arise").Because(Reason(ctx, err)))
		}
	}
	episodes = withoutOrdinary(withFewSuspects(episodes, 0))
	f.noteStrangers(episodes)
	episodes = fl.linked(episodes)
	if withTraces {
		if err := f.markOwnVersions(ctx, fl, episodes); err != nil {
			f.Lacks.Add(NewLack(LackCheckFailed, "failed calls to dependencies were not compared by version").Because(Reason(ctx, err)))
		}
	}
	return f.withEndings(ctx, fl, fl.fold(episodes))
}

// search returns the newest traces of a selection in a period.
func (f *finder) search(ctx context.Context, p period, s spans.Selection) ([]traceql.TraceMatch, error) {
	s.Within = storage.TimeRange{Start: p.from, End: p.to}
	found, err := spans.Reader{Source: f.source, Tenant: f.tenant, OnRead: f.addCompleteness}.First(ctx, s)
	if err != nil {
		return nil, err
	}
	return found.Traces, nil
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.Completeness = storage.MergeCompleteness(&f.Completeness, c)
}

// Reason returns an error text that is safe to show to any user. Only errors that reject the request are
// certain not to reveal hidden data.
func Reason(ctx context.Context, err error) string {
	var refused *traceql.RequestError
	var own interface{ HTTPStatus() int }
	switch {
	case ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded): // a step may have a deadline of its own
		return "the query ran out of time, so use a shorter time range, or raise frontend.query_timeout"
	case errors.As(err, &refused) || errors.As(err, &own) && own.HTTPStatus() < http.StatusInternalServerError:
		return err.Error()
	}
	return "spans could not be read"
}
