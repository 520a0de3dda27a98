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
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// defaultListed is how many traces a list has if the request does not say.
const defaultListed = 100

// spansForKeys is how many spans of a trace are asked where they have what was looked for.
const spansForKeys = 20

// traceList is the answer of a search.
type traceList struct {
	answer
	Traces []listedTrace `json:"traces"`
	// Keys say where these traces have the tags and values that were asked for, the most frequent first.
	Keys []foundKey `json:"keys"`
	// More: the limit is reached, and other traces may match.
	More bool `json:"more"`
}

// listedTrace is a whole trace in one line. Without a root span its two names are missing.
type listedTrace struct {
	TraceID       string          `json:"traceId"`
	RootService   string          `json:"rootService,omitempty"`
	RootOperation string          `json:"rootOperation,omitempty"`
	Start         float64         `json:"start"`
	Duration      float64         `json:"duration"`
	Spans         int             `json:"spans"`
	Errors        int             `json:"errors"`
	Orphans       int             `json:"orphans"`
	Services      []listedService `json:"services"`
	// Match is the first span that fits; it is missing if nothing was asked of spans.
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
	// Of is how many spans of the trace fit.
	Of    int          `json:"of"`
	Found []foundValue `json:"found,omitempty"`
}

// foundValue is a place and what stands there. Keys have their scope: span.user.id, event.order, span:id.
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
}

// listRequest reads start, end, limit and sort. Without an end the range has spans that lie ahead of now.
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

// listTraces puts the traces into out of which one span fits all conditions, which are TraceQL.
func (a *api) listTraces(ctx context.Context, t tenant.ID, l listRequest, conditions []string, out *traceList) error {
	text, spans := "{ }", 1
	if len(conditions) > 0 {
		text, spans = "{ "+strings.Join(conditions, " && ")+" } | select(resource.service.name)", spansForKeys
	}
	if l.slowest {
		text += " | order by duration"
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return fmt.Errorf("search as TraceQL: %w", err)
	}
	found, err := a.ql.SearchTraceQL(ctx, t, &traceql.SearchRequest{Query: q, Start: l.within.Start, End: l.within.End, Limit: l.limit, SpansPerSpanset: spans})
	if err != nil {
		return err
	}
	if found.Truncated != "" {
		found.Failed = append(found.Failed, storage.FailedSource{Name: "older traces", Reason: found.Truncated})
	}
	out.addCompleteness(&found.Completeness.Completeness)
	out.Traces, out.Keys, out.More = make([]listedTrace, len(found.Traces)), keysFound(found.Traces), found.Next != nil
	for i := range found.Traces {
		m := &found.Traces[i]
		out.Traces[i] = listedTraceOf(&m.Summary)
		if set := &m.Spansets[0]; len(conditions) > 0 {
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

// listedTime keeps microseconds, which are exact in a float64.
func listedTime(nanos uint64) float64 { return float64(nanos/1e3) / 1e3 }

func listedDuration(start, end uint64) float64 { return float64(end-min(start, end)) / 1e9 }

// placesOf returns the service of a span, which was selected, and its other attributes: those that has()
// and tag() have found.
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

// keysFound counts traces by where their first spansForKeys spans that fit have what was asked for.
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
