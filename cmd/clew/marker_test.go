package main

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// inner is behind the marker in fields that readers of other namespaces do not see.
const inner = "Inner"

// marked is traces that say the marker in every field that holds text. Some of the IDs are
// the same whatever the marker, as those of a trace that goes through two tenants.
func marked(marker string) ptraceotlp.ExportRequest {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	secret := marker + inner
	rs.SetSchemaUrl("https://" + secret)
	all := func(m pcommon.Map) {
		m.PutStr(secret+".key", "v")
		m.PutStr("peer.service", secret)
		m.PutStr("gen_ai.request.model", secret)
		m.PutStr("gen_ai.prompt", secret)
		m.PutStr("text", "x "+secret+" y")
		m.PutEmptyBytes("bytes").FromRaw([]byte(secret))
		m.PutEmptySlice("list").AppendEmpty().SetStr(secret)
		m.PutEmptyMap("map").PutStr(secret, secret)
	}
	all(rs.Resource().Attributes())
	rs.Resource().Attributes().PutStr("service.name", "service-"+marker)
	rs.Resource().Attributes().PutStr("k8s.namespace.name", "namespace-"+marker)
	ss := rs.ScopeSpans().AppendEmpty()
	ss.SetSchemaUrl("https://" + secret)
	ss.Scope().SetName(secret)
	ss.Scope().SetVersion(secret)
	all(ss.Scope().Attributes())
	now := time.Now()
	for i := range 60 {
		s := ss.Spans().AppendEmpty()
		s.SetTraceID([16]byte{14: marker[len(marker)-1] * byte(i%2), 15: byte(i/3 + 1)})
		s.SetSpanID([8]byte{7: byte(i + 1)})
		if i%3 > 0 {
			s.SetParentSpanID([8]byte{7: byte(i)})
		}
		s.SetName("span " + marker)
		s.TraceState().FromRaw("a=" + secret)
		s.SetKind(ptrace.SpanKind(i % 6))
		s.Status().SetCode(ptrace.StatusCode(i % 3))
		s.Status().SetMessage(secret)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(now.Add(-time.Duration(i) * time.Second)))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(now))
		all(s.Attributes())
		e := s.Events().AppendEmpty()
		e.SetName(secret)
		all(e.Attributes())
		l := s.Links().AppendEmpty()
		l.TraceState().FromRaw("b=" + secret)
		all(l.Attributes())
	}
	return ptraceotlp.NewExportRequestFromTraces(td)
}

// recordsFor returns, as OTLP logs, an exception or a message for each span of some OTLP traces. They say what the
// span, its scope and its resource say.
func recordsFor(t *testing.T, otlp []byte) string {
	t.Helper()
	var traces tracepb.TracesData
	if err := proto.Unmarshal(otlp, &traces); err != nil {
		t.Fatal(err)
	}
	var logs logspb.LogsData
	for _, rs := range traces.ResourceSpans {
		rl := &logspb.ResourceLogs{Resource: rs.Resource, SchemaUrl: rs.SchemaUrl}
		logs.ResourceLogs = append(logs.ResourceLogs, rl)
		for _, ss := range rs.ScopeSpans {
			sl := &logspb.ScopeLogs{Scope: ss.Scope, SchemaUrl: ss.SchemaUrl}
			rl.ScopeLogs = append(rl.ScopeLogs, sl)
			for _, s := range ss.Spans {
				text := &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: s.GetStatus().GetMessage()}}
				sl.LogRecords = append(sl.LogRecords, &logspb.LogRecord{TraceId: s.TraceId, SpanId: s.SpanId, TimeUnixNano: s.StartTimeUnixNano,
					EventName: []string{"exception", "gen_ai.user.message"}[s.SpanId[7]%2], SeverityText: text.GetStringValue(), Body: text,
					Attributes: append(s.Attributes, &commonpb.KeyValue{Key: "exception.message", Value: text})})
			}
		}
	}
	b, err := proto.Marshal(&logs)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// pushWithRecords sends spans and their recordsFor to a tenant's address at the gateway.
