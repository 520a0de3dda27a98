package tempoapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// now is when the tests ask.
var now = time.Unix(1_700_003_600, 0)

func asking(ql frontend.TraceQL) *API {
	a := New(frontend.DefaultConfig(), &ft.Querier{Stored: ft.Traces()}, ql, frontend.Options{})
	a.now = func() time.Time { return now }
	return a
}

func TestGoldenTraceQL(t *testing.T) {
	for name, target := range map[string]string{
		"search":           "/api/search?q={}",
		"search-details":   "/api/search?q={}&explain=true",
		"tags":             "/api/search/tags",
		"tags-intrinsic":   "/api/search/tags?scope=intrinsic",
		"tags-v2":          "/api/v2/search/tags",
		"tag-values":       "/api/search/tag/http.method/values",
		"tag-values-v2":    "/api/v2/search/tag/.http.method/values",
		"metrics-range":    "/api/metrics/query_range?q={}|rate()",
		"metrics-instant":  "/api/metrics/query?q={}|rate()",
		"metrics-complete": "/api/metrics/query?q={}|rate()&completeness=true",
		"services":         "/status/services",
	} {
		t.Run(name, func(t *testing.T) {
			w := ft.Get(asking(&ft.TraceQL{}), target)
			if w.Code != 200 || w.Header().Get("Content-Type") != "application/json" {
				t.Fatalf("got %d %s", w.Code, w.Body)
			}
			ft.Golden(t, name, w.Body.Bytes())
		})
	}
}

// The parameters of a search are translated to the right engine request.
func TestSearchRequests(t *testing.T) {
	for parameters, want := range map[string]struct {
		query              string
		start, end         uint64
		limit, spans       int
		continued, explain bool
	}{
		"":                       {"{ true }", 0, 0, 20, 3, false, false},
		"q={.a=1}":               {"{ .a = 1 }", 0, 0, 20, 3, false, false},
		"q={}&limit=5&spss=0":    {"{ true }", 0, 0, 5, 0, false, false},
		"q={}&limit=4000000000":  {"{ true }", 0, 0, 262144, 3, false, false},
		"q={}&start=10&end=20":   {"{ true }", 10e9, 20e9, 20, 3, false, false},
		"start=10&end=20&x=y":    {"{ true }", 10e9, 20e9, 20, 3, false, false},
		"query={}&since=1h":      {"{ true }", uint64(now.UnixNano()) - 3600e9, uint64(now.Add(storage.Ahead).UnixNano()), 20, 3, false, false},
		"q={}&explain=true":      {"{ true }", 0, 0, 20, 3, false, true},
		"service.name=a&limit=2": {`{ .service.name = "a" }`, 0, 0, 2, 3, false, false},
		"q={}&minDuration=10ms":  {"{ true } | { traceDuration >= 10ms }", 0, 0, 20, 3, false, false},
		`tags=a=b+c="d+e"`:       {`{ .a = "b" && .c = "d e" }`, 0, 0, 20, 3, false, false},
		"tags=n=5+error=true":    {`{ (.n = "5" || .n = 5) && status = error }`, 0, 0, 20, 3, false, false},
		"tags=name=GET&maxDuration=1s&minDuration=1ms":               {`{ name = "GET" } | { traceDuration >= 1ms && traceDuration <= 1s }`, 0, 0, 20, 3, false, false},
		"q={}&next=" + cursorAfter("{}", 0, 0):                       {"{ true }", 0, 0, 20, 3, true, false},
		"q={}&start=10&end=20&next=" + cursorAfter("{}", 15e9, 25e9): {"{ true }", 15e9, 25e9, 20, 3, true, false},
	} {
		ql := &ft.TraceQL{}
		w := ft.Get(asking(ql), "/api/search?"+strings.ReplaceAll(parameters, " ", "+"))
		if w.Code != 200 {
			t.Errorf("%s: %d %s", parameters, w.Code, w.Body)
			continue
		}
		r := ql.Search
		if got := r.Query.String(); got != mustParse(want.query).String() || r.Start != want.start || r.End != want.end || r.Limit != want.limit || r.SpansPerSpanset != want.spans || (r.After != nil) != want.continued || r.Explain != want.explain {
			t.Errorf("%s: %s %+v, want %+v", parameters, got, r, want)
		}
	}
}

