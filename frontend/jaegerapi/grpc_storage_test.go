package jaegerapi

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const jsonRange = `"startTimeMin":"2023-11-14T22:00:00Z","startTimeMax":"2023-11-14T23:00:00Z"`

func base64ID(id trace.ID) string { return base64.StdEncoding.EncodeToString(id[:]) }

func getTraces(ids ...trace.ID) string {
	var list []string
	for _, id := range ids {
		list = append(list, `{"traceId":"`+base64ID(id)+`","startTimeHint":"0001-01-01T00:00:00Z"}`) // how Jaeger says "no time"
	}
	return `{"traceIds":[` + strings.Join(list, ",") + `]}`
}

func wireOf(t *testing.T, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// chunks checks that each message has spans of exactly one trace, and returns them.
func chunks(t *testing.T, messages []proto.Message) (out []*trace.Trace) {
	t.Helper()
	for _, m := range messages {
		all, err := trace.AssembleAll(wireOf(t, m))
		if err != nil || len(all) != 1 {
			t.Fatalf("a chunk has %d traces: %v", len(all), err)
		}
		out = append(out, all[0])
	}
	return out
}

// wantAnswer checks that a method sends one message, which equals want in JSON.
func (c *caller) wantAnswer(t *testing.T, method, request, want string) {
	t.Helper()
	got, err := c.ask(t, protoName(method), request)
	if err != nil || len(got) != 1 {
		t.Fatalf("%s %s: %d answers, %v", method, request, len(got), err)
	}
	m := got[0].ProtoReflect().New().Interface()
	if err := protojson.Unmarshal([]byte(want), m); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(got[0], m) { // also compares fields that the schema lacks
		t.Errorf("%s %s:\ngot  %v\nwant %v", method, request, got[0], m)
	}
}

func TestStorageAPI(t *testing.T) {
	conn := serveGRPC(t, both{&ft.Querier{Stored: []*trace.Trace{ft.Zipkin(), ft.Orphan()}}, newEvaluated(t)}, frontend.Options{})
	c := &caller{conn, schema(t, ServiceTraceReader)}
	backend := `{"query":{"serviceName":"backend",` + jsonRange + `}}`
	c.wantAnswer(t, "GetServices", `{}`, `{"services":["backend","unknown-service","web"]}`)
	c.wantAnswer(t, "GetOperations", `{"service":"backend"}`, `{"operations":[{"name":"get","spanKind":"server"},{"name":"query"}]}`)
	c.wantAnswer(t, "GetOperations", `{"service":"backend","spanKind":"server"}`, `{"operations":[{"name":"get","spanKind":"server"}]}`)
	c.wantAnswer(t, "FindTraceIDs", backend, `{"traceIds":[{"traceId":"`+base64ID(ft.ZipkinID)+`","start":"2023-11-14T22:14:20Z","end":"2023-11-14T22:14:20.040Z"}]}`)
	c.wantAnswer(t, "FindTraceSummaries", backend, `{"summaries":[{"traceId":"`+base64ID(ft.ZipkinID)+`","rootServiceName":"web","rootOperationName":"page",
		"minStartTimeUnixNano":"1700000060000000000","maxEndTimeUnixNano":"1700000060040000000","spanCount":4,"services":[{"name":"backend","spanCount":2},{"name":"web","spanCount":2}]}]}`)
	(&caller{conn, schema(t, ServiceDependencyReader)}).wantAnswer(t, "GetDependencies", `{"startTime":"2023-11-14T22:00:00Z","endTime":"2023-11-14T23:00:00Z"}`,
		`{"dependencies":[{"parent":"frontend","child":"cartservice","callCount":"1"},{"parent":"web","child":"backend","callCount":"1"}]}`)

	orphan := ft.Orphan().ID
	for _, q := range []struct {
		method, request string
		want            []trace.ID
	}{
		{"GetTraces", getTraces(orphan, trace.ID{15: 9}, ft.ZipkinID, trace.ID{}, orphan), []trace.ID{orphan, ft.ZipkinID}},
		{"GetTraces", getTraces(trace.ID{15: 9}), nil},
		{"GetTraces", `{}`, nil},
		{"FindTraces", backend, []trace.ID{ft.ZipkinID}},
		{"FindTraces", `{"query":{` + jsonRange + `}}`, []trace.ID{orphan, ft.ZipkinID}},
		{"FindTraces", `{"query":{"searchDepth":1,"startTimeMin":"0001-01-01T00:00:00Z"}}`, []trace.ID{orphan}},
		{"FindTraces", `{"query":{"serviceName":"nobody",` + jsonRange + `}}`, nil},
		{"FindTraces", `{"query":{"filter":{"op":"eq","args":[{"field":{"name":"service","level":"resource"}},{"scalar":{"value":"backend"}}]},` + jsonRange + `}}`, []trace.ID{ft.ZipkinID}},
	} {
		messages, err := c.ask(t, protoName(q.method), q.request)
		var got []trace.ID
		for _, tr := range chunks(t, messages) {
			got = append(got, tr.ID)
			if tr.ID == ft.ZipkinID && !slices.EqualFunc(tr.Spans, ft.Zipkin().Spans, func(a, b trace.Span) bool { return a.ID == b.ID }) {
				t.Errorf("%s: shared span IDs are not as stored", q.method)
			}
		}
		if err != nil || !slices.Equal(got, q.want) {
			t.Errorf("%s %s: %v, %v, want %v", q.method, q.request, got, err, q.want)
		}
	}

	for _, q := range [][3]string{
		{"GetTraces", `{"traceIds":[{"traceId":"AQID"}]}`, "trace_id"},
		{"GetTraces", getTraces(make([]trace.ID, 501)...), "frontend.max_trace_ids"},
		{"GetOperations", `{}`, "service"},
		{"FindTraces", `{}`, "query"},
		{"FindTraces", `{"query":{"pagination":{"pageSize":5}}}`, "pagination"},
		{"FindTraces", `{"query":{"attributes":[{"key":"k","value":{"bytesValue":"AQID"}}]}}`, "attributes"},
		{"FindTraces", `{"query":{"attributes":[{"key":"k","value":{"kvlistValue":{}}}]}}`, "attributes"},
		{"FindTraces", `{"query":{"attributes":[{"key":"k"}]}}`, "attributes"},
		{"FindTraces", `{"query":{"attributes":[{"key":"k","value":{"intValue":1}}],"filter":{"op":"exists","args":[{"attr":{"key":"a"}}]}}}`, "filter"},
		{"FindTraceIDs", `{"query":{"searchDepth":5,"pagination":{"pageSize":5}}}`, "search_depth"},
		{"FindTraceIDs", `{"query":{"pagination":{}}}`, "page_size"},
		{"FindTraceSummaries", `{"query":{"pagination":{"pageSize":5,"pageToken":"x"}}}`, "page_token"},
	} {
		if _, err := c.ask(t, protoName(q[0]), q[1]); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), q[2]) {
			t.Errorf("%s %.100s: %v, want an error about %s", q[0], q[1], err, q[2])
		}
	}
}

