// Package errorgroups groups exceptions and failed spans by type, message (without numbers and IDs), root
// cause, code location and peer.
//
// A querier counts the errors of the time range (package errorcount). This package then asks for the lookback
// period before the range, to tell new groups from known ones, and reads some traces to tell where errors arose.
// It also adds the exceptions of log records to their spans.
package errorgroups

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is the source of the spans to group. It must also be an errorcount.Source and Stamper, or a call.Runner.
type Querier interface {
	spans.Searcher
	Trace(context.Context, tenant.ID, trace.ID, storage.TimeRange) (*trace.Trace, storage.Completeness, error)
}

// Group holds the errors of one kind.
type Group = errorcount.Group

// Request asks for the errors of spans that start in [Start, End).
type Request struct {
	Start, End time.Time
	// Rules and Overrules say how a span has ended.
	Rules     *derived.Rules
	Overrules traffic.Overrules
	// Outcome may be refused or cancelled, to group the spans with that outcome instead of the errors.
	Outcome derived.Outcome
	// Now is the current time, or zero. End may be later.
	Now time.Time
	// Before is the length of the lookback period before Start. A group that does not occur in it is New.
	// 0 disables the lookback.
	Before time.Duration
	// Service and Group (a group ID) filter the result if they are not empty.
	Service, Group string
	// Namespace, if not nil, filters by service.namespace.
	Namespace *string
	// WithProxies, if not nil, replaces Service and Namespace by all names that a service's spans have.
	WithProxies *traffic.Profile
	// Where, if not empty, is a TraceQL condition that the spans must meet too. It must be an operand of &&, and
	// hold for all spans of a request or for none.
	Where string
	// Part is like Where, but may select some spans of a request. They keep the exceptions that the others have logged.
	Part string
	// Traces, if not nil, has all traces in which Part selects spans. Only their log records are read.
	Traces *traceql.TraceFilter
	// OnlyFailures says that the caller does not use Answer.Handled, which then need not be complete.
	OnlyFailures bool
	// Stacks asks for the stack traces of examples.
	Stacks bool
	// Echoes asks for Group.EchoOf, and for the logged lines of examples without words.
	Echoes bool
	// Apart has the probes whose negated condition is an operand of Part. Queriers prepare for the same request with the
	// condition in that place.
	Apart Probes
	// MaxTraces limits the traces that one search returns. 0 means unlimited.
	MaxTraces int
	// Cache, if not nil, keeps the traces that have logged exceptions for later requests.
	Cache *cache.Cache
}

// Answer lists the groups: new and returned groups first, and by descending frequency within each class.
// Times are Unix milliseconds.
type Answer struct {
	Groups []*Group `json:"groups"`
	// Handled has the exceptions that were logged in requests that have not failed, the most frequent first. They are in no other
	// count, and their state is Unknown. One may have the ID of one of Groups.
	Handled []*Group `json:"handled,omitempty"`
	// HandledCut says what Handled may lack although all other counts are exact.
	HandledCut string `json:"handledCut,omitempty"`
	// Spans is the number of spans with errors that were read.
	Spans int `json:"spans"`
	// EstimatedSpans is the number of spans that those stand for. It is set only if some were sampled.
	EstimatedSpans int `json:"estimatedSpans,omitempty"`
	// Point i of a group starts at Start + i·Step. Step is in seconds.
	Start int64   `json:"start"`
	End   int64   `json:"end"`
	Step  float64 `json:"step"`
	// BeforeStart is the start of the lookback period, which ends at Start.
	BeforeStart int64 `json:"beforeStart"`
	// CountedFrom is set if counting stopped early. Few or no errors before this time were counted.
	CountedFrom int64 `json:"countedFrom,omitempty"`
	// NothingBefore is set if the lookback period has no spans, or only in its last 10 minutes.
	NothingBefore bool `json:"nothingBefore,omitempty"`
	// Untraced is the number of groups of which too few traces were read to tell whether they are propagated errors.
	Untraced int `json:"untraced,omitempty"`
	// Cut has one sentence for each limit that was reached. If it is empty, counts and states are exact.
	Cut []string `json:"cut,omitempty"`

	// LoggedIn has, by group ID, the trace of each span that has exceptions from log records, about the newest first.
	// No query can select those spans.
	LoggedIn map[string][]trace.ID `json:"-"`

	Completeness storage.Completeness `json:"-"`
}

