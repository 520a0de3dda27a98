package zipkinapi

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	zipkin "github.com/openzipkin/zipkin-go/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// sent is what Zipkin's clients send: a call from web to shop, which both report under one
// ID, and one from shop to a database that reports nothing.
const sent = `[
	{"traceId":"5b4c3d2e1f001199","id":"0000000000000001","kind":"CLIENT","name":"get /Cart","timestamp":1700000000000000,"duration":30000,
	 "localEndpoint":{"serviceName":"web","ipv4":"10.0.0.1"},"remoteEndpoint":{"serviceName":"shop"},"tags":{"http.status_code":"500","error":"no such cart","a=b":"c and d"}},
	{"traceId":"5b4c3d2e1f001199","id":"0000000000000001","kind":"SERVER","name":"get /Cart","timestamp":1700000000001000,"duration":20000,"shared":true,
	 "localEndpoint":{"serviceName":"shop"},"annotations":[{"timestamp":1700000000002000,"value":"cache miss"}]},
	{"traceId":"5b4c3d2e1f001199","id":"0000000000000002","parentId":"0000000000000001","kind":"CLIENT","name":"select","timestamp":1700000000003000,"duration":9000,
	 "localEndpoint":{"serviceName":"shop"},"remoteEndpoint":{"serviceName":"mysql","ipv4":"10.0.0.9","port":3306},"tags":{"rows":"7"}},
	{"traceId":"5b4c3d2e1f001199","id":"0000000000000003","parentId":"0000000000000001","name":"render","timestamp":1700000000013000,"duration":1000,"localEndpoint":{"serviceName":"shop"}}
]`

// engine answers queries over some traces by looking at every span.
type engine struct {
	rollups.Source
	ft.Querier
	data *traceqltest.Data
}

func (e *engine) SearchTraceQL(_ context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return e.data.Search(r), e.Err
}

func (e *engine) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return e.data.Metrics(r), e.Err
}

func (e *engine) TagNames(_ context.Context, _ tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return e.data.TagNames(r), e.Err
}

func (e *engine) TagValues(_ context.Context, _ tenant.ID, r *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return e.data.TagValues(r), e.Err
}

// own is the trace in sent, as it is kept.
func own(t *testing.T) *trace.Trace {
	t.Helper()
	var spans []*zipkin.SpanModel
	if err := json.Unmarshal([]byte(sent), &spans); err != nil {
		t.Fatal(err)
	}
	td, err := zipkinv2.ToTranslator{}.ToTraces(spans)
	if err != nil {
		t.Fatal(err)
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	tr, err := trace.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

func newEngine(t *testing.T, traces ...*trace.Trace) *engine {
	t.Helper()
	e := &engine{Stored: traces, Source: rollupstest.Traces(traces)}
	var all [][]byte
	for _, tr := range traces {
		all = append(all, tr.Wire())
	}
	var err error
	if e.data, err = traceqltest.Read(all...); err != nil {
		t.Fatal(err)
	}
	return e
}

func handler(e *engine, o frontend.Options) http.Handler {
	cfg := frontend.DefaultConfig()
	a := &api{frontend.New(cfg, o), cfg, e, e, func() time.Time { return time.Unix(0, int64(ft.Epoch)).Add(3 * time.Minute) }}
	return a.handler()
}

// get asks, and decodes the answer.
func get[T any](t *testing.T, h http.Handler, target string) (out T) {
	t.Helper()
	w := ft.Get(h, target)
	if w.Code != 200 || w.Header().Get("Content-Type") != "application/json" {
		t.Fatalf("%s: %d %s", target, w.Code, w.Body)
	}
	if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
		t.Fatalf("%s: %v\n%s", target, err, w.Body)
	}
	return out
}

// TestRoundTrip sends spans as Zipkin's clients do, and reads them back.
func TestRoundTrip(t *testing.T) {
	h := handler(newEngine(t, own(t)), frontend.Options{})
	got := get[[]map[string]any](t, h, "/api/v2/trace/5b4c3d2e1f001199")
	var want []map[string]any
	if err := json.Unmarshal([]byte(sent), &want); err != nil {
		t.Fatal(err)
	}
	want[0]["tags"].(map[string]any)["http.response.status_code"] = "500" // as docs/ingest.md says
	for _, list := range [][]map[string]any{got, want} {
		slices.SortFunc(list, func(a, b map[string]any) int { return int(a["timestamp"].(float64) - b["timestamp"].(float64)) })
		for _, s := range list {
			if tags, ok := s["tags"].(map[string]any); ok { // what OTLP says besides
				delete(tags, "otel.status_code")
				if len(tags) == 0 {
					delete(s, "tags")
				}
			}
		}
	}
	for i := range want {
		if i >= len(got) || !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("span %d:\ngot  %v\nwant %v", i, got[min(i, len(got)-1)], want[i])
		}
	}
	if w := ft.Get(h, "/api/v2/trace/1"); w.Code != 404 || strings.TrimSpace(w.Body.String()) != "1 not found" {
		t.Errorf("no trace: %d %s", w.Code, w.Body)
	}
}