func TestStorageAttributesHaveTypes(t *testing.T) {
	c := &caller{serveGRPC(t, newLab(t), frontend.Options{}), schema(t, ServiceTraceReader)}
	for attribute, want := range map[string]int{
		`"code","value":{"intValue":500}`:                                                    labTraces / 4,
		`"code","value":{"stringValue":"500"}`:                                               labTraces / 4, // from Jaeger's search form
		`"code","value":{"doubleValue":500}`:                                                 labTraces / 4,
		`"code","value":{"intValue":501}`:                                                    0,
		`"ratio","value":{"doubleValue":2500000.5}`:                                          labTraces,
		`"cached","value":{"boolValue":false}`:                                               labTraces / 2,
		`"list","value":{"arrayValue":{"values":[{"stringValue":"a"},{"stringValue":"b"}]}}`: labTraces,
		`"list","value":{"arrayValue":{"values":[{"stringValue":"b"},{"stringValue":"a"}]}}`: 0,
	} {
		got, err := c.ask(t, "FindTraces", `{"query":{"attributes":[{"key":`+attribute+`}],`+jsonRange+`}}`)
		if err != nil || len(got) != want {
			t.Errorf("%s: %d traces, %v, want %d", attribute, len(got), err, want)
		}
	}
}

// largeTrace has the ID {7} and 12 spans, which together exceed the 4 MiB that a client accepts in a message.
func largeTrace() ptrace.Traces {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range byte(12) {
		s := spans.AppendEmpty()
		s.SetTraceID([16]byte{7})
		s.SetSpanID([8]byte{i + 1})
		s.SetStartTimestamp(1_700_000_000e9)
		s.Attributes().PutStr("long", strings.Repeat("x", 400<<10))
	}
	return td
}