// bounds limit the work and the memory of a request.
type bounds struct {
	groups   int // groups held in memory
	messages int // groups that differ only in their messages and peers
	listed   int // groups in the result
	tallied  int // kinds that one pass ranks
	traced   int // errors whose traces one round of a tracer aims to read
	drawn    int // the fewest spans from which a tracer draws those

	// joinedTraces and joinedSpans limit what is read for the logged exceptions of one time range, and joinedOfTrace
	// the spans and the records of one trace.
	joinedTraces, joinedSpans, joinedOfTrace int
	// scannedRecords is the number of a tenant's log records up to which all are scanned for exceptions.
	scannedRecords int64

	// The rest applies to searches.
	firstPage    int // traces in the first search
	largestPage  int // traces in each later search
	spansOfTrace int
	wholeTraces  int // full traces read to resolve span.unpaired
}

var defaultBounds = bounds{groups: errorcount.MaxGroups, messages: 200, listed: 300, traced: 500, drawn: 250_000, firstPage: 5000, largestPage: 20_000, spansOfTrace: 2000, wholeTraces: 200,
	joinedTraces: 50_000, joinedSpans: 500_000, joinedOfTrace: 20_000, scannedRecords: 1_000_000, tallied: errorcount.MaxTallied}

// finder is the state of a running request.
type finder struct {
	Request
	bounds
	q      Querier
	tenant tenant.ID
	out    Answer
	// regrouped is set if the IDs of the lookback period cannot be compared with those of the range.
	regrouped bool
	// joined has the kinds of the errors of those spans in the range that have exceptions from log records.
	joined map[errorcount.SpanKey][]*errorkind.Class
	// unlike has the IDs of the groups whose type and message do not find all their records.
	unlike map[string]bool
	// handled has the spans in the range that have logged exceptions in successful requests, newest first.
	handled []*joinedSpan
	// hasManyRecords is nil until it is known whether the tenant has more than scannedRecords.
	hasManyRecords *bool
	// hasFarRecords is set if such a tenant has a trace in the range with a logged exception that is not near it.
	hasFarRecords bool
	// tracesShare and examplesShare are what the range and the lookback period together have of Request.Cache.
	tracesShare, examplesShare cacheShare
}

// Find groups the errors for a request. If the deadline of ctx is too close, it returns a partial result
// and says so in Answer.Cut.
func Find(ctx context.Context, q Querier, t tenant.ID, r Request) (*Answer, error) {
	return (&finder{Request: r, bounds: defaultBounds, q: q, tenant: t}).find(ctx)
}