// TestShownTagsAreFound searches for the service, the name and each tag of every span, as the API
// shows them. All traces must be found by what they show.
func TestShownTagsAreFound(t *testing.T) {
	td := ptrace.NewTraces()
	trace.Decode(ft.Shop()).CopyTo(td)
	ev := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Events().AppendEmpty()
	ev.SetName("odd")
	ev.Attributes().PutEmptySlice("list").AppendEmpty().SetDouble(math.Inf(1))
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	shop, err := trace.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	traces := []*trace.Trace{shop, ft.Zipkin(), ft.Orphan(), own(t)}
	h := handler(newEngine(t, traces...), frontend.Options{})
	// Of what Clew does not compare as text: docs/query.md names them.
	never := []string{"raw", "user", "odd", "nan", "nothing", "w3c.tracestate", "a=b"}
	asked := 0
	for _, tr := range traces {
		for _, s := range get[[]zipkin.SpanModel](t, h, "/api/v2/trace/"+tr.ID.String()) {
			id := s.TraceID.String()
			ask := func(v url.Values) {
				asked++
				v.Set("serviceName", s.LocalEndpoint.ServiceName)
				found := get[[][]zipkin.SpanModel](t, h, "/api/v2/traces?"+v.Encode())
				if !slices.ContainsFunc(found, func(spans []zipkin.SpanModel) bool { return spans[0].TraceID.String() == id }) {
					t.Errorf("%v does not find trace %s", v, id)
				}
			}
			ask(url.Values{})
			if s.RemoteEndpoint != nil && s.RemoteEndpoint.ServiceName != "" {
				ask(url.Values{"remoteServiceName": {s.RemoteEndpoint.ServiceName}})
			}
			if s.Duration > 0 {
				ask(url.Values{"minDuration": {"1"}, "maxDuration": {"60000"}})
			}
			for _, a := range s.Annotations {
				name, _, _ := strings.Cut(a.Value, "|") // attributes follow
				ask(url.Values{"annotationQuery": {name}})
			}
			for k, v := range s.Tags {
				if slices.Contains(never, k) || strings.HasPrefix(k, "otlp.link.") {
					continue
				}
				ask(url.Values{"annotationQuery": {k + "=" + v}})
				ask(url.Values{"annotationQuery": {" " + k + " and " + k + " = " + v}})
			}
		}
	}
	if asked < 60 {
		t.Errorf("asked only %d times", asked)
	}
}

func TestSearch(t *testing.T) {
	h := handler(newEngine(t, own(t), ft.Shop(), ft.Orphan()), frontend.Options{})
	for query, want := range map[string]int{
		"": 3, "limit=1": 1, "serviceName=": 3, "serviceName=shop": 1, "serviceName=nobody": 0, "spanName=all": 3, "spanName=select": 1,
		"serviceName=web&spanName=select": 0, "serviceName=shop&spanName=select&annotationQuery=" + url.QueryEscape("cache miss"): 1, // of two spans
		"minDuration=25000": 1, "minDuration=10000": 2, "minDuration=10000&maxDuration=25000": 2, "minDuration=31000": 0,
		"annotationQuery=a%3Db": 1, "annotationQuery=a%3Db%3Dc": 0, "annotationQuery=a%3Db%3Dc+and+d": 0,
		"annotationQuery=error": 2, "annotationQuery=rows%3D7": 1, "annotationQuery=rows%3D8": 0, "annotationQuery=error+and+rows": 1,
		"endTs=1700000001000": 2, "endTs=1700000001000&lookback=500": 0, "lookback=61000": 1, "endTs=1700000000000&lookback=1": 2,
		"remoteServiceName=mysql": 1, "remoteServiceName=redis": 0,
	} {
		if got := get[[][]zipkin.SpanModel](t, h, "/api/v2/traces?"+query); len(got) != want {
			t.Errorf("%q: %d traces, want %d", query, len(got), want)
		}
	}
	for target, want := range map[string]string{
		"/api/v2/traces?limit=0": "limit", "/api/v2/traces?limit=x": "limit", "/api/v2/traces?endTs=x": "endTs", "/api/v2/traces?lookback=-1": "lookback",
		"/api/v2/traces?minDuration=0": "minDuration", "/api/v2/traces?minDuration=5&maxDuration=4": "maxDuration", "/api/v2/traces?annotationQuery=" + strings.Repeat("a+and+", 300) + "b": "annotationQuery",
		"/api/v2/trace/xyz": "traceId", "/api/v2/traceMany": "traceIds", "/api/v2/traceMany?traceIds=1": "traceIds", "/api/v2/traceMany?traceIds=1,1": "traceIds",
		"/api/v2/spans": "serviceName", "/api/v2/remoteServices": "serviceName", "/api/v2/autocompleteValues": "key", "/api/v2/dependencies": "endTs",
	} {
		if w := ft.Get(h, target); w.Code != 400 || !strings.HasPrefix(w.Body.String(), "parameter "+want+": ") {
			t.Errorf("%.80s: %d %s", target, w.Code, w.Body)
		}
	}
}

