package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
)

// TestListsAreBounded asks every route whose list grows with the cardinality of the data.
func TestListsAreBounded(t *testing.T) {
	const names, limit = 1500, 16 << 10
	c := testConfig(t)
	c.SelfTracing.Enabled, c.Frontend.MaxListBytes = false, limit
	td, at := ptrace.NewTraces(), time.Now().Add(-5*time.Minute)
	add := func(n int, parent byte, service, name string) {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(orderTrace(n))
		s.SetSpanID(pcommon.SpanID{parent + 1})
		s.SetParentSpanID(pcommon.SpanID{parent})
		s.SetName(name)
		s.SetKind(ptrace.SpanKindServer)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(at))
		s.SetEndTimestamp(s.StartTimestamp() + 1e6)
		s.Attributes().PutBool("feature.of."+service, true)
	}
	for n := range names + 5 {
		id := min(n, names-1) // the last name in the alphabet has the most calls
		add(n, 0, "api", fmt.Sprintf("GET /users/%04d", id))
		add(n, 1, fmt.Sprintf("worker-no-%04d", id), "work")
	}
	body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(body), "Content-Type", "application/x-protobuf"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		const monitor = "?service=api&groupByOperation=true&lookback=600000&step=60000"
		endTs := fmt.Sprint("?endTs=", time.Now().UnixMilli())
		span := message(1, message(1, at.Unix()-60), 2, message(1, at.Unix()+60))
		var monitored [][]string
		for _, r := range []struct{ port, path, grpc, keeps string }{
			{"jaeger", "/api/metrics/calls" + monitor, "", "GET /users/1499"},
			{"jaeger", "/api/metrics/errors" + monitor, "", "GET /users/1499"},
			{"jaeger", "/api/metrics/latencies" + monitor, "", "GET /users/1499"},
			{"jaeger", "/api/dependencies", "", "worker-no-1499"},
			{"jaeger", "/api/dependencies?details=true", "", "worker-no-1499"},
			{"zipkin", "/api/v2/dependencies" + endTs, "", "worker-no-1499"},
			{"jaeger_query_grpc", "/" + jaegerapi.ServiceV2 + "/GetDependencies", span, "worker-no-1499"},
			{"jaeger", "/api/services", "", "worker-no-0000"},
			{"jaeger", "/api/v3/services", "", "worker-no-0000"},
			{"zipkin", "/api/v2/services", "", "worker-no-0000"},
			{"tempo", "/status/services", "", "worker-no-0000"},
			{"jaeger", "/api/services/api/operations", "", "GET /users/0000"},
			{"jaeger", "/api/operations?service=api", "", "GET /users/0000"},
			{"jaeger", "/api/v3/operations?service=api", "", "GET /users/0000"},
			{"zipkin", "/api/v2/spans?serviceName=api", "", "GET /users/0000"},
			{"jaeger_query_grpc", "/" + jaegerapi.ServiceV3 + "/GetOperations", message(1, "api"), "GET /users/0000"},
			{"tempo", "/api/search/tags", "", "feature.of.api"},
			{"tempo", "/api/v2/search/tags", "", "service.name"},
			{"tempo", "/api/search/tag/service.name/values", "", "worker-no-0000"},
			{"tempo", "/api/v2/search/tag/name/values", "", "GET /users/0000"},
			{"tempo_grpc", "/" + tempoapi.StreamingService + "/SearchTagValuesV2", message(1, "name"), "GET /users/0000"},
		} {
			request := &recordedRequest{path: r.path, body: r.grpc}
			roundTrip := request.overHTTP
			if r.grpc != "" {
				roundTrip = request.overGRPC
			}
			_, header, tree := roundTrip(t, addr["ports."+r.port], http.Header{})
			answer, said := compactJSON(tree), header.Get(frontend.TruncatedHeader)
			if !strings.Contains(said, " of 150") || !strings.Contains(said, "16KiB (frontend.max_list_bytes)") {
				t.Errorf("%s: %s is %q", r.path, frontend.TruncatedHeader, said)
			}
			if r.grpc == "" && (len(answer) > limit+1024 || len(answer) < limit/4) || !strings.Contains(answer, r.keeps) {
				t.Errorf("%s: %d bytes, want about %d with %s: %.200s", r.path, len(answer), limit, r.keeps, answer)
			}
			if inBody := r.port == "jaeger" && !strings.Contains(r.path, "/v3/"); inBody && !strings.Contains(answer, said) {
				t.Errorf("%s: the body does not say %q", r.path, said)
			}
			if strings.HasPrefix(r.path, "/api/metrics/") {
				var got struct {
					Metrics []struct{ Labels []struct{ Value string } }
				}
				if err := json.Unmarshal([]byte(answer), &got); err != nil {
					t.Fatal(err)
				}
				var operations []string
				for _, m := range got.Metrics {
					operations = append(operations, m.Labels[1].Value)
				}
				if monitored = append(monitored, operations); !slices.Equal(operations, monitored[0]) || !strings.Contains(said, fmt.Sprintf("the %d least called", names-len(operations))) {
					t.Errorf("%s has %q and says %q; the calls have %q", r.path, operations, said, monitored[0])
				}
			}
		}
		_, header, _ := (&recordedRequest{path: "/api/operations?service=worker-no-0001"}).overHTTP(t, addr["ports.jaeger"], http.Header{})
		if said := header.Get(frontend.TruncatedHeader); said != "" {
			t.Errorf("a short list: %s", said)
		}
	})
}

// TestCompareReportsTooManyValues asks for compare() in every way, with more values than it returns.
func TestCompareReportsTooManyValues(t *testing.T) {
	c := testConfig(t)
	c.Frontend.MCP, c.SelfTracing.Enabled = true, false
	runFor(t, c, func(addr map[string]string) {
		newShopTraffic(recordedStart, 2).pushTo(t, addr, "shop", false)
		const query = `{ resource.service.name = "web" } | compare({ span.cart.gift }, 3)`
		begin, end := recordedStart, recordedStart.Add(time.Hour)
		parameters := fmt.Sprintf("?start=%d&end=%d&q=%s", begin.Unix(), end.Unix(), url.QueryEscape(query))
		arguments := fmt.Sprintf(`{"query":%q,"start":%q,"end":%q}`, query, begin.Format(time.RFC3339), end.Format(time.RFC3339))
		request, protobuf := message(1, query, 2, begin.UnixNano(), 3, end.UnixNano()), []string{"Accept", "application/protobuf"}
		mcp := []string{"Content-Type", "application/json", "Accept", "application/json, text/event-stream"}
		want := 0
		for _, r := range []recordedRequest{
			{port: "ports.tempo", path: "/api/metrics/query_range" + parameters},
			{port: "ports.tempo", path: "/api/metrics/query" + parameters},
			{port: "ports.tempo", path: "/api/metrics/query" + parameters, header: protobuf},
			{port: "ports.tempo", path: "/api/mcp", body: modelCall(1, "traceql-metrics-instant", arguments), header: mcp},
			{route: "gRPC ", port: "ports.tempo", path: "/" + tempoapi.StreamingService + "/MetricsQueryInstant", body: request},
			{route: "gRPC ", port: "ports.tempo_grpc", path: "/" + tempoapi.StreamingService + "/MetricsQueryInstant", body: request},
		} {
			got := strings.Count(compactJSON(r.answer(t, addr)), "__too_many_values__")
			if want = cmp.Or(want, got); got != want || got == 0 {
				t.Errorf("%s %s %q: %d attributes have too many values, and %d in the range query", r.port, r.path, r.header, got, want)
			}
		}
	})
}