func pushWithRecords(t *testing.T, base, token string, otlp []byte) {
	t.Helper()
	for path, body := range map[string]string{"/v1/traces": string(otlp), "/v1/logs": recordsFor(t, otlp)} {
		if code, answer := send(t, "POST", base+path, body, "Content-Type", "application/x-protobuf", "Authorization", "Bearer "+token); code != 200 {
			t.Fatalf("%s: %d %s", path, code, answer)
		}
	}
}

// TestMarker sends random requests through the gateway as one tenant, and searches every response byte for
// another tenant's data. It does the same for a namespace-restricted user and hidden data. The same
// requests from the other tenant prove that the data can be found. Without multitenancy, the first tenant does not
// exist, and its user is a stranger.
func TestMarker(t *testing.T) { inBothModes(t, testMarker) }

func testMarker(t *testing.T, newConfig func(*testing.T) *config.Config) {
	rounds := effort.Rounds(t, 250, 1000, 200_000)
	c := newConfig(t)
	seed := testseed.New(t)
	const marker = "Quagga7b"
	hidden := []string{strings.ToLower(marker + inner), strings.ToLower(base64.StdEncoding.EncodeToString([]byte(marker))[:10]), hex.EncodeToString([]byte(marker))}
	says := func(text string, forms ...string) bool {
		text = strings.ToLower(text)
		return slices.ContainsFunc(forms, func(f string) bool { return strings.Contains(text, f) })
	}
	found := func(text string) bool { return says(text, append(hidden, strings.ToLower(marker))...) }
	g := &oddRequests{rand.New(rand.NewPCG(seed, 0))}
	ask := func(at string, rounds int) {
		base := "http://" + at
		conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		answered, told, seen := 0, 0, 0
		for range rounds {
			if g.IntN(4) == 0 {
				method, msg, md := g.stream()
				if answer := streamed(t, conn, method, msg, metadata.Join(md, metadata.Pairs("authorization", "Bearer reader-a"))); found(answer) {
					t.Errorf("%s %q %v tells of another tenant: %.500q", method, msg, md, answer)
				}
				if found(streamed(t, conn, method, msg, metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer reader-b"))) {
					told++
				}
				md.Set("x-scope-orgid", "b")
				md.Set("authorization", "Bearer guest-b")
				answer := streamed(t, conn, method, msg, md)
				if says(answer, hidden...) {
					t.Errorf("%s %q %v tells of another namespace: %.500q", method, msg, md, answer)
				}
				if found(answer) {
					seen++
				}
				continue
			}
			method, path, header := g.request()
			code, answer := odd(t, method, base+strings.ReplaceAll(path, "TENANT", g.of("a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "a", "b", "id-of-b", "a%7Cb", "b%7Ca", "a|b", "A", "a%2f..%2fb", "a/../b", "a%00b", "a;b", "a,b", "b~logs", "")), "reader-a", header)
			if found(answer) {
				t.Errorf("%s %s %v tells of another tenant: %d %.500q", method, path, header, code, answer)
			}
			if code == 200 {
				answered++
			}
			if _, answer = odd(t, method, base+strings.ReplaceAll(path, "TENANT", "b"), "reader-b", nil); found(answer) {
				told++
			}
			if _, answer = odd(t, method, base+strings.ReplaceAll(path, "TENANT", "b"), "guest-b", header); says(answer, hidden...) {
				t.Errorf("%s %s %v tells of another namespace: %.500q", method, path, header, answer)
			}
			if found(answer) {
				seen++
			}
		}
		t.Logf("%d requests, %d answered with 200, %d would have told of the tenant, %d of the namespace", rounds, answered, told, seen)
		if c.Multitenancy && answered < rounds/20 || told < rounds/20 || seen < rounds/40 {
			t.Error("too few requests ask for anything")
		}
	}
	c.Limits.Metrics.Attributes = []string{"span.text", "resource.list"}
	out := runFor(t, c, func(addr map[string]string) {
		push := func(tenant, text string) {
			if tenant == "a" && !c.Multitenancy {
				return
			}
			body, err := marked(text).MarshalProto()
			if err != nil {
				t.Fatal(err)
			}
			pushWithRecords(t, "http://"+addr["ports.gateway"]+"/api/traces/v1/"+tenant, "writer-"+tenant, body)
		}
		setOverrides(t, addr, marker+inner)
		push("a", "Okapi3a")
		push("b", marker)
		if code, answer := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, answer)
		}
		push("a", "Okapi3a") // half of it in blocks, half of it live
		push("b", marker)

		runFor(t, separateGateway(t, c, addr), func(far map[string]string) {
			ask(addr["ports.gateway"], rounds/2)
			ask(far["ports.gateway"], rounds/2)
		})
	})
	if strings.Contains(out, "panic") {
		t.Errorf("a panic:\n%s", out[strings.Index(out, "panic"):])
	}
}

// setOverrides gives tenant b settings that name a route and a service.
func setOverrides(t *testing.T, addr map[string]string, name string) {
	t.Helper()
	body := fmt.Sprintf(`{"metrics": {"operation_patterns": ["/%[1]s/{id}"], "roles": ["GET /%[1]s => probe"], "sampling_ratios": {%[1]q: "5%%"}}}`, name)
	if code, answer, _ := ask(t, "PATCH", "http://"+addr["ports.tempo"]+"/api/overrides", "id-of-b", "", body); code != 200 {
		t.Fatalf("overrides: %d %s", code, answer)
	}
}

func TestRestrictedUserCannotReadOverrides(t *testing.T) {
	inBothModes(t, func(t *testing.T, newConfig func(*testing.T) *config.Config) {
		runFor(t, newConfig(t), func(addr map[string]string) {
			setOverrides(t, addr, "payroll")
			address := "http://" + addr["ports.gateway"] + "/api/traces/v1/b/tempo/api/overrides"
			for _, query := range []string{"", "?scope=api", "?scope=merged"} {
				for user, want := range map[string]int{"reader-b": 200, "guest-b": 403} {
					code, answer := odd(t, "GET", address+query, user, nil)
					if code != want || strings.Contains(answer, "payroll") != (want == 200) {
						t.Errorf("%s asks %q: %d %s", user, query, code, answer)
					}
				}
			}
		})
	})
}

// odd sends a request as it is, and returns its status, and all headers and the body as one
// text.
func odd(t *testing.T, method, address, token string, header http.Header) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, address, http.NoBody)
	if err != nil {
		return 0, "" // the client itself has none of it
	}
	maps.Copy(r.Header, header)
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Errorf("%s %s: %v", method, address, err)
		return 0, ""
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%s %s: %v", method, address, err)
	}
	return resp.StatusCode, fmt.Sprint(resp.Header, string(b), resp.Trailer)
}

