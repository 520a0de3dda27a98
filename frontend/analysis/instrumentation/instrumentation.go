// Package instrumentation finds what is wrong with the spans of a service, as far as it harms Clew's own answers.
//
//	periods     chooses the time that is checked, so that the cost does not grow with the range
//	search      reads a limited number of spans
//	resource    finds spans without a service name or a version
//	requests    finds the reasons why the requests may not be the true ones
//	totals      counts the spans of each operation, to choose the searches for blind spots
//	failures    searches for requests that count as successful although their spans show a failure
//	evidence    judges the spans of one such trace
//	runs        finds the signs that lie beside a consumer's span
//	clues       knows the events and attributes that speak of a failure
//	hidden      decides whether those requests get a notice, and finds the remedy
//	graphql     finds GraphQL requests that are all one operation, as graphql_names does if they have a span
//	queues      finds consumers without a queue
//	databases   finds statements without a host
//	attributes  guesses from its key what an attribute holds
//	ottl        writes statements for the Collector's transform processor
//	parents     finds spans whose parent has not arrived
//	context     finds calls whose callee began a new trace
//	pairing     matches those calls with those traces, and tests the result against chance
//	request     compares what a client and a server say about a request
//	forwarding  finds calls that began a new trace within a request
//	models      finds calls of language models without token counts
//	words       says what each notice means
//
// A wrong notice is worse than none, so each check stays silent when in doubt. Counts are of stored spans, without
// weights. A probe needs no whole trace, so it is neither an orphan nor a broken call. A service that links its new
// trace to the caller's has not lost its context, and a span that keeps its trace ID but loses its parent ID is not seen.
// Requests are judged by the newest 200 traces.
//
// A blind spot is what a library leaves if it records its work in a way that Clew does not know. The signs of one name no
// library. Each remedy is filled in from the attributes that the spans have.
package instrumentation

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is the source of spans and rollups.
type Querier interface {
	genai.Querier
	rollups.Source
}

// Request names a service, and the time in which its spans start.
type Request struct {
	Service traffic.Service
	Window  servicemap.Window
	Rules   traffic.Rules
	// MaxRange limits the time range of a query that reads spans, and MaxTraces its results. 0 means unlimited.
	MaxRange  time.Duration
	MaxTraces int

	// maxSpans replaces searchedSpans in tests.
	maxSpans float64
	// noRemedies saves the searches for the statements and the entries of notices.
	noRemedies bool
}

// Answer has the notices. Those of one kind are together.
type Answer struct {
	Notices []Notice `json:"notices"`
	// Screened is set if the service is so busy that a check has ended with a sample of its spans. A fault in under 1 % of
	// the requests may then have no notice.
	Screened     bool                 `json:"screened,omitempty"`
	Completeness storage.Completeness `json:"-"`
	// HasSpans is false if there was nothing to check.
	HasSpans bool `json:"-"`
}

// Kind is what a notice is about.
type Kind string

// The kinds of notices.
const (
	NoServiceName      Kind = "no-service-name"
	OneTrace           Kind = "one-trace"
	NoRequests         Kind = "no-requests"
	OneOperation       Kind = "one-operation"
	CountedTwice       Kind = "counted-twice"
	HiddenFailures     Kind = "hidden-failures"
	UnnamedGraphQL     Kind = "unnamed-graphql"
	UnnamedQueue       Kind = "unnamed-queue"
	UnnamedDatabase    Kind = "unnamed-database"
	BrokenContext      Kind = "broken-context"
	UnforwardedHeaders Kind = "unforwarded-headers"
	MissingParent      Kind = "missing-parent"
	NoUsage            Kind = "no-usage"
	UntracedCaller     Kind = "untraced-caller"
	NoVersion          Kind = "no-version"
)

// Notice is one fault of the instrumentation.
type Notice struct {
	Kind Kind `json:"kind"`
	// Title may contain the names of services. Harm and Remedy depend only on Kind, and have code between backticks.
	Title  string `json:"title"`
	Harm   string `json:"harm"`
	Remedy string `json:"remedy"`
	// Count is the number of affected spans or calls that start in [Start, End), in Unix milliseconds. Of is the
	// number of all that could have been affected, where that is known.
	Count int   `json:"count"`
	Of    int   `json:"of,omitempty"`
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Sample is set if a limit has left out a part of the requested range, or if Count is an estimate.
	Sample bool `json:"sample,omitempty"`
	// Caller and Callee are set for BrokenContext.
	Caller string `json:"caller,omitempty"`
	Callee string `json:"callee,omitempty"`
	// Examples has one span, or for BrokenContext that of the caller and that of the callee. For UnforwardedHeaders
	// it has a request and a call. It is empty if retention rules have removed the spans.
	Examples []Example `json:"examples"`
	// Operations has the affected ones, if the notice is not about the whole service.
	Operations []string `json:"operations,omitempty"`
	// Statements are for the Collector's transform processor, and map the spans to the conventions. They have neither a
	// single quote nor a dollar sign, so they can stand between single quotes in its configuration. Each needs its own list
	// `statements` there.
	Statements []string `json:"statements,omitempty"`
	// Roles and Outcomes are entries for `metrics.roles` and `metrics.outcomes` that correct the counts.
	Roles    []string `json:"roles,omitempty"`
	Outcomes []string `json:"outcomes,omitempty"`
	// Dismissals are the entries for `metrics.dismissed_notices` that remove the notice.
	Dismissals []string `json:"dismissals"`

	// names has the span names of Operations.
	names []string
	// seesFailures is set if GraphQL operations lack only their names.
	seesFailures bool
}

