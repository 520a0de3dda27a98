package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// defaultListed is the default number of traces in a list.
const defaultListed = 100

// spansForKeys is how many matching spans per trace are inspected to find the keys that matched.
const spansForKeys = 20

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
	TraceID       string  `json:"traceId"`
	RootService   string  `json:"rootService,omitempty"`
	RootOperation string  `json:"rootOperation,omitempty"`
	Start         float64 `json:"start"`
	Duration      float64 `json:"duration"`
	Spans         int     `json:"spans"`
	Errors        int     `json:"errors"`
	// Orphans counts the spans whose parent is missing.
	Orphans  int             `json:"orphans"`
	Services []listedService `json:"services"`
	// Match is the first matching span. It is omitted if the search has no span conditions.
	Match *listedSpan `json:"match,omitempty"`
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
	within  storage.TimeRange
	limit   int
	slowest bool
	only    *traceql.TraceFilter // may be nil
}

// listRequest parses start, end, limit and sort. Without an end, the range includes spans with future
// timestamps.
func (a *api) listRequest(v url.Values, t tenant.ID) (l listRequest, err error) {
	start, end, err := a.timeRange(v)
	if err != nil {
		return l, err
	}
	l.within = storage.TimeRange{Start: uint64(start.UnixNano()), End: uint64(end.UnixNano())}
	if v.Get("end") == "" {
		l.within.End = frontend.OpenEnd(l.within.End, end)
	}
	most := a.fe.MaxResults(t)
	if l.limit, err = strconv.Atoi(cmp.Or(v.Get("limit"), strconv.Itoa(defaultListed))); err != nil || l.limit < 1 {
		return l, frontend.BadParam("limit", "%.40q: want a whole number from 1; at most %d count", v.Get("limit"), most)
	}
	l.limit = min(l.limit, most)
	sort := strings.ToLower(v.Get("sort"))
	if l.slowest = sort == "slowest"; !l.slowest && sort != "" && sort != "newest" {
		return l, frontend.BadParam("sort", "%.40q: want newest or slowest", sort)
	}
	return l, nil
}

// listTraces fills out with the traces in which one span satisfies all of the TraceQL conditions.
func (a *api) listTraces(ctx context.Context, t tenant.ID, l listRequest, conditions []string, out *traceList) error {
	return a.listSelected(ctx, t, l, filterOf(conditions...), out)
}

// listSelected fills out with the traces in which a TraceQL pipeline selects spans, or with all if it is empty.
func (a *api) listSelected(ctx context.Context, t tenant.ID, l listRequest, pipeline string, out *traceList) error {
	text, spans := "{ }", 1
	if pipeline != "" {
		text, spans = pipeline+" | select(resource.service.name)", spansForKeys
	}
	if l.slowest {
		text += " | order by duration"
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return fmt.Errorf("search as TraceQL: %w", err)
	}
	found, err := a.q.SearchTraceQL(ctx, t, &traceql.SearchRequest{Query: q, Start: l.within.Start, End: l.within.End, Only: l.only, Limit: l.limit, SpansPerSpanset: spans})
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
			s := &set.Spans[0]
			service, places := placesOf(s)
			out.Traces[i].Match = &listedSpan{s.ID.String(), service, s.Name, listedTime(s.Start), listedDuration(s.Start, s.End), set.Matched, places}
		}
	}
	return nil
}

func listedTraceOf(s *storage.Summary) listedTrace {
	t := listedTrace{s.ID.String(), s.RootService, s.RootName, listedTime(s.Start), listedDuration(s.Start, s.End), s.Spans, s.Errors, s.Orphans, nil, nil}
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
	listsort.Sort(keys, func(a, b foundKey) int {
		return cmp.Or(cmp.Compare(b.Traces, a.Traces), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value))
	})
	return keys
}