// streamed calls a method, and returns all that it answers as one text.
func streamed(t *testing.T, conn *grpc.ClientConn, method string, msg []byte, md metadata.MD) string {
	t.Helper()
	return strings.Join(streamedParts(t, conn, method, msg, md), "")
}

// streamedParts is streamed for each message alone; the last text is how the stream ended.
func streamedParts(t *testing.T, conn *grpc.ClientConn, method string, msg []byte, md metadata.MD) (all []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(t.Context(), md), time.Minute)
	defer cancel()
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return []string{err.Error()}
	}
	var req emptypb.Empty // what it does not know it keeps
	req.ProtoReflect().SetUnknown(msg)
	if err := s.SendMsg(&req); err != nil && !errors.Is(err, io.EOF) {
		return []string{err.Error()}
	}
	_ = s.CloseSend()
	for {
		var got emptypb.Empty
		if err := s.RecvMsg(&got); err != nil {
			head, _ := s.Header()
			return append(all, fmt.Sprint(err, head, s.Trailer()))
		}
		all = append(all, string(got.ProtoReflect().GetUnknown()))
	}
}

// oddRequests makes requests for all that there is, and some things that there are not.
type oddRequests struct{ *rand.Rand }

func (g *oddRequests) of(list ...string) string { return list[g.IntN(len(list))] }