// HidesFailuresOf reports whether a notice means that an operation or a span name has failures that Clew does not count. The
// empty name stands for the whole service.
func (n *Notice) HidesFailuresOf(name string) bool {
	isNamed := name == "" || slices.Contains(n.Operations, name) || slices.Contains(n.names, name)
	return isNamed && (n.Kind == HiddenFailures || n.Kind == UnnamedGraphQL && !n.seesFailures)
}

// Example is an affected span.
type Example struct {
	TraceID string `json:"traceId"`
	SpanID  string `json:"spanId"`
	Service string `json:"service"`
	Name    string `json:"name"`
}

func exampleOf(id trace.ID, span trace.SpanID, service, name string) Example {
	return Example{id.String(), span.String(), service, name}
}

// checker is the state of one request.
type checker struct {
	Request
	q      Querier
	tenant tenant.ID
	out    Answer
	// visible is the TraceQL condition for the spans that the user sees whole, and own that for those of the service.
	visible, own string
	// noProbes is the condition for those of own that are no probes.
	noProbes string
	roles    *traffic.Reader
	profile  *traffic.Profile
	recent
	totals totals
}

// Check returns the notices about a service. A namespace-restricted user gets only those that rest on spans of that
// user's namespaces.
func Check(ctx context.Context, q Querier, id tenant.ID, r Request) (*Answer, error) {
	return runChecks(ctx, q, id, r,
		(*checker).checkName, (*checker).checkRequests, (*checker).checkFailures, (*checker).checkGraphQL, (*checker).checkGraphQLNames,
		(*checker).checkQueues, (*checker).checkDatabases, (*checker).checkCallers, (*checker).checkCallees, (*checker).checkForwarding,
		(*checker).checkParents, (*checker).checkModels, (*checker).checkVersion)
}

// CheckFailures is Check for only the notices that may hide failures, without their statements and entries.
// See Notice.HidesFailuresOf.
func CheckFailures(ctx context.Context, q Querier, id tenant.ID, r Request) (*Answer, error) {
	r.noRemedies = true
	return runChecks(ctx, q, id, r, (*checker).checkFailures, (*checker).checkGraphQL)
}

func runChecks(ctx context.Context, q Querier, id tenant.ID, r Request, checks ...func(*checker, context.Context) error) (*Answer, error) {
	c := &checker{Request: r, q: q, tenant: id, out: Answer{Notices: []Notice{}}, visible: visibleSpans(ctx)}
	c.roles = traffic.NewReader(q, r.Rules, r.Window.From, r.Window.To)
	if err := c.roles.Survey(ctx, id, r.Service.Name); err != nil {
		return nil, err
	}
	c.profile = c.roles.Profile(r.Service)
	c.Service = c.profile.Service
	c.own = traffic.And(c.profile.Spans(), c.visible)
	c.noProbes = traffic.And(c.own, c.profile.Except(derived.RoleProbe))
	if err := c.readRecent(ctx); err != nil {
		return nil, err
	}
	if len(c.minutes) == 0 {
		return &c.out, nil
	}
	c.out.HasSpans = true
	if err := c.readTotals(ctx); err != nil {
		return nil, err
	}
	for _, check := range checks {
		if err := check(c, ctx); err != nil {
			return nil, err
		}
	}
	return &c.out, nil
}

func (c *checker) onRead(read *storage.Completeness) {
	c.out.Completeness = storage.MergeCompleteness(&c.out.Completeness, read)
}

// mayLackSpans reports whether a query could not read everything. The absence of a span then proves nothing.
func (c *checker) mayLackSpans() bool { return !c.out.Completeness.Complete() }

// report completes a notice and adds it to the answer, unless it is dismissed.
func (c *checker) report(n Notice, in period) {
	if c.isDismissed(n.Kind, "") {
		return
	}
	for _, operation := range n.Operations {
		n.Dismissals = append(n.Dismissals, c.entry(operation, string(n.Kind)))
	}
	if n.Operations == nil {
		n.Dismissals = []string{c.entry("*", string(n.Kind))}
	}
	n.Start, n.End = int64(in.Start/1e6), int64(in.End/1e6)
	n.Sample = n.Sample || in.shortened
	n.describe()
	c.out.Notices = append(c.out.Notices, n)
}

// isDismissed reports whether the tenant has dismissed a kind of notice for an operation, or for "" in the whole service.
func (c *checker) isDismissed(kind Kind, operation string) bool {
	return isDismissed(c.Rules, c.Service.Name, kind, operation)
}

func isDismissed(rules traffic.Rules, service string, kind Kind, operation string) bool {
	return slices.ContainsFunc(rules.Dismissals, func(d limits.Dismissal) bool {
		return d.Kind == string(kind) && d.Service.Matches(service) && d.Operation.Matches(operation)
	})
}

// entry returns an entry about the service for a list of the tenant's limits. A wildcard stands for a bar, which would end the
// service's name there, and for a dollar sign, with which a span's name could make the file read a variable.
func (c *checker) entry(operation, meaning string) string {
	subject := strings.ReplaceAll(c.Service.Name, "|", "*") + " | " + cmp.Or(operation, "*")
	return strings.ReplaceAll(subject, "${", "*{") + " => " + meaning
}