func (f *finder) find(ctx context.Context) (*Answer, error) {
	f.Before = max(min(f.Before, time.Duration(f.Start.UnixNano()-1)), 0) // a querier treats a start of 0 as unbounded
	f.out = Answer{Start: f.Start.UnixMilli(), End: f.End.UnixMilli(), Step: f.step().Seconds(), BeforeStart: f.Start.Add(-f.Before).UnixMilli()}
	req := errorcount.Request{Where: f.narrowed(f.ownErrors()), Start: uint64(f.Start.UnixNano()), End: uint64(f.End.UnixNano()),
		Step: f.step(), Stacks: f.Stacks, Groups: f.groups, Messages: f.messages, Listed: f.listed, Group: f.Group, Apart: f.Apart.Condition}
	if f.Echoes {
		req.BlocksBelow = 2 * searchedSpans // a search takes a sample of more
	}
	c, err := f.countLargest(ctx, req)
	if err != nil {
		return nil, err
	}
	j := c.joiner
	counted := c.answer
	f.noteJoined(j.counted.spans)
	f.report(counted, c.cut)
	groups := append([]*Group{}, counted.Groups...)
	for _, g := range groups {
		if len(f.out.LoggedIn[g.ID]) > 0 {
			f.addLogged(g)
		}
	}
	if f.wantsErrors() {
		f.reportHandled(j.counted.handled.Answer())
	}
	// The first round of traces takes all groups, so it need not wait for their states.
	var t *tracer
	together, ofBoth := errgroup.WithContext(ctx)
	if f.Echoes {
		t = f.newTracer(counted)
		together.Go(func() error {
			t.trace(ofBoth, groups, 1)
			return nil
		})
	}
	together.Go(func() error { return f.classify(ofBoth, groups, counted) })
	if err := together.Wait(); err != nil {
		return nil, err
	}
	for _, g := range groups {
		g.Query = f.queryOf(g)
		g.Finish()
	}
	slices.SortStableFunc(groups, func(a, b *Group) int { return rank(a.State) - rank(b.State) })
	f.out.Groups = groups
	if f.Echoes {
		f.quoteLoggedLines(ctx)
		t.trace(ctx, groups, echoRounds-1)
		t.traceRare(ctx, groups)
		t.setEchoes()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return &f.out, nil
}

// countWith counts the errors of a joiner's request: those that it has joined, and all others.
func (f *finder) countWith(ctx context.Context, j *joiner) (_ *errorcount.Answer, cut []string, err error) {
	req := *j.req
	req.Except = j.counted.except()
	a, cut, err := f.count(ctx, req, j.counted.failed.Part())
	return a, append(cut, j.cut...), err
}

// reportHandled sets Answer.Handled.
func (f *finder) reportHandled(a *errorcount.Answer) {
	for _, g := range a.Groups {
		g.Logged, g.State, g.Since = true, Unknown, g.First
		g.Query = "{ " + f.narrowed(cmp.Or(atSitesOf(g), "true")) + " }"
		g.Finish()
	}
	f.out.Handled = a.Groups
	if a.Unlisted+a.Ungrouped > 0 {
		f.out.Cut = append(f.out.Cut, figure.Sprintf("Of the exceptions in successful requests, only %d groups are listed. Ask for less time, or for one service.", len(a.Groups)))
	}
}

// count counts the errors of a request, and the unanswered requests. parts have the spans of req.Except. cut has a sentence
// for each limit of a search.
func (f *finder) count(ctx context.Context, req errorcount.Request, parts ...*errorcount.Answer) (_ *errorcount.Answer, cut []string, err error) {
	if where := f.unanswered(); where != "" {
		c := newCounter(f, &req)
		if err := c.search(ctx, f.narrowed(where)); err != nil {
			return nil, nil, err
		}
		cut = c.cut()
		parts = append(parts, c.noteStop(c.table.Part()))
		if len(req.Except) == 0 { // any span there leaves the answer unmerged, and req.Where selects none of these
			req.Except = c.last
		}
	}
	req.Refusals = f.refusals()
	req.OfRefusals = f.wantsRefusals()
	a, err := errorcount.Ask(ctx, f.q, f.tenant, &req)
	if err != nil {
		return nil, nil, err
	}
	f.addCompleteness(&a.Completeness.Completeness)
	if len(req.Except) > 0 {
		a, err = errorcount.Merge(&req, append(a.Parts(), parts...))
	}
	return a, cut, err
}

// report sets the totals of the result, and says which limits were reached.
func (f *finder) report(a *errorcount.Answer, cut []string) {
	if f.out.Spans = a.Spans; a.Extra > 0 {
		f.out.EstimatedSpans = errorcount.Weighted(a.Spans, a.Extra)
	}
	if a.Stopped != "" {
		f.out.CountedFrom = a.CountedFrom
		f.out.Cut = append(f.out.Cut, figure.Sprintf("Only the newest %d spans with errors were counted: %s. Ask for less time, or for one service.", a.Spans, a.Stopped))
	}
	f.out.Cut = append(f.out.Cut, cut...)
	f.out.Cut = appendLimit(f.out.Cut, a.Ungrouped, "%d errors are in no group: one answer tells %d kinds apart. Ask for less time, or for one service.", f.groups)
	f.out.Cut = appendLimit(f.out.Cut, a.Unlisted, "%d groups are left out: one answer has the %d most frequent. Ask for less time, or for one service.", f.listed)
}

// step returns the interval between points, in whole milliseconds.
func (f *finder) step() time.Duration {
	return ((f.End.Sub(f.Start)-1)/errorcount.MaxPoints/time.Millisecond + 1) * time.Millisecond
}

// narrowed adds the filters of the request to a condition.
func (f *finder) narrowed(where string) string { return f.inRequests(errorkind.And(where, f.Part)) }

// inRequests is narrowed without Request.Part.
func (f *finder) inRequests(where string) string {
	where = errorkind.And(where, f.Where)
	if f.WithProxies != nil {
		return errorkind.And(f.WithProxies.Spans(), where)
	}
	if f.Namespace != nil {
		where = errorkind.And(where, traffic.InNamespace(*f.Namespace))
	}
	own := "resource.service.name = " + strconv.Quote(f.Service)
	if f.Service == "" || strings.HasPrefix(where, "status = error && "+own) {
		return where
	}
	return errorkind.And(own, where)
}

func (f *finder) reader() spans.Reader {
	return spans.Reader{Source: f.q, Tenant: f.tenant, MaxTraces: f.MaxTraces, OnRead: f.addCompleteness}
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.out.Completeness = storage.MergeCompleteness(&f.out.Completeness, c)
}

// appendLimit appends a sentence if some is positive. The first verb of format receives some.
func appendLimit(cut []string, some int, format string, args ...any) []string {
	if some > 0 {
		return append(cut, figure.Sprintf(format, append([]any{some}, args...)...))
	}
	return cut
}