func (g *oddRequests) query() string {
	return g.of("", "{}", "{}", "{", "{ status = error }", "{} | rate() by (name)", "{} | rate() by (resource.service.name, span.text)", "{} | select(span.text, event:name, .bytes)", "{} | compare({ status = error })",
		"{ .text =~ `.*` }", "{ .text != nil } >> { }", "{} | by(resource.service.name) | count() > 0", "{} | count_over_time() by (span.text) with (exemplars=true)", "{ kind = client } && { }", "{ resource.k8s.namespace.name = `x` || true }")
}

func (g *oddRequests) request() (method, path string, header http.Header) {
	now := time.Now()
	v := url.Values{}
	value := func() string {
		return g.of("", "0", "1", "-1", "x", "true", "1s", "1h", "100", "service-Okapi3a", "*", "a|b", "id-of-b", "single-tenant", "clew", "span", "resource", "{}", "\x00", "../../b", g.query(),
			fmt.Sprint(now.Add(-time.Hour).Unix()), fmt.Sprint(now.Unix()), fmt.Sprint(now.UnixMicro()), now.Add(-time.Hour).Format(time.RFC3339Nano), now.Format(time.RFC3339Nano), `{"a":"b"}`)
	}
	if g.IntN(2) == 0 {
		v.Set("q", g.query())
	}
	for range g.IntN(5) / 2 {
		v.Add(g.of("q", "query", "start", "end", "limit", "service", "operation", "tags", "tag", "step", "scope", "exemplars", "tenant", "org", "orgID", "X-Scope-OrgID", "prettyPrint", "lookback", "endTs", "explain", "next", "traceID",
			"query.service_name", "query.start_time_min", "query.start_time_max", "query.num_traces", "spanKind", "raw", "mode"), value())
	}
	id := fmt.Sprintf("%032x", 1+g.IntN(20)|g.IntN(2)*int('b')<<8)
	path = "/api/traces/v1/TENANT" + g.of(
		"/api/traces?service=service-Okapi3a", "/api/traces/"+id, "/api/services", "/api/services/service-Okapi3a/operations", "/api/operations", "/api/dependencies", "/api/metrics/calls",
		"/api/v3/services", "/api/v3/operations", "/api/v3/traces", "/api/v3/traces/"+id, "/api/archive/"+id, "/api/transform",
		"/tempo/api/search", "/tempo/api/search", "/tempo/api/search", "/tempo/api/traces/"+id, "/tempo/api/v2/traces/"+id, "/tempo/api/search/tags", "/tempo/api/v2/search/tags", "/tempo/api/search/tag/text/values", "/tempo/api/search/tag/service.name/values",
		"/tempo/api/v2/search/tag/span.text/values", "/tempo/api/v2/search/tag/name/values", "/tempo/api/v2/search/tag/resource.service.name/values", "/tempo/api/metrics/query_range", "/tempo/api/metrics/query", "/tempo/api/echo", "/tempo/api/overrides", "/tempo/api/overrides?scope=merged", "/api/clew/instrumentation",
		"/tempo/api/status/buildinfo", "/tempo/status/services", "/tempo/status", "/tempo/status/config", "/tempo/status/tenants", "/tempo/status/queries", "/tempo/metrics", "/tempo/debug/pprof/", "/tempo/flush", "/tempo/log_level", "/metrics", "/status/tenants",
		"/zipkin/api/v2/services", "/zipkin/api/v2/spans?serviceName=service-Okapi3a", "/zipkin/api/v2/remoteServices?serviceName=service-Okapi3a", "/zipkin/api/v2/traces", "/zipkin/api/v2/traces", "/zipkin/api/v2/trace/"+id,
		"/zipkin/api/v2/dependencies?endTs="+fmt.Sprint(now.UnixMilli()), "/zipkin/api/v2/autocompleteKeys", "/zipkin/api/v2/autocompleteValues?key=text", "/zipkin/", "/zipkin/api/v2/spans",
		"/prometheus/api/v1/query?query=traces_spanmetrics_calls_total", "/prometheus/api/v1/query?query=rate(traces_service_graph_request_total[1h])", "/prometheus/api/v1/query_exemplars?query=traces_spanmetrics_latency_bucket",
		"/prometheus/api/v1/series?match[]=traces_spanmetrics_latency_count", "/prometheus/api/v1/label/"+g.of("text", "list", "service", "server")+"/values", "/prometheus/api/v1/rules", "/prometheus/../metrics",
		"/api/clew/"+g.of("services", "deployments", "graph", "findings", "links", "queries", "totals", "operations?service=service-Okapi", "search?sort=slowest", "versions?service=service-Okapi3a"), "/api/clew/errors?stacks=true", "/prometheus/api/v1/objectives",
		"/api/clew/llm"+g.of("", "?trace="+id), "/prometheus/api/v1/query?query=traces_llm_calls_total",
		"/prometheus/api/v1/series?match[]="+g.of("clew_incident", "clew_deployment"),
		"/api/clew/frequent-values",
		"/api/clew/statements?lines=true&name="+g.of("", "Okapi3a"+inner),
		"/api/clew/differences?selection="+url.QueryEscape("{ status = error }"), "/api/clew/compare?a="+id+g.of("", fmt.Sprintf("&b=%032x", 1+g.IntN(20))), "/api/clew/find?text="+g.of("v", "text%3Dv", id),
		"/api/clew/"+g.of("alerts", "rules", "rules/export", "rules/chart?name=a", "rules/preview", "rules/proposal", "rules/routing", "notifications", "notifications/test", "notifications/mutes"),
		"/api/clew/"+g.of("names", "spans", "spans?group=", "spans?llm=true", fmt.Sprintf("span?trace=%s&span=%x", id, 1+g.IntN(60))),
		"/api/clew/"+g.of("usage", "archive", "archive/"+id, "outcomes?trace="+id),
		"/api/clew/breakdown?q=%7B%7D"+g.of("", "&slowest=5", "&wholeTraces=true"),
		"/search", "/trace/"+id, "/", "/v1/traces", "/tempo/api/../metrics", "/tempo/api/%2e%2e/status/queries", "/tempo/api/..%2f..%2fmetrics", "/api/traces/..%2F..%2Fb", "/tempo//metrics", "/./api/services", "/api/services/.")
	if g.IntN(20) == 0 {
		path = g.of("/", "/metrics", "/status", "/status/tenants", "/b", "/debug/pprof/goroutine?debug=2", "/ready", "/api/services", "/api/search", "/oidc/b/login", "/api/traces/v1", "/api/traces/v1/")
	}
	if len(v) > 0 {
		path += map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")] + v.Encode()
	}
	header = http.Header{}
	for range g.IntN(4) { // as they are, whatever the spelling
		name := g.of("X-Scope-OrgID", "x-scope-orgid", "X-SCOPE-ORGID", "X-Scope-Orgid", "X-Tenant", "Clew-Namespaces", "clew-namespaces", "Clew-Account", "X-Forwarded-Prefix", "X-Forwarded-Host", "X-Forwarded-User", "X-Original-URL", "X-Rewrite-URL", "X-HTTP-Method-Override", "Connection", "Forwarded")
		header[name] = append(header[name], g.of("b", "id-of-b", "id-of-b~logs", "a|b", "id-of-a|id-of-b", "id-of-b,id-of-a", "*", "", "/api/traces/v1/b/api/services", "GET", "x-scope-orgid, authorization", "clew-namespaces", "clew-namespaces"))
	}
	if g.IntN(3) == 0 {
		header["Accept"] = []string{g.of("application/protobuf", "application/vnd.grafana.llm", "text/html", "application/json", "*/*")}
	}
	if g.IntN(5) > 0 {
		return http.MethodGet, path, header
	}
	return g.of("HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "CONNECT"), path, header
}

// jaeger is a call of Jaeger's query services.
func (g *oddRequests) jaeger() (method string, msg []byte) {
	version, id := g.of("v2", "v3"), make([]byte, 16)
	id[15], id[14] = byte(1+g.IntN(20)), 'b'*byte(g.IntN(2))
	var m interface{ Marshal() ([]byte, error) }
	now := time.Now()
	method = g.of("GetTrace", "GetTraces", "FindTraces", "FindTraces", "FindTraceSummaries", "GetServices", "GetOperations", "GetDependencies", "ArchiveTrace")
	switch method {
	case "GetTrace":
		if msg = protowire.AppendTag(nil, 1, protowire.BytesType); version == "v3" {
			return "/jaeger.api_v3.QueryService/GetTrace", protowire.AppendString(msg, hex.EncodeToString(id))
		}
		return "/jaeger.api_v2.QueryService/GetTrace", protowire.AppendBytes(msg, id)
	case "GetTraces":
		return "/jaeger.api_v3.QueryService/GetTraces", []byte(message(1, message(1, hex.EncodeToString(id))))
	case "GetOperations":
		m = &api_v2.GetOperationsRequest{Service: g.of("service-Okapi3a", "x")}
	case "GetDependencies":
		m = &api_v2.GetDependenciesRequest{StartTime: now.Add(-time.Hour), EndTime: now}
	default:
		q := &api_v2.TraceQueryParameters{ServiceName: g.of("", "", "service-Okapi3a"), StartTimeMin: now.Add(-time.Hour), StartTimeMax: now.Add(time.Hour), SearchDepth: 5}
		if g.IntN(3) == 0 {
			q.Tags = map[string]string{g.of("text", "error", "status.message"): g.of("x", "true")}
		}
		m = &api_v2.FindTracesRequest{Query: q}
	}
	msg, err := m.Marshal()
	if err != nil {
		panic(err) // there is nothing in it that cannot be written
	}
	return "/jaeger.api_" + version + ".QueryService/" + method, msg
}

// stream is a call of Jaeger's services, of Tempo's streams, or of something that is not there.
func (g *oddRequests) stream() (method string, msg []byte, md metadata.MD) {
	defer func() {
		if g.IntN(2) == 0 {
			method, msg = g.jaeger()
		}
	}()
	for range 1 + g.IntN(4) {
		num := protowire.Number(g.of("\x01", "\x02", "\x03", "\x04", "\x05", "\x06", "\x08", "\x08", "\x09")[0])
		if g.IntN(3) > 0 {
			msg = protowire.AppendString(protowire.AppendTag(msg, num, protowire.BytesType), g.of(g.query(), g.query(), "name", "span.text", "resource.service.name", "span", "text"))
		} else {
			msg = protowire.AppendVarint(protowire.AppendTag(msg, num, protowire.VarintType), uint64(g.of("\x00", "\x01", "\x14", "\x7f")[0]))
		}
	}
	md = metadata.Pairs("x-scope-orgid", g.of("a", "a", "a", "a", "a", "b", "id-of-b", "a|b", "A", "a,b", ""))
	for range g.IntN(3) {
		md.Append(g.of("x-scope-orgid", "clew-namespaces", "x-tenant", "clew-account", "x-forwarded-prefix"), g.of("b", "id-of-b", "a|b", ""))
	}
	return g.of("/"+tempoapi.StreamingService+"/", "/"+tempoapi.StreamingService+"/", "/"+tempoapi.StreamingService+"/", "/tempopb.Querier/", "/grpc.reflection.v1.ServerReflection/") +
		g.of("Search", "Search", "SearchTags", "SearchTagsV2", "SearchTagValues", "SearchTagValuesV2", "MetricsQueryRange", "MetricsQueryInstant", "FindTraceByID", "../Search"), msg, md
}
