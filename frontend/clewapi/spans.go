package clewapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/llm"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// countedPage is the number of traces that are read at a time. It is also the number of spans beyond which a metrics
	// query counts a selection in TraceQL, because each further page evaluates the query again.
	countedPage = 5000
	// searchedForCount is how many spans of a long time range are searched to count a selection in TraceQL.
	searchedForCount = 16_000_000
	// slowestAmong is how many traces of a long time range are read for each listed one, if the slowest come first and
	// TraceQL cannot select them.
	slowestAmong = 10
	// testedPerCounted is how many spans may be tested for each one that may be counted.
	testedPerCounted = 10
	// testedOfTrace limits the spans that are read of one trace.
	testedOfTrace = 20_000
	// maxListedIDs limits the span IDs in the query that lists traces. idsOfPattern of them fit into one of TraceQL's
	// regular expressions.
	maxListedIDs, idsOfPattern = 2000, 200
	// countedTraceBytes is the memory of an entry of spanCount.byTrace, with its copy in listByID.
	countedTraceBytes = 200
)

// spansAnswer counts some spans, and lists their traces.
type spansAnswer struct {
	traceList
	// Start and End are the time that was counted.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Spans counts each span by its weight, as the pages do.
	Spans float64 `json:"spans"`
	// StoredSpans and StoredTraces are what can be opened.
	StoredSpans  int `json:"storedSpans"`
	StoredTraces int `json:"storedTraces"`
	// MoreStored is set if StoredSpans and StoredTraces cover only some of the spans. AtLeast says the same of Spans.
	MoreStored bool `json:"moreStored,omitempty"`
	AtLeast    bool `json:"atLeast,omitempty"`
	// OfStored is set if the list was chosen among StoredTraces only, so that slower traces may be missing.
	OfStored bool `json:"ofStored,omitempty"`
	// Sampled is set if fewer spans are stored than Spans counts, because of sampling or a retention rule.
	Sampled bool `json:"sampled,omitempty"`
	// Values answers the parameter values. It may be missing if no span is selected.
	Values *countedValues `json:"values,omitempty"`
}

// spanCount is the state of a request for the spans behind a count.
type spanCount struct {
	*api
	tenant  tenant.ID
	params  url.Values
	subject subject // set by countCalls
	list    listRequest
	outcome derived.Outcome // empty for all
	most    int             // the number of spans that may be counted one by one
	newest  int             // the number of traces that may be counted, if the range is too long for more
	known   int             // the number of all spans, if the selection has come with it
	account *memory.Account
	out     spansAnswer
	byTrace map[trace.ID]countedTrace
	// among has the traces that a search for TraceQL counts. ofSample is set if it has left out row groups.
	among    *traceql.TraceFilter
	ofSample bool
	// narrow is the pipeline that follows the selection. ofValues asks for its frequent values instead of its traces.
	narrow   string
	ofValues bool
	// named has the first maxListedIDs of the counted spans. Their IDs stand for a selection that TraceQL cannot express.
	named []spans.Counted
}

// countedTrace has the number of a trace's counted spans, and the one that decides its place in the list.
type countedTrace struct {
	first spans.Counted
	spans int
}

// spansOfCount counts the spans behind a number of another route, and lists their traces.
func (a *api) spansOfCount(r *http.Request, t tenant.ID) (answerer, error) {
	ctx, v := r.Context(), r.URL.Query()
	c := &spanCount{api: a, tenant: t, params: v, most: a.cfg.MaxStatementSpans, account: memory.Of(ctx), byTrace: map[trace.ID]countedTrace{}}
	err := c.readParams()
	if err != nil {
		return nil, err
	}
	out := &c.out
	out.Traces, out.Keys, c.among = []listedTrace{}, []foundKey{}, spans.ByHash(1, searchedForCount)
	exact, err := c.count(ctx)
	if err == nil && c.ofValues {
		err = c.addValues(ctx, exact)
		c.forgetCount()
		return out, err
	}
	if err == nil && exact == "" && c.narrow != "" && len(c.named) > 0 {
		err = c.narrowNamed(ctx)
	}
	switch {
	case err != nil:
	case exact == "" && out.StoredSpans > 0:
		err = c.listByID(ctx)
	case exact != "" && (out.StoredSpans > 0 || out.MoreStored):
		c.list.counts = c.subject.counts(ctx, t, v, exact, c.subject.operation, &out.answer)
		err = a.listSelected(ctx, t, c.list, exact, &out.traceList)
	}
	if err == nil && c.ofSample {
		err = c.countListed(ctx)
	}
	if err == nil {
		err = a.addOutcomes(ctx, t, c.list, &out.traceList)
	}
	if err != nil {
		return nil, err
	}
	out.StoredTraces = len(c.byTrace)
	out.OfStored = out.MoreStored && exact == ""
	out.AtLeast, out.Sampled = out.OfStored, math.Round(out.Spans) > float64(out.StoredSpans)
	if c.known > 0 {
		out.Spans, out.AtLeast = float64(c.known), false
	}
	if out.MoreStored && exact != "" {
		err = c.countAll(ctx, exact)
	}
	out.Spans, out.More = math.Round(out.Spans), len(out.Traces) < out.StoredTraces || out.MoreStored
	return out, err
}

