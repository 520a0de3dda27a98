package requests

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/listing"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// maxSpansListed limits the spans of each spanset, in a query that lists spans.
const maxSpansListed = 100

// foundTrace is a result of a search.
type foundTrace struct {
	TraceID    string    `json:"traceId"`
	Start      time.Time `json:"start"`
	DurationMs int64     `json:"durationMs"`
	// DurationNanos is exact, while DurationMs is rounded down.
	DurationNanos uint64 `json:"durationNanos,omitempty"`
	RootService   string `json:"rootService"`
	RootName      string `json:"rootName"`
	// Request is the span by which the trace is known, if that is not the root.
	Request *request.Summary `json:"request,omitempty"`
	Spans   int              `json:"spans"`
	// Errors counts the failed spans. Outcome is only set if there are any, or spans with the status error.
	Errors  int              `json:"errors"`
	Outcome *listing.Outcome `json:"outcome,omitempty"`
	// Matched counts the matching spans. Matches has the first of them.
	Matched int         `json:"matched"`
	Matches []foundSpan `json:"matches"`
}

// title returns the service and the operation by which the trace is known.
func (t *foundTrace) title() string {
	if t.Request != nil {
		return t.Request.Service + " " + t.Request.Operation
	}
	return t.RootService + " " + t.RootName
}

type foundSpan struct {
	SpanID     string    `json:"spanId"`
	Name       string    `json:"name"`
	Start      time.Time `json:"start"`
	DurationMs float64   `json:"durationMs"`
	// Attributes has what the query names, including its aggregates.
	Attributes map[string]any `json:"attributes"`
}

// tempoAnswer is the response to a search or a metrics query in Tempo's API.
type tempoAnswer struct {
	Traces []tempoTrace
	Series []struct {
		Labels  tempoAttributes
		Value   number
		Samples []struct {
			TimestampMs int64 `json:",string"`
			Value       number
		}
	}
	Next         string
	Completeness struct {
		SourcesPlanned int
		Failed         []storage.FailedSource
		Replaying      bool
		Truncated      string
		Advice         string
		traceql.DistinctLimits
	}
}

type tempoTrace struct {
	TraceID, RootServiceName, RootTraceName string
	StartTimeUnixNano, DurationNanos        uint64 `json:",string"`
	DurationMs                              int64
	ServiceStats                            map[string]struct{ SpanCount, ErrorCount int }
	SpanSets                                []struct {
		Matched    int
		Attributes tempoAttributes
		Spans      []struct {
			SpanID, Name                     string
			StartTimeUnixNano, DurationNanos uint64 `json:",string"`
			Attributes                       tempoAttributes
		}
	}
}

type tempoAttributes []struct {
	Key   string
	Value tempoValue
}

func (list tempoAttributes) addTo(all map[string]any) map[string]any {
	for _, a := range list {
		all[a.Key] = a.Value.plain()
	}
	return all
}

type tempoValue struct {
	StringValue string
	IntValue    json.Number
	DoubleValue *number
	BoolValue   *bool
	ArrayValue  *struct{ Values []tempoValue }
}

func (v tempoValue) plain() any {
	switch {
	case v.IntValue != "":
		return v.IntValue
	case v.DoubleValue != nil:
		return *v.DoubleValue
	case v.BoolValue != nil:
		return *v.BoolValue
	case v.ArrayValue != nil:
		list := []any{}
		for _, element := range v.ArrayValue.Values {
			list = append(list, element.plain())
		}
		return list
	}
	return v.StringValue
}

// listsSpans reports whether a search has a select(), whose result a list of traces would not show.
func listsSpans(q *traceql.Query) bool {
	return slices.ContainsFunc(q.Pipeline.Stages, func(stage traceql.Stage) bool {
		_, selects := stage.(*traceql.Select)
		return selects
	})
}

func (o *queryFlags) search(ctx context.Context, q *parsedQuery, a *queryAnswer) error {
	v := url.Values{"limit": {strconv.Itoa(cmp.Or(o.limit, defaultTraces))}}
	if listsSpans(q.traceQL) {
		v.Set("spss", strconv.Itoa(maxSpansListed))
	}
	if o.within.End == "" {
		v.Set("end", "0") // a sender's clock may run ahead
	}
	got, err := o.askTempo(ctx, "/api/search", q, v, a)
	if err != nil {
		return err
	}
	if o.hidesOwnTraces(q, got) {
		others := *q
		others.text = fmt.Sprintf("{ !(resource.service.name = %q) } | %s", findings.OwnService, q.text)
		if got, err = o.askTempo(ctx, "/api/search", &others, v, a); err != nil {
			return err
		}
		a.Warnings = append(a.Warnings, "Clew's own traces are left out. Name the service clew in the query to see them.")
	}
	a.Traces, a.More = []foundTrace{}, got.Next != ""
	for _, t := range got.Traces {
		a.Traces = append(a.Traces, t.found())
	}
	if !listsSpans(q.traceQL) || o.output == "json" { // a table of spans has no errors
		o.addOutcomes(ctx, a)
	}
	return nil
}