// cursorAfter continues a search of tenant.Single.
func cursorAfter(query string, start, end uint64) string {
	return encodeCursor(&traceql.Key{Start: 7}, queryHash(tenant.Single, mustParse(query), false, 0), start, end)
}

func mustParse(text string) *traceql.Query {
	q, err := traceql.Parse(text)
	if err != nil {
		panic(err)
	}
	return q
}

func TestMetricsRequests(t *testing.T) {
	const hour = uint64(3600e9)
	at := uint64(now.UnixNano())
	for parameters, want := range map[string]traceql.MetricsRequest{
		"q={}|rate()":              {Start: at - hour, End: at, Exemplars: 100},
		"query={}|rate()&since=2d": {Start: at - 48*hour, End: at, Exemplars: 100},
		"q={}|rate()&start=1700000000&end=1700000060&step=5&exemplars=7&maxSeries=9":         {Start: 1700000000e9, End: 1700000060e9, Step: 5e9, Exemplars: 7, MaxSeries: 9},
		"q={}|rate()&start=1700000000123456789&end=1700000060.5&step=1m":                     {Start: 1700000000123456789, End: 1700000060500000000, Step: 60e9, Exemplars: 100},
		"q={}|rate()&start=2023-11-14T22:13:20Z&end=2023-11-14T23:13:19%2b01:00&exemplars=0": {},
		"q={}|rate()+with(exemplars=3)&exemplars=50":                                         {Start: at - hour, End: at, Exemplars: 3},
		"q={}|compare({status=error})":                                                       {Start: at - hour, End: at},
		"q={}|compare({status=error})&exemplars=2":                                           {Start: at - hour, End: at, Exemplars: 2},
		"q={}|rate()+with(exemplars=false)":                                                  {Start: at - hour, End: at},
	} {
		ql := &ft.TraceQL{}
		w := ft.Get(asking(ql), "/api/metrics/query_range?"+parameters)
		if want.End == 0 {
			if w.Code != 400 {
				t.Errorf("%s: %d", parameters, w.Code)
			}
			continue
		}
		if w.Code != 200 {
			t.Errorf("%s: %d %s", parameters, w.Code, w.Body)
			continue
		}
		got := *ql.Metrics
		if got.Start != want.Start || got.End != want.End || got.Step != want.Step || got.Exemplars != want.Exemplars || got.MaxSeries != want.MaxSeries {
			t.Errorf("%s: %+v, want %+v", parameters, got, want)
		}
	}
}

// Grafana truncates times to seconds, so both ends of a short range are equal. They then mean that whole
// second, over HTTP and gRPC.
func TestOneSecond(t *testing.T) {
	const start, end = 1700000000e9, 1700000001e9
	for _, times := range []string{"start=1700000000&end=1700000000", "start=1700000000.25&end=1700000000.25", "start=1700000000000&end=1700000000", "start=2023-11-14T22:13:20Z&end=1700000000"} {
		ql := &ft.TraceQL{}
		h := asking(ql)
		for _, target := range []string{
			"/api/search?q={}", "/api/search?q={}&since=1h", "/api/search/tags?scope=none", "/api/v2/search/tags?scope=none", "/api/search/tag/a/values?limit=1",
			"/api/v2/search/tag/.a/values?limit=1", "/api/metrics/query_range?q={}|rate()", "/api/metrics/query?q={}|rate()",
		} {
			*ql = ft.TraceQL{}
			if w := ft.Get(h, target+"&"+times); w.Code != 200 {
				t.Errorf("%s&%s: %d %s", target, times, w.Code, w.Body)
				continue
			}
			var from, to uint64
			switch {
			case ql.Search != nil:
				from, to = ql.Search.Start, ql.Search.End
			case ql.Names != nil:
				from, to = ql.Names.Start, ql.Names.End
			case ql.Values != nil:
				from, to = ql.Values.Start, ql.Values.End
			case ql.Metrics != nil:
				from, to = ql.Metrics.Start, ql.Metrics.End
			}
			if from != start || to != end {
				t.Errorf("%s&%s: from %d to %d", target, times, from, to)
			}
		}
	}
}

