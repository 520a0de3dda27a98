package clewapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/listing"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// defaultListed is the default number of traces in a list.
const defaultListed = 100

// spansForKeys is how many matching spans per trace are inspected to find the keys that matched.
const spansForKeys = 20

// withService is the stage that listedSpanOf needs.
const withService = " | select(resource.service.name)"

// traceList is the answer of a search.
type traceList struct {
	answer
	Traces []listedTrace `json:"traces"`
	// Keys lists the keys under which these traces have the requested tags and values, most frequent
	// first.
	Keys []foundKey `json:"keys"`
	// More is set if the limit was reached, so more traces may match.
	More bool `json:"more"`
}

// listedTrace summarizes a whole trace. RootService and RootOperation are empty if it has no root span.
type listedTrace struct {
	TraceID       string `json:"traceId"`
	RootService   string `json:"rootService,omitempty"`
	RootOperation string `json:"rootOperation,omitempty"`
	// Request is the span by which the trace is known, if that is not the root. It needs the parameter outcomes.
	Request  *request.Summary `json:"request,omitempty"`
	Start    float64          `json:"start"`
	Duration float64          `json:"duration"`
	Spans    int              `json:"spans"`
	// Errors counts the spans with the error status, or with the parameter outcomes those that have failed.
	Errors int `json:"errors"`
	// Orphans counts the spans whose parent is missing.
	Orphans  int             `json:"orphans"`
	Services []listedService `json:"services"`
	// Match is the first matching span, or with sort=slowest-span the longest. It is omitted if the search has no span conditions.
	Match *listedSpan `json:"match,omitempty"`
	// Outcome needs the parameter outcomes.
	Outcome *listing.Outcome `json:"outcome,omitempty"`

	id     trace.ID
	within storage.TimeRange // has the starts of all spans
}

type listedService struct {
	Name   string `json:"name"`
	Spans  int    `json:"spans"`
	Errors int    `json:"errors"`
}

type listedSpan struct {
	SpanID   string  `json:"spanId"`
	Service  string  `json:"service"`
	Name     string  `json:"name"`
	Start    float64 `json:"start"`
	Duration float64 `json:"duration"`
	// Of is the number of matching spans in the trace.
	Of    int          `json:"of"`
	Found []foundValue `json:"found,omitempty"`
}

// foundValue is a key and its value. Keys include their scope, as in span.user.id, event.order and
// span:id.
type foundValue struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type foundKey struct {
	foundValue
	Traces int `json:"traces"`
}

// listRequest says which of the traces that match are wanted.
type listRequest struct {
	within   storage.TimeRange
	limit    int
	slowest  bool
	bySpan   bool // slowest is about the matching spans
	outcomes bool
	only     *traceql.TraceFilter // may be nil
	// counts, if not nil, has the rollups of the matching spans.
	counts listing.Counts
}

// listRequest parses start, end, limit, sort and outcomes. Without an end, the range includes spans with future
// timestamps.
func (a *api) listRequest(v url.Values, t tenant.ID) (l listRequest, err error) {
	start, end, err := a.timeRange(v)
	if err != nil {
		return l, err
	}
	l.within = rangeOf(start, end)
	if v.Get("end") == "" {
		l.within.End = frontend.OpenEnd(l.within.End, end)
	}
	most := a.fe.MaxResults(t)
	if l.limit, err = strconv.Atoi(cmp.Or(v.Get("limit"), strconv.Itoa(defaultListed))); err != nil || l.limit < 1 {
		return l, frontend.BadParam("limit", "%.40q: want a whole number from 1; at most %d count", v.Get("limit"), most)
	}
	l.limit = min(l.limit, most)
	sort := strings.ToLower(v.Get("sort"))
	l.bySpan = sort == "slowest-span"
	l.slowest = sort == "slowest" || l.bySpan
	if !l.slowest && sort != "" && sort != "newest" {
		return l, frontend.BadParam("sort", "%.40q: want newest, slowest or slowest-span", sort)
	}
	l.outcomes, err = frontend.BoolParam(v, "outcomes")
	return l, err
}

func rangeOf(start, end time.Time) storage.TimeRange {
	return storage.TimeRange{Start: uint64(start.UnixNano()), End: uint64(end.UnixNano())}
}