func TestLists(t *testing.T) {
	h := handler(newEngine(t, own(t)), frontend.Options{})
	for target, want := range map[string]string{
		"/api/v2/services": `["shop","web"]`, "/zipkin/api/v2/services": `["shop","web"]`,
		"/api/v2/spans?serviceName=shop":            `["get /Cart","render","select"]`,
		"/api/v2/remoteServices?serviceName=shop":   `["mysql"]`,
		"/api/v2/remoteServices?serviceName=nobody": `[]`,
		"/api/v2/autocompleteValues?key=rows":       `["7"]`,
		// Only the client of web has failed. The graph counts that as an error, and a direct link does not.
		"/api/v2/dependencies?endTs=1700000060000":              `[{"parent":"shop","child":"mysql","callCount":1},{"parent":"web","child":"shop","callCount":1}]`,
		"/api/v2/dependencies?endTs=1700000060000&links=graph":  `[{"parent":"shop","child":"mysql","callCount":1},{"parent":"web","child":"shop","callCount":1,"errorCount":1}]`,
		"/api/v2/dependencies?endTs=1700000060000&links=direct": `[{"parent":"web","child":"shop","callCount":1}]`,
	} {
		if w := ft.Get(h, target); w.Code != 200 || w.Body.String() != want {
			t.Errorf("%s: %d %s, want %s", target, w.Code, w.Body, want)
		}
	}
	if got := get[[]string](t, h, "/api/v2/autocompleteKeys"); !slices.Contains(got, "rows") || !slices.Contains(got, "service.name") || !slices.IsSorted(got) {
		t.Errorf("keys: %q", got)
	}
	many := get[[][]zipkin.SpanModel](t, h, "/api/v2/traceMany?traceIds=1,00000000000000005b4c3d2e1f001199")
	if len(many) != 1 || len(many[0]) != 4 {
		t.Errorf("%d traces of two IDs, one of which is not there", len(many))
	}
	failing := handler(newEngine(t, ft.Shop()), frontend.Options{})
	if w := ft.Get(failing, "/api/v2/dependencies?endTs=1700000060000"); w.Body.String() != `[{"parent":"frontend","child":"cartservice","callCount":1}]` {
		t.Errorf("dependencies: %s", w.Body)
	}
	for _, target := range []string{"/", "/api/v1/services", "/api/v2/", "/zipkin/", "/api/v2/nothing"} {
		if w := ft.Get(h, target); w.Code != 404 {
			t.Errorf("%s: %d", target, w.Code)
		}
	}
}

// TestListsAreFound searches for captured headers, which are lists: by an element, and by the
// text that Zipkin's clients see. Traces with other lists are passed over, however many.
func TestListsAreFound(t *testing.T) {
	var traces []*trace.Trace
	for i := range 30 {
		td := ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "shop")
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID([16]byte{15: byte(i + 1)})
		s.SetSpanID([8]byte{7: 1})
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch + uint64(i)))
		s.SetEndTimestamp(s.StartTimestamp())
		list := s.Attributes().PutEmptySlice("http.request.header.x-id")
		list.AppendEmpty().SetStr("req-" + string(rune('a'+i%10)))
		if i >= 20 {
			list.AppendEmpty().SetStr("again")
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		tr, err := trace.Assemble(b)
		if err != nil {
			t.Fatal(err)
		}
		traces = append(traces, tr)
	}
	h := handler(newEngine(t, traces...), frontend.Options{})
	for query, want := range map[string]int{
		"x-id=req-c": 3, `x-id=["req-c"]`: 2, `x-id=["req-c","again"]`: 1, `x-id=["req-"]`: 0, `x-id=["req-c"] and http.request.header.x-id=again`: 0,
	} {
		for service, of := range map[string]int{"": want, "shop": want, "other": 0} {
			v := url.Values{"annotationQuery": {"http.request.header." + query}, "serviceName": {service}, "limit": {"3"}}
			if got := get[[][]zipkin.SpanModel](t, h, "/api/v2/traces?"+v.Encode()); len(got) != of {
				t.Errorf("%s of service %q: %d traces, want %d", query, service, len(got), of)
			}
		}
	}
}