// readParams reads what all selections share. The time is rounded as the other routes do it, unless exact is set.
func (c *spanCount) readParams() (err error) {
	c.list, err = c.listRequest(c.params, c.tenant)
	if err != nil {
		return err
	}
	c.outcome, err = outcomeParam(c.params)
	if err != nil {
		return err
	}
	c.narrow, err = givenPipeline(c.params, "narrow")
	if err != nil {
		return err
	}
	c.ofValues, err = frontend.BoolParam(c.params, "values")
	if err != nil {
		return err
	}
	exact, err := frontend.BoolParam(c.params, "exact")
	if err != nil {
		return err
	}
	if !exact {
		w, _, err := c.window(c.params, c.tenant, 0)
		if err != nil {
			return err
		}
		c.list.within.Start, c.list.within.End = uint64(w.From.Time().UnixNano()), uint64(w.To.Time().UnixNano())
	}
	c.list.within.Start = max(c.list.within.Start, 1) // a querier treats 0 as unbounded
	c.out.Start, c.out.End = int64(c.list.within.Start/1e6), int64(c.list.within.End/1e6)
	return nil
}

// count reads the newest spans of the selection, and leaves half of the time for listing them. exact is the TraceQL
// that selects just these spans, if there is any.
func (c *spanCount) count(ctx context.Context) (exact string, err error) {
	ofModels, err := frontend.BoolParam(c.params, "llm")
	if err != nil {
		return "", err
	}
	half, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	switch {
	case c.params.Has("incident"):
		return "", c.countHarmed(ctx) // a part of this count would be of no use
	case c.params.Has("group"):
		err = c.countErrors(half)
	case ofModels:
		err = c.countModelCalls(half)
	default:
		exact, err = c.countCalls(half)
	}
	if err != nil && half.Err() != nil && ctx.Err() == nil {
		c.out.MoreStored = true
		return exact, nil
	}
	return exact, err
}

// countListed counts the spans of the listed traces, if they are more than a sample has had. That is exact if the list
// has all traces.
func (c *spanCount) countListed(ctx context.Context) error {
	out := &c.out
	if out.More && len(out.Traces) <= len(c.byTrace) {
		return nil
	}
	ids := make([]trace.ID, len(out.Traces))
	for i, t := range out.Traces {
		ids[i] = t.id
	}
	c.forgetCount()
	if len(ids) == 0 {
		return nil
	}
	c.among = spans.ByID(ids)
	_, err := c.count(ctx)
	out.MoreStored = out.MoreStored || out.More
	return err
}

func (c *spanCount) forgetCount() {
	clear(c.byTrace)
	c.named = nil
	c.out.Spans = 0
	c.out.StoredSpans = 0
	c.out.MoreStored = false
}

// limitLongRange is for a selection that TraceQL cannot express. Its spans must be read to be tested, and a few of them in
// each row group cost as much as all. So of a long time range it counts only the traces that the list needs.
func (c *spanCount) limitLongRange(ctx context.Context) error {
	long, err := spans.Reader{Source: c.q, Tenant: c.tenant}.IsLong(ctx, c.list.within, searchedForCount)
	if !long {
		return err
	}
	c.newest = c.list.limit
	if c.list.slowest {
		c.newest *= slowestAmong
	}
	return nil
}

// add is a spans.Tally.
func (c *spanCount) add(s spans.Counted) bool {
	t, known := c.byTrace[s.Trace]
	isFull := c.newest > 0 && len(c.byTrace) >= c.newest
	if c.out.StoredSpans >= c.most || !known && (isFull || c.account.Keep(countedTraceBytes) != nil) {
		c.out.MoreStored = true
		return false
	}
	c.out.Spans += s.Weight
	c.out.StoredSpans++
	if len(c.named) < maxListedIDs {
		c.named = append(c.named, s)
	}
	if !known || c.compare(s, t.first) < 0 {
		t.first = s
	}
	t.spans++
	c.byTrace[s.Trace] = t
	return true
}