// listTraces fills out with the traces in which one span satisfies all of the TraceQL conditions.
func (a *api) listTraces(ctx context.Context, t tenant.ID, l listRequest, conditions []string, out *traceList) error {
	return a.listSelected(ctx, t, l, filterOf(conditions...), out)
}

// listSelected fills out with the traces in which a TraceQL pipeline selects spans, or with all if it is empty.
func (a *api) listSelected(ctx context.Context, t tenant.ID, l listRequest, pipeline string, out *traceList) error {
	if l.bySpan {
		return a.listLongest(ctx, t, l, cmp.Or(pipeline, "{ }"), out)
	}
	text := "{ }"
	perTrace := 1
	if pipeline != "" {
		text = pipeline + withService
		perTrace = spansForKeys
	}
	if l.slowest {
		text += " | order by duration"
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return fmt.Errorf("search as TraceQL: %w", err)
	}
	found, err := a.q.SearchTraceQL(ctx, t, &traceql.SearchRequest{Query: q, Start: l.within.Start, End: l.within.End, Only: l.only, Limit: l.limit, SpansPerSpanset: perTrace})
	if err != nil {
		return err
	}
	if found.Truncated != "" {
		found.Failed = append(found.Failed, storage.OlderTraces(found.Truncated))
	}
	out.addCompleteness(&found.Completeness.Completeness)
	out.Traces, out.Keys, out.More = make([]listedTrace, len(found.Traces)), keysFound(found.Traces), found.Next != nil
	for i := range found.Traces {
		m := &found.Traces[i]
		out.Traces[i] = listedTraceOf(&m.Summary)
		if set := &m.Spansets[0]; pipeline != "" {
			out.Traces[i].Match = listedSpanOf(&set.Spans[0], set.Matched)
		}
	}
	return nil
}

// listLongest is listSelected in the order of each trace's longest selected span.
func (a *api) listLongest(ctx context.Context, t tenant.ID, l listRequest, pipeline string, out *traceList) error {
	selection := spans.Selection{Query: pipeline + withService, Within: l.within, Sample: l.only}
	hours, err := a.slowestHours(ctx, t, l)
	if err != nil {
		return err
	}
	calls, read, err := listing.LongestIn(ctx, a.listReader(t, out), selection, l.limit+1, hours)
	more := len(calls) > l.limit
	calls = calls[:min(len(calls), l.limit)]
	out.addTruncation(read.Truncated)
	out.Traces = []listedTrace{}
	out.Keys = []foundKey{}
	if err != nil || len(calls) == 0 {
		return err
	}
	places := map[trace.ID]int{}
	within := storage.TimeRange{Start: l.within.End, End: l.within.Start}
	for i, c := range calls {
		places[c.Trace] = i
		within.Start = max(min(within.Start, c.Within.Start), l.within.Start)
		within.End = min(max(within.End, c.Within.End, c.Start+1), l.within.End)
	}
	// The ranking has not seen the short spans, which Of and Keys count too.
	chosen := listRequest{within: within, limit: l.limit, only: spans.ByID(slices.Collect(maps.Keys(places)))}
	err = a.listSelected(ctx, t, chosen, pipeline, out)
	for i, listed := range out.Traces {
		if at, ok := places[listed.id]; ok {
			out.Traces[i].Match = listedSpanOf(&calls[at].SpanMatch, listed.Match.Of)
		}
	}
	slices.SortFunc(out.Traces, func(a, b listedTrace) int { return cmp.Compare(places[a.id], places[b.id]) })
	out.More = more
	return err
}

// slowestHours returns the hours to which listLongest keeps, if any.
func (a *api) slowestHours(ctx context.Context, t tenant.ID, l listRequest) ([]listing.Hour, error) {
	if l.counts == nil {
		return nil, nil
	}
	hours, err := listing.SlowestHours(l.within, l.limit+1, func(r rollups.Request) ([]rollups.Series, error) {
		got, err := a.q.Rollups(ctx, t, &r)
		if err != nil {
			return nil, err
		}
		return got.Series, nil
	}, l.counts)
	if errors.Is(err, errFolded) || errors.As(err, new(*traceql.RequestError)) { // a search has other limits
		return nil, nil
	}
	return hours, err
}