func TestTagRequests(t *testing.T) {
	for target, want := range map[string]struct{ field, filter string }{ // the first version asks everywhere
		"/api/v2/search/tag/resource.service.name/values":         {"resource.service.name", ""},
		"/api/v2/search/tag/.http.method/values?q={status=error}": {".http.method", "{ status = error }"},
		"/api/v2/search/tag/.a/values?q={status=":                 {".a", ""},
		"/api/v2/search/tag/span.%2522a%2520b%2522/values":        {`span."a b"`, ""},
		"/api/v2/search/tag/.a%2Fb/values":                        {".a/b", ""},
		"/api/v2/search/tag/.a/b/values":                          {".a/b", ""},
		"/api/v2/search/tag/status/values":                        {"status", ""},
		"/api/search/tag/service.name/values":                     {".service.name", ""},
		"/api/search/tag/status.code/values":                      {"status", ""},
	} {
		ql := &ft.TraceQL{}
		w := ft.Get(asking(ql), target)
		if w.Code != 200 {
			t.Errorf("%s: %d %s", target, w.Code, w.Body)
			continue
		}
		filter := ""
		if ql.Values.Filter != nil {
			filter = ql.Values.Filter.String()
		}
		if got := ql.Values.Field.String(); got != want.field || filter != want.filter || ql.Values.Everywhere == strings.HasPrefix(target, "/api/v2/") {
			t.Errorf("%s: %s %s, want %+v", target, got, filter, want)
		}
	}
}

// Invalid parameters are refused by name, and no query runs.
func TestBadParameters(t *testing.T) {
	for target, want := range map[string]string{
		"/api/search?q={.a=}":                                            "parameter q: column 5:",
		"/api/search?q={}|rate()":                                        "parameter q: is a metrics query",
		"/api/search?q={}&tags=a=b":                                      "parameter tags: can't specify tags and q",
		"/api/search?tags=a":                                             "parameter tags: column 1: want key=value",
		"/api/search?tags=a=b+a=c":                                       "parameter tags: column 5: a has been set before",
		`/api/search?tags=a="b`:                                          "parameter tags: column 1:",
		"/api/search?q={}&limit=0":                                       "parameter limit:",
		"/api/search?q={}&limit=-1":                                      "parameter limit:",
		"/api/search?q={}&spss=x":                                        "parameter spss:",
		"/api/search?q={}&start=x":                                       "parameter start:",
		"/api/search?q={}&start=5&end=4":                                 "parameter end:",
		"/api/search?q={}&minDuration=x":                                 "parameter minDuration:",
		"/api/search?q={}&minDuration=2s&maxDuration=1s":                 "parameter maxDuration:",
		"/api/search?q={}&explain=perhaps":                               "parameter explain:",
		"/api/search?q={}&next=AAAA":                                     "parameter next:",
		"/api/search?q={.a=1}&next=" + cursorAfter("{}", 0, 0):           "parameter next:",
		"/api/metrics/query?q={}|rate()&next=" + cursorAfter("{}", 0, 0): "parameter next:",
		"/api/search?q={}&%zz":                                           "parameters:",
		"/api/search/tags?scope=x":                                       "parameter scope:",
		"/api/v2/search/tag/a%20b/values":                                "parameter tagName:",
		"/api/v2/search/tag/status)|select(a/values":                     "parameter tagName:",
		"/api/metrics/query_range":                                       "parameter q: is required",
		"/api/metrics/query_range?q={}":                                  "parameter q: is not a metrics query",
		"/api/metrics/query_range?query={":                               "parameter query: column 2:",
		"/api/metrics/query_range?q={}|rate()&step=0":                    "parameter step:",
		"/api/metrics/query_range?q={}|rate()&step=1us":                  "parameter step:",
		"/api/metrics/query_range?q={}|rate()&end=5&start=6":             "parameter end:",
		"/api/metrics/query_range?q={}|rate()&since=x":                   "parameter since:",
	} {
		w := ft.Get(asking(&ft.TraceQL{}), strings.ReplaceAll(target, " ", "+"))
		if w.Code != 400 || !strings.HasPrefix(w.Body.String(), want) || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
			t.Errorf("%s: %d %q, want 400 %q", target, w.Code, w.Body, want)
		}
	}
	for target, want := range map[string]string{"/api/search?q={%0A.a=}": "line=2; column=4", "/api/search?tags=a": ""} {
		if got := ft.Get(asking(&ft.TraceQL{}), target).Header().Get(frontend.PositionHeader); got != want {
			t.Errorf("%s: the mistake is at %q, want %q", target, got, want)
		}
	}
	if w := ft.Get(asking(&ft.TraceQL{}), "/api/v2/search/tag/a"); w.Code != 404 {
		t.Errorf("a path without values: %d", w.Code)
	}
}