// hidesOwnTraces reports whether an answer has traces of Clew's own work, for which the user has not asked. The JSON is
// for scripts, and keeps them.
func (o *queryFlags) hidesOwnTraces(q *parsedQuery, got *tempoAnswer) bool {
	if o.output == "json" || strings.Contains(q.text, findings.OwnService) {
		return false
	}
	return slices.ContainsFunc(got.Traces, func(t tempoTrace) bool {
		_, hasOwn := t.ServiceStats[findings.OwnService]
		return hasOwn && len(t.ServiceStats) == 1
	})
}

func (t *tempoTrace) found() foundTrace {
	found := foundTrace{
		TraceID: t.TraceID, Start: timeOf(t.StartTimeUnixNano), DurationMs: t.DurationMs, DurationNanos: t.DurationNanos,
		RootService: t.RootServiceName, RootName: t.RootTraceName, Matches: []foundSpan{},
	}
	for _, s := range t.ServiceStats {
		found.Spans += s.SpanCount
		found.Errors += s.ErrorCount
	}
	for _, set := range t.SpanSets {
		found.Matched += set.Matched
		for _, s := range set.Spans {
			found.Matches = append(found.Matches, foundSpan{
				SpanID: s.SpanID, Name: s.Name, Start: timeOf(s.StartTimeUnixNano), DurationMs: float64(s.DurationNanos) / 1e6,
				Attributes: set.Attributes.addTo(s.Attributes.addTo(map[string]any{})),
			})
		}
	}
	return found
}

func (o *queryFlags) askMetrics(ctx context.Context, q *parsedQuery, a *queryAnswer) error {
	path, v := "/api/metrics/query", url.Values{"maxSeries": {strconv.Itoa(cmp.Or(o.limit, defaultSeries))}}
	if o.step > 0 {
		path += "_range"
		v.Set("step", fmt.Sprint(o.step.Seconds()))
		v.Set("exemplars", "0")
	}
	got, err := o.askTempo(ctx, path, q, v, a)
	if err != nil {
		return err
	}
	a.Series = []series{}
	for _, s := range got.Series {
		one := series{Labels: s.Labels.addTo(map[string]any{})}
		if one.Labels[traceql.LabelError] != nil { // a note of compare(), which has no value
			s.Value = number(math.NaN())
		}
		if o.step == 0 {
			one.Value = &s.Value
		}
		for _, p := range s.Samples {
			one.Points = append(one.Points, point{time.UnixMilli(p.TimestampMs).UTC(), p.Value})
		}
		a.Series = append(a.Series, one)
	}
	return nil
}

// askTempo runs a query in the answer's time range, and notes there what the response lacks.
func (o *queryFlags) askTempo(ctx context.Context, path string, q *parsedQuery, v url.Values, a *queryAnswer) (*tempoAnswer, error) {
	v.Set("q", q.text)
	v.Set("completeness", "true")
	v.Set(frontend.EnvironmentParam, o.environment)
	v.Set("start", a.Start.Format(time.RFC3339Nano))
	v.Set("end", cmp.Or(v.Get("end"), a.End.Format(time.RFC3339Nano)))
	r, err := o.api.Send(ctx, http.MethodGet, o.api.TempoPrefix(ctx)+path+"?"+v.Encode(), typeJSON, nil)
	if err != nil {
		return nil, err
	}
	got := new(tempoAnswer)
	err = decode(r, got)
	if err != nil {
		return nil, err
	}
	a.Language = "traceql"
	a.exactness = exactnessOf(r.Header, got.missing())
	a.Incomplete = cmp.Or(a.Incomplete, got.Completeness.Truncated)
	a.distinct = frontend.DistinctMessage(got.Completeness.DistinctLimits)
	a.Estimated = a.Estimated || a.distinct != ""
	return got, nil
}

// missing says which sources could not be read. The response to a search has no such text.
func (t *tempoAnswer) missing() string {
	c := t.Completeness
	text := frontend.IncompleteMessage(&storage.Completeness{SourcesPlanned: c.SourcesPlanned, Failed: c.Failed, Replaying: c.Replaying})
	for _, more := range []string{c.Truncated, c.Advice} {
		if text != "" && more != "" {
			text += "; " + more
		}
	}
	return text
}