// addOutcomes completes a list, if the request asks for outcomes.
func (a *api) addOutcomes(ctx context.Context, t tenant.ID, l listRequest, out *traceList) error {
	if !l.outcomes || len(out.Traces) == 0 {
		return nil
	}
	matches := map[trace.ID]string{}
	within := out.Traces[0].within
	var services []string
	for _, listed := range out.Traces {
		matches[listed.id] = cmp.Or(listed.Match, &listedSpan{}).SpanID
		within.Start = min(within.Start, listed.within.Start)
		within.End = max(within.End, listed.within.End)
		for _, s := range listed.Services {
			services = append(services, s.Name)
		}
	}
	slices.Sort(services)
	overrules, err := a.overrulesWithin(ctx, t, within, &out.answer, slices.Compact(services)...)
	if err != nil {
		return err
	}
	outcomes, read, err := listing.Outcomes(ctx, a.listReader(t, out), listing.Rules{Derived: a.fe.Derived(t), Overrules: overrules}, matches, within)
	out.addTruncation(read.Truncated)
	for i := range out.Traces {
		out.Traces[i].setOutcome(outcomes[out.Traces[i].id])
	}
	if err != nil {
		return out.unlessRefused(err, "The list does not say which requests have failed")
	}
	err = listing.AddLogged(ctx, a.listReader(t, out), outcomes)
	if err != nil && ctx.Err() == nil {
		out.addTruncation("The list lacks the messages of logged exceptions, which could not be read")
		return nil
	}
	return err
}

// setOutcome also has the errors counted by their outcomes, if all are known. o may be nil.
func (t *listedTrace) setOutcome(o *listing.Outcome) {
	t.Outcome = o
	if o == nil {
		return
	}
	t.Request = o.Request
	if o.Failures == nil {
		return
	}
	t.Errors = 0
	for i := range t.Services {
		t.Services[i].Errors = o.Failures[t.Services[i].Name]
	}
	for _, n := range o.Failures {
		t.Errors += n
	}
}

func (a *api) listReader(t tenant.ID, out *traceList) spans.Reader {
	return spans.Reader{Source: a.q, Tenant: t, MaxTraces: a.fe.MaxResults(t), OnRead: out.addCompleteness}
}

func listedSpanOf(s *traceql.SpanMatch, of int) *listedSpan {
	service, places := placesOf(s)
	return &listedSpan{s.ID.String(), service, s.Name, listedTime(s.Start), listedDuration(s.Start, s.End), of, places}
}

func listedTraceOf(s *storage.Summary) listedTrace {
	t := listedTrace{
		TraceID: s.ID.String(), RootService: s.RootService, RootOperation: s.RootName, Start: listedTime(s.Start), Duration: listedDuration(s.Start, s.End),
		Spans: s.Spans, Errors: s.Errors, Orphans: s.Orphans, id: s.ID, within: storage.TimeRange{Start: s.Start, End: max(s.End, s.End+1)},
	}
	for _, c := range s.Services {
		t.Services = append(t.Services, listedService(c))
	}
	return t
}

// listedTime converts nanoseconds to milliseconds with microsecond precision, which a float64 can hold.
func listedTime(nanos uint64) float64 { return float64(nanos/1e3) / 1e3 }

func listedDuration(start, end uint64) float64 { return float64(end-min(start, end)) / 1e9 }

// placesOf splits a span's selected attributes into its service and the attributes that has() and tag()
// matched.
func placesOf(s *traceql.SpanMatch) (service string, places []foundValue) {
	for _, at := range s.Attributes {
		if at.Name == "service.name" {
			service = at.Value.S
			continue
		}
		if p := (foundValue{at.Name, at.Value.Text()}); !slices.Contains(places, p) {
			places = append(places, p)
		}
	}
	return cmp.Or(service, trace.UnknownService), places
}

// keysFound counts traces by the keys and values that matched in their first spansForKeys matching spans.
func keysFound(traces []traceql.TraceMatch) []foundKey {
	counts := map[foundValue]int{}
	for i := range traces {
		own := map[foundValue]bool{}
		for k := range traces[i].Spansets[0].Spans {
			_, places := placesOf(&traces[i].Spansets[0].Spans[k])
			for _, p := range places {
				own[p] = true
			}
		}
		for p := range own {
			counts[p]++
		}
	}
	keys := make([]foundKey, 0, len(counts))
	for p, n := range counts {
		keys = append(keys, foundKey{p, n})
	}
	slices.SortFunc(keys, func(a, b foundKey) int {
		return cmp.Or(cmp.Compare(b.Traces, a.Traces), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value))
	})
	return keys
}
