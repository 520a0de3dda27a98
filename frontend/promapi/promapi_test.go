package promapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// stub has three spans of two services in the first step of every request.
type stub struct {
	frontend.TraceQL
	complete storage.Completeness
	before   func(context.Context) error
	searched []*traceql.MetricsRequest
}

func (s *stub) Rollups(ctx context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if s.before != nil {
		if err := s.before(ctx); err != nil {
			return nil, err
		}
	}
	a := &rollups.Answer{Completeness: s.complete}
	for i, name := range []string{"a", `"b"`} {
		a.Series = append(a.Series, rollups.Series{Service: name, Points: []rollups.Point{{Minute: r.From, Calls: float64(i + 1)}}})
	}
	return a, nil
}

func (s *stub) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	s.searched = append(s.searched, r)
	return &traceql.MetricsAnswer{Completeness: traceql.Completeness{Completeness: s.complete}}, nil
}

func newAPI(s *stub, shared frontend.Options, o Options) http.Handler {
	o.Now = func() time.Time { return time.Unix(1_700_000_040, 0) }
	return New(frontend.DefaultConfig(), s, shared, o)
}

// ask sends parameters in the URL or as a form. They are written as people read them, with | between them.
func ask(h http.Handler, method, route, parameters string) *httptest.ResponseRecorder {
	v := url.Values{}
	for p := range strings.SplitSeq(parameters, "|") {
		if name, value, ok := strings.Cut(p, "="); ok {
			v.Add(name, value)
		}
	}
	r := httptest.NewRequest(method, "/prometheus/api/v1/"+route+"?"+v.Encode(), nil)
	if method == http.MethodPost {
		r = httptest.NewRequest(method, "/prometheus/api/v1/"+route, strings.NewReader(v.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=UTF-8")
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

const byService = "sum by (service) (increase(traces_spanmetrics_calls_total[1m]))"

func TestAnswers(t *testing.T) {
	h := newAPI(&stub{}, frontend.Options{}, Options{})
	for _, c := range [][3]string{
		{"query", "query=1+1|time=4", `{"resultType":"scalar","result":[4,"2"]}`},
		{"query", "query=\ufeff1e-7 # small\r\n|time=1970-01-01T01:00:04.25+01:00|timeout=1m", `{"resultType":"scalar","result":[4.250,"1e-07"]}`},
		{"query", `query="x"|time=-1.5`, `{"resultType":"string","result":[-1.500,"x"]}`},
		{"query", "query=vector(1) / 0", `{"resultType":"vector","result":[{"metric":{},"value":[1700000040,"+Inf"]}]}`},
		{"query", "query=a:b", `{"resultType":"vector","result":[]},"warnings":["there is no metric a:b: no recording rule that this query can read has that name"]`},
		{"query", "limit=1|query=" + byService, `{"resultType":"vector","result":[{"metric":{"service":"\"b\""},"value":[1700000040,"2"]}]},"warnings":["results truncated due to limit"]`},
		{"query_range", "start=600|end=690|step=1m|query=sum(" + byService + ")", `{"resultType":"matrix","result":[{"metric":{},"values":[[600,"3"],[660,"0"]]}]}`},
		{"query_range", "start=1|end=1.5|step=0.5|query=0/0", `{"resultType":"matrix","result":[{"metric":{},"values":[[1,"NaN"],[1.500,"NaN"]]}]}`},
		{"query_range", "start=1|end=2|step=1|query=vector(0) > 0", `{"resultType":"matrix","result":[]}`},
		{"series", `match[]=traces_spanmetrics_calls_total{service="a"}|match[]=up|start=-292273086-05-16T16:47:06Z|end=292277025-08-18T07:12:54.999999999Z`,
			`[{"__name__":"traces_spanmetrics_calls_total","service":"a","span_kind":"SPAN_KIND_UNSPECIFIED","status_code":"STATUS_CODE_UNSET"}]`},
		{"labels", "match[]=traces_spanmetrics_latency_bucket|start=-62135596800|end=9223309901257.974", `["__name__","environment","le","operation","service","service_namespace","span_kind","span_name","status_code"]`},
		{"label/service/values", "", `["\"b\"","a"]`},
		{"label/U__span__kind/values", "", `["SPAN_KIND_UNSPECIFIED"]`},
		{"label/job/values", "", `[]`},
		{"query_exemplars", "query=up", `[]`},
		{"metadata", "metric=traces_spanmetrics_latency", `{"traces_spanmetrics_latency":[{"type":"histogram","help":"How long spans took.","unit":"seconds"}]}`},
		{"metadata", "limit=0", `{}`},
		{"rules", "", `{"groups":[]}`},
	} {
		for _, method := range []string{"GET", "POST"} {
			w := ask(h, method, c[0], c[1])
			if method == "POST" && (c[0] == "metadata" || c[0] == "rules") {
				if w.Code != http.StatusMethodNotAllowed { // then Grafana tries GET
					t.Errorf("POST %s: %d", c[0], w.Code)
				}
			} else if want := `{"status":"success","data":` + c[2] + "}"; w.Code != 200 || strings.TrimSpace(w.Body.String()) != want || w.Header().Get("Content-Type") != "application/json" {
				t.Errorf("%s %s %s: %d %s, want %s", method, c[0], c[1], w.Code, w.Body, want)
			}
		}
	}
}

func TestErrors(t *testing.T) {
	cfg := limits.DefaultConfig()
	cfg.Query.MaxRange = time.Hour
	of, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s, reg := &stub{}, prometheus.NewRegistry()
	h := newAPI(s, frontend.Options{Limits: of, Metrics: frontend.NewMetrics(reg)}, Options{})
	check := func(w *httptest.ResponseRecorder, code int, want string) {
		t.Helper()
		if w.Code != code || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%d %.200s, want %d %s", w.Code, w.Body, code, want)
		}
	}
	for _, c := range [][3]string{
		{"query", "", "query: unknown position: parse error: no expression found"},
		{"query", "query=rate(x[$__range])", "query: 1:"},
		{"query", "query=1|time=1700000000000", "time: \\\"1700000000000\\\" is centuries away"},
		{"query", "query=1|time=NaN", "time: "},
		{"query", "query=1|time=yesterday", "time: "},
		{"query", "query=1|limit=-1", "limit: "},
		{"query", "query=1|timeout=-1", "timeout: "},
		{"query_range", "query=1|end=2|step=1", "start: is required"},
		{"query_range", "query=1|start=3|end=2|step=1", "end: is before"},
		{"query_range", "query=1|start=1|end=2|step=0.0001", "step: want 1ms"},
		{"query_range", "query=1|start=1|end=20000|step=1", "step: 1s makes more than 11000"},
		{"query_range", "query=x[1m]|start=1|end=2|step=1", "query: invalid expression type"},
		{"series", "", "match[]: is required"},
		{"series", `match[]={a=""}`, "match[]: "},
		{"labels", "match[]=sum(x)", "match[]: "},
		{"labels", "start=1700000000000", "start: "},
		{"query_exemplars", "query=(", "query: "},
		{"query", `query=x{a="`, "query: 1:"},
		{"query", "query=1" + strings.Repeat("+1", 2001), "query: has more than 2000 operators"},
		{"query_range", "start=1|end=2|step=1|query=" + strings.Repeat("(", 2001), "query: has more than 2000 operators"},
		{"query_exemplars", "query=" + strings.Repeat("-", 2001), "query: has more than 2000 operators"},
	} {
		check(ask(h, "POST", c[0], c[1]), 400, `{"status":"error","errorType":"bad_data","error":"parameter `+c[2])
	}
	check(ask(h, "GET", "query_range", "start=0|end=3660|step=60|query="+byService), 400, "limits.query.max_range")
	check(ask(h, "GET", "labels", "start=0|end=3660"), 400, "limits.query.max_range")
	if n, err := testutil.GatherAndCount(reg, "clew_frontend_queries_refused_total"); n != 1 {
		t.Errorf("refusals are not counted: %v", err)
	}
	check(ask(h, "GET", "query", "query="+byService+" + on () "+byService), 422, `"errorType":"execution"`)
	check(ask(h, "POST", "query", "query=1"+strings.Repeat("+1", 40_000)), 414, "frontend.max_url_bytes")
	post := func(kind string, body io.Reader) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("POST", "/prometheus/api/v1/query?time=1&query=7", body), httptest.NewRecorder()
		r.Header.Set("Content-Type", kind)
		h.ServeHTTP(w, r)
		return w
	}
	const form = "application/x-www-form-urlencoded"
	check(post("application/json", strings.NewReader(`{"query":"1"}`)), 415, "must be a form")
	check(post(form, strings.NewReader("query=5%2")), 400, "--data-urlencode")
	check(post(form, strings.NewReader("\ufeffquery=5&time=2\r\n")), 200, `[2,"5"]`)
	check(post("", nil), 200, `[1,"7"]`)

	s.before = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	check(ask(h, "GET", "query", "timeout=0.001|query="+byService), 504, `"errorType":"timeout","error":"no answer within the parameter timeout`)
	s.before = func(context.Context) error { return errors.New("the store is away") }
	check(ask(h, "GET", "query", "query="+byService), 500, `"errorType":"internal","error":"the store is away"`)
	check(ask(newAPI(s, frontend.Options{Multitenancy: true}, Options{}), "GET", "query", "query=1"), 401, "")
}

func TestIncompleteAnswersSaySo(t *testing.T) {
	h := newAPI(&stub{complete: storage.Completeness{SourcesPlanned: 2, Failed: []storage.FailedSource{{Name: "block 7", Reason: "gone"}}}}, frontend.Options{}, Options{})
	for _, route := range []string{"query", "query_range", "query_exemplars", "series", "labels", "label/service/values"} {
		w := ask(h, "GET", route, "start=60|end=120|step=60|match[]=traces_spanmetrics_calls_total|query="+byService)
		if !strings.Contains(w.Body.String(), `"warnings":["incomplete answer: 1 of `) || !strings.Contains(w.Body.String(), ` sources could not be read: block 7 (gone)"]`) || !strings.HasPrefix(w.Header().Get(frontend.CompletenessHeader), "incomplete") {
			t.Errorf("%s: %v %s", route, w.Header(), w.Body)
		}
	}
}

func TestFormIsInTheListOfQueries(t *testing.T) {
	queries, listed := frontend.NewQueries(nil), ""
	s := &stub{before: func(context.Context) error { listed = queries.List()[0].Query; return nil }}
	if ask(newAPI(s, frontend.Options{Queries: queries}, Options{}), "POST", "query", "query="+byService); listed != "/prometheus/api/v1/query?query="+byService {
		t.Errorf("it is listed as %q", listed)
	}
}

func TestRoutesOfOthers(t *testing.T) {
	h := newAPI(&stub{}, frontend.Options{}, Options{Routes: map[string]http.HandlerFunc{"GET /prometheus/api/v1/rules": func(w http.ResponseWriter, r *http.Request) {
		id, _ := tenant.FromContext(r.Context())
		fmt.Fprint(w, id)
	}}})
	if w := ask(h, "GET", "rules", ""); w.Body.String() != string(tenant.Single) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestExemplarsOfLongGraphs(t *testing.T) {
	s := &stub{}
	w := ask(newAPI(s, frontend.Options{MaxMetricsRange: time.Hour}, Options{}), "GET", "query_exemplars", "start=1|end=86400|query="+byService+" / "+byService)
	if len(s.searched) != 1 || s.searched[0].Start != 23*3600e9 || !strings.Contains(w.Body.String(), "exemplars are those of the last 1h") {
		t.Errorf("%s after %+v", w.Body, s.searched)
	}
}

// TestVersion holds what Clew says of the engine to the one that it has.
func TestVersion(t *testing.T) {
	modules, err := os.ReadFile("../../go.mod")
	var major, minor, patch int
	fmt.Sscanf(prometheusVersion, "%d.%d.%d", &major, &minor, &patch)
	if want := fmt.Sprintf("github.com/prometheus/prometheus v0.%d%02d.%d\n", major, minor, patch); err != nil || !strings.Contains(string(modules), want) {
		t.Errorf("go.mod lacks %q: change prometheusVersion; %v", want, err)
	}
	w := ask(newAPI(&stub{}, frontend.Options{Multitenancy: true, Version: "v1.2+dirty"}, Options{}), "GET", "status/buildinfo", "")
	if !strings.Contains(w.Body.String(), `"data":{"version":"`+prometheusVersion+`+clew-v1.2-dirty"`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