func TestFieldsWithoutSuggestions(t *testing.T) {
	for _, name := range []string{"duration", "trace:id", "span:parentID", "traceDuration"} {
		ql := &ft.TraceQL{}
		w := ft.Get(asking(ql), "/api/v2/search/tag/"+name+"/values")
		if w.Code != 200 || ql.Values != nil || !strings.HasPrefix(w.Body.String(), `{"tagValues":[]`) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}

func TestErrorsOfTheEngine(t *testing.T) {
	for _, tc := range []struct {
		err  error
		code int
	}{
		{errors.New("disk is gone"), 500},
		{&frontend.Error{Code: 422, Msg: "would read 5 GiB"}, 422},
		{&traceql.RequestError{Field: "q", Reason: "too much"}, 400},
	} {
		for _, target := range []string{"/api/search?q={}", "/api/search/tags", "/api/v2/search/tags", "/api/search/tag/a/values", "/api/v2/search/tag/.a/values", "/api/metrics/query_range?q={}|rate()", "/api/metrics/query?q={}|rate()"} {
			if w := ft.Get(asking(&ft.TraceQL{Err: tc.err}), target); w.Code != tc.code {
				t.Errorf("%s: %d %s, want %d", target, w.Code, w.Body, tc.code)
			}
		}
	}
}

// Completeness is reported in headers, and in the JSON only on request, because clients with Tempo's
// schema refuse unknown fields.
func TestCoverage(t *testing.T) {
	w := ft.Get(asking(&ft.TraceQL{}), "/api/search?q={}")
	var c struct {
		Complete       bool
		SourcesPlanned int
		Failed         []struct{ Name, Reason string }
		NewestUnixNano string
	}
	if err := json.Unmarshal([]byte(w.Header().Get(coverageHeader)), &c); err != nil || c.Complete || c.SourcesPlanned != 5 || len(c.Failed) != 1 || c.NewestUnixNano != "1700000000000000000" {
		t.Errorf("%+v, %v", c, err)
	}
	if w.Header().Get(frontend.CompletenessHeader) == "" || strings.Contains(w.Body.String(), "completeness") {
		t.Errorf("headers %v, body %s", w.Header(), w.Body)
	}
	next := w.Header().Get(nextHeader)
	ql := &ft.TraceQL{}
	if w := ft.Get(asking(ql), "/api/search?q={}&next="+next); w.Code != 200 || ql.Search.After == nil || ql.Search.After.ID != ft.ShopID || ql.Search.After.Start != ft.Epoch {
		t.Errorf("next %q: %d %+v", next, w.Code, ql.Search)
	}
}

// inexactCounts answers with distinct counts that have some limits.
type inexactCounts struct {
	ft.TraceQL
	limits traceql.DistinctLimits
}

func (c *inexactCounts) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return &traceql.MetricsAnswer{Distinct: c.limits}, nil
}