// TestServer covers the requests that Zipkin's UI and its image make before any query.
func TestServer(t *testing.T) {
	ready := true
	h := handler(newEngine(t), frontend.Options{Multitenancy: true, Ready: func() (string, bool) { return "not ready: alone", ready }})
	for _, prefix := range []string{"", "/zipkin"} {
		got := get[struct {
			QueryLimit, DefaultLookback int
			SearchEnabled               bool
			Dependency                  struct {
				Enabled                     bool
				LowErrorRate, HighErrorRate float64
			}
		}](t, h, prefix+"/config.json")
		if got.QueryLimit != 10 || got.DefaultLookback != 900_000 || !got.SearchEnabled || !got.Dependency.Enabled || got.Dependency.HighErrorRate != 0.75 {
			t.Errorf("%s/config.json: %+v", prefix, got)
		}
	}
	if w := ft.Get(h, "/health"); w.Code != 200 || w.Body.String() != `{"status":"UP","zipkin":{"status":"UP","details":{"Clew":{"status":"UP"}}}}` {
		t.Errorf("/health: %d %s", w.Code, w.Body)
	}
	ready = false
	if w := ft.Get(h, "/health"); w.Code != 503 || !strings.Contains(w.Body.String(), `"DOWN"`) || !strings.Contains(w.Body.String(), "alone") {
		t.Errorf("/health of a process that is not ready: %d %s", w.Code, w.Body)
	}
}

// TestNoName checks that spans without a name add no entry to the list of names.
func TestNoName(t *testing.T) {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", "shop")
	for i, name := range []string{"", "pay"} {
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{byte(i + 1)})
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch))
		s.SetName(name)
		s.Attributes().PutStr("k", name)
		s.Attributes().PutStr("peer.service", name)
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	tr, err := trace.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	h := handler(newEngine(t, tr), frontend.Options{})
	for _, target := range []string{"/api/v2/spans?serviceName=shop", "/api/v2/remoteServices?serviceName=shop", "/api/v2/autocompleteValues?key=k"} {
		if got := get[[]string](t, h, target); !slices.Equal(got, []string{"pay"}) {
			t.Errorf("%s: %q", target, got)
		}
	}
}

func TestTenantsAndErrors(t *testing.T) {
	e := newEngine(t, own(t))
	e.Tenant = "a"
	h := handler(e, frontend.Options{Multitenancy: true})
	for id, want := range map[string]int{"a": 200, "b": 404, "": 401, "a/../b": 400} {
		if w := ft.Get(h, "/api/v2/trace/5b4c3d2e1f001199", tenant.Header, id); w.Code != want {
			t.Errorf("tenant %q: %d, want %d", id, w.Code, want)
		}
	}
	e = newEngine(t)
	e.Completeness = storage.Completeness{SourcesPlanned: 1, Failed: []storage.FailedSource{{Name: "a block", Reason: "gone"}}}
	if w := ft.Get(handler(e, frontend.Options{}), "/api/v2/trace/1"); w.Code != 503 || w.Header().Get(frontend.CompletenessHeader) == "" {
		t.Errorf("a trace that may be elsewhere: %d %s", w.Code, w.Body)
	}
	e.Err = &traceql.RequestError{Field: "q", Reason: "too much"}
	if w := ft.Get(handler(e, frontend.Options{}), "/api/v2/traces"); w.Code != 400 || !strings.Contains(w.Body.String(), "too much") {
		t.Errorf("beyond a limit: %d %s", w.Code, w.Body)
	}
}

func TestParentInLink(t *testing.T) {
	batch := spans.New()
	spans.ChildOf(batch.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(2), Service: "stock"}), spans.ID(7))
	h := handler(newEngine(t, batch.Assemble()...), frontend.Options{})
	if got := get[[]map[string]any](t, h, "/api/v2/trace/0000000000000001"); got[0]["parentId"] != "0000000000000007" {
		t.Errorf("got %v, want the parent 7", got)
	}
}