// countCalls counts the calls of a subject. It returns their TraceQL, unless they are those of one statement.
func (c *spanCount) countCalls(ctx context.Context) (exact string, err error) {
	if c.params.Has("requests") {
		dropEmptyOperation(c.params)
	}
	s, err := c.subjectOf(ctx, c.tenant, c.params, c.params.Has("version"), &c.out.answer)
	if err != nil {
		return "", err
	}
	c.subject = s
	query, err := c.callsQuery(ctx, s)
	if err != nil {
		return "", err
	}
	if c.params.Get("statement") != "" {
		if err := c.limitLongRange(ctx); err != nil {
			return "", err
		}
		matches, fields := statements.Matcher(s.dependency.Kind, c.params.Get("statement"), c.fe.Derived(c.tenant))
		return "", c.countMatches(ctx, query, nil, matches, fields) // the list has the newest of the counted traces
	}
	exact = pipelineOf(query, c.narrow)
	if c.ofValues {
		return exact, nil
	}
	c.most = min(c.most, countedPage-1)
	return exact, c.countMatches(ctx, exact, c.among, anySpan, "kind")
}

func anySpan(*spans.Span) bool { return true }

// countMatches counts those spans of a query that pass a test, which reads the given fields.
func (c *spanCount) countMatches(ctx context.Context, query string, among *traceql.TraceFilter, matches func(*spans.Span) bool, fields string) error {
	_, maxTraces := c.fe.SearchLimits(c.tenant)
	reader := spans.Reader{Source: c.q, Tenant: c.tenant, MaxTraces: maxTraces, OnRead: c.out.addCompleteness}
	selection := spans.Selection{Query: fmt.Sprintf("%s | select(span:weight, %s)", query, fields), Within: c.list.within,
		Sample: among, SpansOfTrace: testedOfTrace, Page: countedPage}
	if c.newest > 0 {
		parsed, err := traceql.Parse(query) // Each reports the error
		selection.BySpan = err == nil && !relatesSpans(parsed.Pipeline)
		selection.OnlyNewest(c.newest)
	}
	tested := 0
	read, err := reader.Each(ctx, &selection, func(_ context.Context, page *traceql.SearchAnswer) error {
		c.ofSample = c.ofSample || page.Sampled
		for i := range page.Traces {
			tested += c.addMatches(&page.Traces[i], matches)
		}
		if c.out.MoreStored || tested > testedPerCounted*c.most {
			return spans.ErrStop
		}
		return nil
	})
	if errors.As(err, new(*spans.QueryError)) {
		return frontend.BadParam("q", "cannot be searched for together with the other parameters: %v", err)
	}
	c.out.MoreStored = c.out.MoreStored || read.Stopped || read.Truncated != "" || c.ofSample && len(c.among.IDs) == 0
	return err
}

// callsQuery narrows the calls of a subject by the parameters q and below.
func (c *spanCount) callsQuery(ctx context.Context, s subject) (string, error) {
	if c.params.Has("requests") {
		return c.requestsQuery(s)
	}
	calls, err := s.calls(c.params)
	if s.dependency.Name == "" && c.params.Get("caller") != "" {
		calls, err = c.edgeCalls(ctx, s)
	}
	if err != nil {
		return "", err
	}
	given, err := givenPipeline(c.params, "q")
	if err != nil {
		return "", err
	}
	exceptFailed, err := frontend.BoolParam(c.params, "exceptFailed")
	if err != nil {
		return "", err
	}
	if exceptFailed && given != "" {
		s.outcome = derived.OutcomeFailed
		given = pipelineOf(given, filterOf("!("+traffic.And(s.withOutcome()...)+")"))
	}
	query := cmp.Or(pipelineOf(given, calls), "{ }")
	above, err := givenPipeline(c.params, "below")
	if above != "" {
		query = fmt.Sprintf("(%s) >> (%s)", above, query)
	}
	return query, err
}

// requestsQuery selects the spans in which the requests of a breakdown with the same parameters begin.
func (c *spanCount) requestsQuery(s subject) (string, error) {
	selected, err := breakdownSelection(s, c.params.Get("q"))
	if err != nil {
		return "", err
	}
	var query string
	switch requests := c.params.Get("requests"); requests {
	case "spans": // a selected span below another one is part of its request
		query = fmt.Sprintf("((%s) !>> (%[1]s))", selected)
	case "traces":
		query = fmt.Sprintf("(((%s) << %s) || (%[1]s | %s))", selected, "{ nestedSetParent < 0 }")
	default:
		return "", frontend.BadParam("requests", "%.40q: want spans or traces", requests)
	}
	having, err := givenPipeline(c.params, "having")
	if having != "" {
		query += " | " + having
	}
	return pipelineOf(query, filterOf(s.withOutcome()...)), err
}