// Jaeger joins consecutive chunks to a trace.
func TestStorageSplitsLargeTraces(t *testing.T) {
	lab := labOf(t, largeTrace(), trace.Decode(ft.Zipkin()))
	c := &caller{serveGRPC(t, lab, frontend.Options{}), schema(t, ServiceTraceReader)}
	messages, err := c.ask(t, "GetTraces", getTraces(trace.ID{7}, ft.ZipkinID))
	if err != nil {
		t.Fatal(err)
	}
	var ids []trace.ID
	total := 0
	for _, chunk := range chunks(t, messages) {
		ids, total = append(ids, chunk.ID), total+len(chunk.Spans)
	}
	if total != 16 || !slices.Equal(slices.Compact(ids), []trace.ID{{7}, ft.ZipkinID}) {
		t.Errorf("%d spans of the traces %v", total, ids)
	}

	messages, err = c.ask(t, "FindSpans", `{"query":{"pagination":{"pageSize":15},`+jsonRange+`}}`)
	if err != nil || len(messages) < 2 {
		t.Fatalf("%d messages, %v", len(messages), err)
	}
	total = 0
	for i, m := range messages {
		keys, token := spansOf(t, m)
		if total += len(keys); (token != "") != (i == len(messages)-1) {
			t.Errorf("message %d of %d has the token %q", i+1, len(messages), token)
		}
	}
	if total != 15 {
		t.Errorf("a page of %d spans", total)
	}
}

// Jaeger drops response metadata, so the answer itself must say that it is incomplete.
func TestStorageReportsIncompleteAnswers(t *testing.T) {
	held := &ft.Querier{Stored: []*trace.Trace{ft.Zipkin()}, Completeness: storage.Completeness{Replaying: true}}
	c := &caller{serveGRPC(t, both{held, newEvaluated(t)}, frontend.Options{}), schema(t, ServiceTraceReader)}
	for range 2 { // the querier's trace must not change
		messages, err := c.ask(t, "GetTraces", getTraces(ft.ZipkinID))
		if err != nil || len(messages) != 1 {
			t.Fatalf("%d messages, %v", len(messages), err)
		}
		first := trace.Decode(chunks(t, messages)[0]).ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
		warnings, _ := first.Attributes().Get(warningsAttribute)
		if n := strings.Count(string(wireOf(t, messages[0])), "incomplete answer"); n != 1 || !strings.Contains(warnings.Slice().At(0).Str(), "WAL") {
			t.Errorf("%d warnings: %v", n, first.Attributes().AsRaw())
		}
	}
	for method, request := range map[string]string{"GetTraces": getTraces(trace.ID{9}), "FindTraces": `{"query":{"serviceName":"nobody"}}`} {
		if _, err := c.ask(t, protoName(method), request); err == nil || !strings.Contains(err.Error(), "incomplete answer") {
			t.Errorf("%s: %v", method, err)
		}
	}
}