func TestAnswerSaysWhyDistinctCountsAreInexact(t *testing.T) {
	for limits, want := range map[traceql.DistinctLimits][2]string{
		{}:                  {`"complete":true`, ""},
		{Approximate: true}: {`"approximate":true`, "500 are estimates"},
		{AtLeast: true}:     {`"atLeast":true`, "there are at least this many"},
	} {
		w := ft.Get(asking(&inexactCounts{limits: limits}), "/api/metrics/query?q={}|count_distinct_over_time(.a)")
		coverage := w.Header().Get(coverageHeader)
		body := w.Body.String()
		isPartial := strings.Contains(body, "PARTIAL")
		if !strings.Contains(coverage, want[0]) || !strings.Contains(body, want[1]) || isPartial != (want[1] != "") {
			t.Errorf("%+v: %s, %s", limits, coverage, body)
		}
	}
}

// These are Kiali's requests, and the response fields that its client assumes to exist.
func TestSearchSatisfiesKiali(t *testing.T) {
	const q = `{ .service.name = "productpage.ns"  && .http.status_code != "200"   } && {  } | select(status, .service_name, .node_id, .component, .upstream_cluster, .http.method, .response_flags, .istio.destination_workload, .istio.destination_namespace, .istio.destination_instance_name, .istio.destination_canonical_service, .istio.source_workload, .istio.source_namespace, .istio.source_instance_name, .istio.source_canonical_service, resource.hostname, name)`
	ql := &ft.TraceQL{}
	w := ft.Get(asking(ql), "/api/search?"+url.Values{"q": {q}, "start": {"1699996400"}, "end": {"1700000000"}, "limit": {"100"}, "minDuration": {"10ms"}, "spss": {"10"}}.Encode(), "Accept", "application/json", "Content-Type", "application/json")
	var got struct {
		Traces []struct {
			TraceID, RootServiceName, RootTraceName, StartTimeUnixNano string
			DurationMs                                                 int
			SpanSet                                                    struct {
				Spans []struct {
					SpanID, StartTimeUnixNano, DurationNanos string
					Attributes                               []struct {
						Key   string
						Value struct{ StringValue string }
					}
				}
				Matched int
			}
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%d %s: %v", w.Code, w.Body, err)
	}
	if len(got.Traces) != 2 || ql.Search.SpansPerSpanset != 10 || ql.Search.Limit != 100 {
		t.Errorf("%d traces, asked for %+v", len(got.Traces), ql.Search)
	}
	status := ""
	for _, tr := range got.Traces {
		if len(tr.SpanSet.Spans) == 0 || len(tr.TraceID) != 32 {
			t.Fatalf("a trace without spans: %+v", tr)
		}
		for _, a := range tr.SpanSet.Spans[0].Attributes {
			status += a.Value.StringValue
		}
	}
	if !strings.Contains(status, "error") {
		t.Errorf("states are no strings: %q", status)
	}
}

func FuzzParameters(f *testing.F) {
	for _, s := range []string{"search?q={}&limit=1", "search?tags=a=b", "search?=0", "search?a.b=1", "search?next=AA", "v2/search/tag/.a/values?q={", "metrics/query_range?q={}|rate()&start=1&end=2&step=1", "search/tags?scope=span", "metrics/query?query={}|rate()"} {
		f.Add(s)
	}
	h := asking(&ft.TraceQL{})
	f.Fuzz(func(t *testing.T, s string) {
		u, err := url.Parse("http://clew/api/" + s)
		if err != nil || u.Host != "clew" {
			return
		}
		if w := ft.Get(h, u.String()); w.Code >= 500 || w.Code == 400 && !strings.HasPrefix(w.Body.String(), "parameter") {
			t.Fatalf("%q: %d %s", s, w.Code, w.Body)
		}
	})
}

func TestAnEstimatedDistinctCountIsNoLowerBound(t *testing.T) {
	got := frontend.DistinctMessage(traceql.DistinctLimits{Approximate: true, AtLeast: true})
	if strings.Contains(got, "at least") || !strings.Contains(got, "sampled") {
		t.Errorf("the message must name the sampling and promise no bound: %s", got)
	}
}