// addMatches counts those spans of a trace that pass a test, and returns how many it has tested.
func (c *spanCount) addMatches(t *traceql.TraceMatch, matches func(*spans.Span) bool) (tested int) {
	for _, set := range t.Spansets {
		tested += len(set.Spans)
		for i := range set.Spans {
			s := spans.Of(&set.Spans[i])
			if matches(&s) {
				c.add(spans.Counted{Trace: t.ID, ID: s.ID, Start: s.Start, End: s.End, Weight: s.Weight})
			}
		}
		c.out.MoreStored = c.out.MoreStored || set.Matched > len(set.Spans)
	}
	return tested
}

func (c *spanCount) countErrors(ctx context.Context) error {
	req, _, err := c.errorsRequest(ctx, c.tenant, c.params, &c.out.answer)
	if err != nil {
		return err
	}
	handled, err := frontend.BoolParam(c.params, "handled")
	if err != nil {
		return err
	}
	req.Start, req.End = time.UnixMilli(c.out.Start), time.UnixMilli(c.out.End)
	if !handled { // those are found in log records
		err = c.limitLongRange(ctx)
	}
	if err != nil {
		return err
	}
	found, total, err := errorgroups.Members(ctx, c.q, c.tenant, req, handled, c.newest, c.add)
	if err != nil {
		return err
	}
	if c.newest > 0 {
		c.known = total
	}
	c.out.addCompleteness(&found.Completeness)
	c.out.MoreStored = c.out.MoreStored || len(found.Cut) > 0
	return nil
}

func (c *spanCount) countModelCalls(ctx context.Context) error {
	if c.outcome == derived.OutcomeOK {
		return frontend.BadParam("outcome", "ok: with llm, want failed, refused or cancelled")
	}
	overrules, err := c.overrulesWithin(ctx, c.tenant, c.list.within, &c.out.answer)
	if err != nil {
		return err
	}
	_, maxTraces := c.fe.SearchLimits(c.tenant)
	reader := genai.Reader{Querier: c.q, Tenant: c.tenant, Rules: c.fe.Derived(c.tenant), MaxTraces: maxTraces, MaxSpans: c.cfg.LLM.MaxSpans, OnRead: c.out.addCompleteness}
	reader.Overrules = overrules
	read, err := reader.Scan(ctx, c.list.within, true, func(s *genai.Span) error {
		names := llm.NamesOf(s)
		for i, dimension := range llm.Dimensions {
			if c.params.Has(dimension) && llm.Key(i, c.params.Get(dimension)) != llm.Key(i, names[i]) {
				return nil
			}
		}
		if s.Call && (s.Outcome == c.outcome || c.outcome == "") {
			c.add(spans.Counted{Trace: s.Trace, ID: s.ID, Start: s.Start, End: s.End, Weight: s.Weight})
		}
		return nil
	})
	c.out.MoreStored = c.out.MoreStored || read.Stopped || read.Truncated != ""
	return err
}

// compare orders spans as the list orders their traces.
func (c *spanCount) compare(a, b spans.Counted) int {
	rank := func(s spans.Counted) uint64 {
		if c.list.slowest {
			return s.End - min(s.Start, s.End)
		}
		return s.Start
	}
	return cmp.Or(cmp.Compare(rank(b), rank(a)), bytes.Compare(a.Trace[:], b.Trace[:]), bytes.Compare(a.ID[:], b.ID[:]))
}

// listByID lists the first traces of the counted spans, for a selection that TraceQL cannot express.
func (c *spanCount) listByID(ctx context.Context) error {
	traces := slices.Collect(maps.Values(c.byTrace))
	slices.SortFunc(traces, func(a, b countedTrace) int { return c.compare(a.first, b.first) })
	var traceIDs []trace.ID
	var spanIDs, conditions []string
	matches := map[string]int{}
	for _, t := range traces[:min(len(traces), c.list.limit, maxListedIDs)] {
		traceIDs, spanIDs = append(traceIDs, t.first.Trace), append(spanIDs, t.first.ID.String())
		matches[t.first.Trace.String()] = t.spans
	}
	for some := range slices.Chunk(spanIDs, idsOfPattern) {
		conditions = append(conditions, fmt.Sprintf("span:id =~ %q", strings.Join(some, "|")))
	}
	c.list.only = spans.ByID(traceIDs)
	err := c.listSelected(ctx, c.tenant, c.list, filterOf(strings.Join(conditions, " || ")), &c.out.traceList)
	for _, t := range c.out.Traces {
		t.Match.Of = max(matches[t.TraceID], 1)
	}
	return err
}