func TestCapabilities(t *testing.T) {
	const want = `{"search":{"withoutServiceName":true,"sameSpanConjunction":true,"paginated":true,"spanSearch":true,"spanSorting":true,` +
		`"filter":{"levels":["span","resource","scope","event","link"],` +
		`"operators":["and","or","not","eq","ne","gt","lt","gte","lte","regex","exists","in","not_in","some","phrase","fulltext"]}}}`
	conn := serveGRPC(t, both{&ft.Querier{}, &ft.TraceQL{}}, frontend.Options{Multitenancy: true}) // no tenant is needed
	for _, service := range []string{ServiceV3Capabilities, ServiceStorageCapabilities} {
		(&caller{conn, schema(t, service)}).wantAnswer(t, "GetCapabilities", `{}`, want)
	}
	if got := ft.Get(defaultHandler(&ft.Querier{}), "/api/v3/capabilities").Body.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestEveryMethodOfTheSchemaIsServed(t *testing.T) {
	served := New(frontend.DefaultConfig(), nil, frontend.Options{}).NewGRPCServer().GetServiceInfo()
	for _, service := range []string{ServiceV3, ServiceV3Capabilities, ServiceTraceReader, ServiceDependencyReader, ServiceStorageCapabilities} {
		methods := schema(t, service).Methods()
		for i := range methods.Len() {
			if name := string(methods.Get(i).Name()); !slices.ContainsFunc(served[service].Methods, func(m grpc.MethodInfo) bool { return m.Name == name }) {
				t.Errorf("%s/%s is not served", service, name)
			}
		}
	}
}

func TestJaegersTenantHeader(t *testing.T) {
	q := both{&ft.Querier{Tenant: "a", Stored: ft.Traces()}, &ft.TraceQL{}}
	conn := serveGRPC(t, q, frontend.Options{Multitenancy: true}, jaegerCodec)
	for pairs, want := range map[string]string{
		"x-tenant a": "OK true", "x-tenant b": "OK false", "x-tenant a/b": "InvalidArgument false", "other a": "Unauthenticated false",
		"x-tenant b x-scope-orgid a": "OK true", "x-tenant a x-scope-orgid b": "OK false",
	} {
		var answer api_v2.GetServicesResponse
		err := conn.Invoke(metadata.AppendToOutgoingContext(t.Context(), strings.Fields(pairs)...), "/"+ServiceTraceReader+"/GetServices", &api_v2.GetServicesRequest{}, &answer)
		if got := fmt.Sprintf("%s %t", status.Code(err), len(answer.Services) > 0); got != want {
			t.Errorf("%s: status and whether there are services: %s, want %s", pairs, got, want)
		}
	}
}

func TestV3Dependencies(t *testing.T) {
	h := handlerOf(&ft.Querier{}, newEvaluated(t), frontend.DefaultConfig(), frontend.Options{})
	const shop, zipkin = `{"parent":"frontend","child":"cartservice","callCount":"1"}`, `{"parent":"web","child":"backend","callCount":"1"}`
	for query, want := range map[string]string{
		"startTime=2023-11-14T22:00:00Z&endTime=2023-11-14T23:00:00Z":   `{"dependencies":[` + shop + `,` + zipkin + `]}`,
		"start_time=2023-11-14T22:14:00Z&end_time=2023-11-14T23:00:00Z": `{"dependencies":[` + zipkin + `]}`,
		"startTime=2023-11-14T21:00:00Z&endTime=2023-11-14T22:00:00Z":   `{"dependencies":[]}`,
		"startTime=2023-11-14T22:00:00Z&endTime=2023-11-14T21:00:00Z":   "must be after",
		"startTime=2023-11-14T22:00:00Z":                                "are required",
		"startTime=yesterday":                                           "parameter startTime",
	} {
		w := ft.Get(h, "/api/v3/dependencies?"+query)
		if !strings.Contains(w.Body.String(), want) || (w.Code == http.StatusOK) != (want[0] == '{') {
			t.Errorf("%s: %d %s, want %s", query, w.Code, w.Body, want)
		}
	}
}

func post(h http.Handler, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
	return w
}

func TestV3SearchesByPOST(t *testing.T) {
	h := New(frontend.DefaultConfig(), newLab(t), frontend.Options{})
	const get = "?query.startTimeMin=2023-11-14T22:00:00Z&query.startTimeMax=2023-11-14T23:00:00Z&query.serviceName=s1&query.searchDepth=3&query.durationMin=2ms&query.attributes=%7B%22code%22:%22500%22%7D"
	body := `{"query":{` + jsonRange + `,"service_name":"s1","operationName":null,"searchDepth":3,"durationMin":"0.002s","attributes":{"code":"500"}}}`
	for _, path := range []string{"/api/v3/traces", "/api/v3/trace-summaries"} {
		if got, want := post(h, path, body), ft.Get(h, path+get); got.Code != http.StatusOK || got.Body.String() != want.Body.String() || !strings.Contains(got.Body.String(), "traceId") {
			t.Errorf("%s: %d %.200s, want %.200s", path, got.Code, got.Body, want.Body)
		}
		for body, want := range map[string]string{
			"": "400 parameter body", `{"query":[]}`: "400 parameter body", `{}`: "400 parameter query.startTimeMin",
			strings.Repeat(" ", int(frontend.DefaultConfig().MaxURLBytes)+1): "413 frontend.max_url_bytes",
		} {
			if w := post(h, path, body); fmt.Sprint(w.Code) != want[:3] || !strings.Contains(w.Body.String(), want[4:]) {
				t.Errorf("%s %.20q: %d %s, want %s", path, body, w.Code, w.Body, want)
			}
		}
	}
}
