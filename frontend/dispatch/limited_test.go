package dispatch_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/frontend/zipkinapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/tenant"
)

// marker stands in everything that a reader limited to the namespace shop does not see.
const marker = "mArKeR"

// markedSpans are a trace of two namespaces: the span of pay says its marker wherever OTLP
// has room for it.
func markedSpans(t *testing.T, id byte, start time.Time) []byte {
	t.Helper()
	td := ptrace.NewTraces()
	add := func(namespace, service string, span, parent byte) (ptrace.ResourceSpans, ptrace.ScopeSpans, ptrace.Span) {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("k8s.namespace.name", namespace)
		rs.Resource().Attributes().PutStr("service.name", service)
		ss := rs.ScopeSpans().AppendEmpty()
		s := ss.Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{0: id, 15: id})
		s.SetSpanID(pcommon.SpanID{7: span})
		s.SetParentSpanID(pcommon.SpanID{7: parent})
		s.SetName(service + "-call")
		s.SetKind(ptrace.SpanKind(span%5 + 1))
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(span) * time.Millisecond)))
		s.Attributes().PutStr("http.route", "/of/"+service)
		return rs, ss, s
	}
	add("shop", "cart", 1, 0)
	for span := range byte(2) { // with one ID
		rs, ss, s := add("pay", "ledger", 2, 1)
		s.SetStartTimestamp(s.StartTimestamp() + pcommon.Timestamp(span))
		mark := func(m pcommon.Map) {
			m.PutStr("key."+marker, marker)
			m.PutStr("value", fmt.Sprint(marker, span))
			m.PutEmptyBytes("bytes").FromRaw([]byte(marker))
			m.PutEmptyMap("map").PutStr(marker, marker)
			m.PutEmptySlice("list").AppendEmpty().SetStr(marker)
		}
		rs.SetSchemaUrl("http://" + marker)
		ss.SetSchemaUrl("http://" + marker)
		ss.Scope().SetName(marker)
		ss.Scope().SetVersion(marker)
		s.TraceState().FromRaw("a=" + marker)
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage(marker)
		e := s.Events().AppendEmpty()
		e.SetName(marker)
		e.SetTimestamp(s.StartTimestamp())
		l := s.Links().AppendEmpty()
		var to pcommon.TraceID
		copy(to[:], marker)
		l.SetTraceID(to)
		l.SetSpanID(pcommon.SpanID([]byte(marker + "xx")))
		l.TraceState().FromRaw("b=" + marker)
		for _, m := range []pcommon.Map{rs.Resource().Attributes(), ss.Scope().Attributes(), s.Attributes(), e.Attributes(), l.Attributes()} {
			mark(m)
		}
	}
	add("shop", "stock", 3, 2)
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// tells reports whether an answer has the marker, in any form that APIs write bytes in.
func tells(answer []byte) bool {
	answer = bytes.ToLower(answer)
	for _, form := range []string{marker, hex.EncodeToString([]byte(marker)), base64.StdEncoding.EncodeToString([]byte(marker))} {
		if bytes.Contains(answer, []byte(strings.ToLower(form))) {
			return true
		}
	}
	return false
}

// TestLimitedReaderOfEveryAPI asks every API for all that there is, with the spans in
// blocks and live, behind queriers in other processes. No byte of an answer for a limited
// reader may come from what is hidden; others see it there, so that the test can fail.
func TestLimitedReaderOfEveryAPI(t *testing.T) {
	now := time.Now()
	stored := lab.New(t)
	stored.Received = now
	for i := range byte(4) {
		stored.PushOTLP(tenant.Single, markedSpans(t, i*80+1, now.Add(-time.Duration(i+1)*time.Second)), i == 1)
	}
	var workers []dispatch.Worker
	for i := range 3 {
		workers = append(workers, serve(t, fmt.Sprint("querier-", i), stored.NewQuerier(wide(), querier.Options{})))
	}
	limits := wide()
	d := dispatch.New(config(), func() []dispatch.Worker { return workers }, dispatch.Options{Metrics: limits.MetricsOptions(), Logger: slog.New(slog.DiscardHandler)})
	cfg := frontend.DefaultConfig()
	tempo := tempoapi.New(cfg, d, d, frontend.Options{})
	mux := http.NewServeMux()
	mux.Handle("/tempo/", http.StripPrefix("/tempo", tempo))
	mux.Handle("POST /"+tempoapi.StreamingService+"/", tempo.NewGRPCServer())
	jaeger := jaegerapi.New(cfg, d, frontend.Options{})
	mux.Handle("/", jaeger)
	mux.Handle("/zipkin/", zipkinapi.New(cfg, d, frontend.Options{}))
	grpcJaeger := jaeger.NewGRPCServer()
	mux.Handle("POST /"+jaegerapi.ServiceV2+"/", grpcJaeger)
	mux.Handle("POST /"+jaegerapi.ServiceV3+"/", grpcJaeger)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	s := &http.Server{Handler: mux, Protocols: protocols}
	go func() { _ = s.Serve(l) }()
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
	t.Cleanup(func() { client.CloseIdleConnections(); s.Close() })

	ask := func(method, path, accept string, body []byte, namespaces ...string) (status int, answer []byte) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+l.Addr().String()+path, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if r.Header.Set("Accept", accept); method == "POST" {
			r.Header.Set("Content-Type", "application/grpc")
			r.Header.Set("TE", "trailers")
		}
		for _, ns := range namespaces {
			r.Header.Add(tenant.NamespacesHeader, ns)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		var all bytes.Buffer // headers and trailers too
		_ = resp.Header.Write(&all)
		_ = resp.Trailer.Write(&all)
		return resp.StatusCode, append(all.Bytes(), b...)
	}
	check := func(what string, telling bool, ask func(namespaces ...string) (int, []byte)) {
		t.Helper()
		status, open := ask()
		if status != 200 || tells(open) != telling {
			t.Errorf("%s: status %d, it tells the marker: %t, want %t\n%.2000s", what, status, tells(open), telling, open)
		}
		for _, ns := range []string{"shop", ""} {
			if status, got := ask(ns); status != 200 || tells(got) {
				t.Errorf("%s, limited to %q: status %d, it tells the marker: %t\n%.2000s", what, ns, status, tells(got), got)
			}
		}
	}

	const id = "01000000000000000000000000000001" // in a block
	const live = "f10000000000000000000000000000f1"
	q := url.QueryEscape
	for path, telling := range map[string]bool{
		"/api/traces/" + id: true, "/api/traces/" + live: true, "/api/traces/" + id + "?raw=true": true,
		"/api/traces?service=cart": true, "/api/traces?traceID=" + id: true,
		"/api/v3/traces/" + id: true, "/api/v3/traces/" + live + "?rawTraces=true": true,
		"/api/services": false, "/api/services/ledger/operations": false, "/api/operations?service=ledger": false,
		"/api/v3/services": false, "/api/v3/operations?service=ledger": false, "/api/dependencies": false,
		"/tempo/api/traces/" + id: true, "/tempo/api/v2/traces/" + live: true, "/tempo/api/v2/traces/" + id + "?q=" + q("{ status = error }"): true,
		"/tempo/api/search?q=" + q("{ } | select(span.value, resource.value, statusMessage, event:name, link:traceID, instrumentation:name)"): true,
		"/tempo/api/search?explain=true&q=" + q("{ } | by(span.value)"):                                                                       true,
		"/tempo/api/search?tags=": false,
		"/tempo/api/search/tags":  true, "/tempo/api/v2/search/tags": true, "/tempo/api/v2/search/tags?scope=event&q=" + q("{ status = error }"): true,
		"/tempo/api/search/tag/value/values": true, "/tempo/api/v2/search/tag/span.value/values": true, "/tempo/api/v2/search/tag/statusMessage/values": true,
		"/tempo/api/metrics/query_range?q=" + q("{ } | rate() by (span.value, event:name)"): true,
		"/tempo/api/metrics/query_range?q=" + q("{ } | compare({ status = error }, 100)"):   true,
		"/tempo/api/metrics/query?q=" + q("{ } | count_over_time() by (resource.value)"):    true,
		"/tempo/status/services":     false,
		"/zipkin/api/v2/trace/" + id: true, "/zipkin/api/v2/trace/" + live: true, "/zipkin/api/v2/traceMany?traceIds=" + id + "," + live: true,
		"/zipkin/api/v2/traces?serviceName=cart": true, "/zipkin/api/v2/autocompleteKeys": true, "/zipkin/api/v2/autocompleteValues?key=value": true,
		"/zipkin/api/v2/services": false, "/zipkin/api/v2/spans?serviceName=ledger": false, "/zipkin/api/v2/remoteServices?serviceName=ledger": false,
		"/zipkin/api/v2/dependencies?endTs=" + fmt.Sprint(now.UnixMilli()): false,
	} {
		for _, accept := range []string{"application/json", "application/protobuf", "application/vnd.grafana.llm"} {
			check(accept+" "+path, telling, func(namespaces ...string) (int, []byte) { return ask("GET", path, accept, nil, namespaces...) })
		}
	}
	between := "?query.startTimeMin=" + q(now.Add(-time.Hour).Format(time.RFC3339)) + "&query.startTimeMax=" + q(now.Add(time.Hour).Format(time.RFC3339))
	check("v3 search", true, func(namespaces ...string) (int, []byte) {
		return ask("GET", "/api/v3/traces"+between, "", nil, namespaces...)
	})
	check("v3 summaries", false, func(namespaces ...string) (int, []byte) {
		return ask("GET", "/api/v3/trace-summaries"+between, "", nil, namespaces...)
	})

	binaryID, err := hex.DecodeString(live)
	if err != nil {
		t.Fatal(err)
	}
	second := func(at time.Time) string { return string(binary.AppendUvarint([]byte{1 << 3}, uint64(at.Unix()))) }
	times := field(4, second(now.Add(-time.Hour))) + field(5, second(now.Add(time.Hour)))
	for _, c := range []struct {
		service, method, fields string
		telling                 bool
	}{
		{tempoapi.StreamingService, "Search", field(8, "{ } | select(span.value, event:name)"), true},
		{tempoapi.StreamingService, "SearchTags", "", true},
		{tempoapi.StreamingService, "SearchTagsV2", "", true},
		{tempoapi.StreamingService, "SearchTagValues", field(1, "value"), true},
		{tempoapi.StreamingService, "SearchTagValuesV2", field(1, "span.value"), true},
		{tempoapi.StreamingService, "MetricsQueryRange", field(1, "{ } | rate() by (span.value)"), true},
		{tempoapi.StreamingService, "MetricsQueryInstant", field(1, "{ } | rate() by (resource.value)"), true},
		{jaegerapi.ServiceV2, "GetTrace", field(1, string(binaryID)), true},
		{jaegerapi.ServiceV2, "FindTraces", field(1, field(1, "cart")), true},
		{jaegerapi.ServiceV2, "GetServices", "", false},
		{jaegerapi.ServiceV2, "GetOperations", field(1, "ledger"), false},
		{jaegerapi.ServiceV2, "GetDependencies", field(1, second(now.Add(-time.Hour))) + field(2, second(now)), false},
		{jaegerapi.ServiceV3, "GetTrace", field(1, id), true},
		{jaegerapi.ServiceV3, "GetTraces", field(1, field(1, id)), true},
		{jaegerapi.ServiceV3, "FindTraces", field(1, times), true},
		{jaegerapi.ServiceV3, "FindTraceSummaries", field(1, times), false},
		{jaegerapi.ServiceV3, "GetOperations", field(1, "ledger"), false},
	} {
		body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(c.fields))), c.fields...)
		check("gRPC "+c.service+"/"+c.method, c.telling, func(namespaces ...string) (int, []byte) {
			status, got := ask("POST", "/"+c.service+"/"+c.method, "", body, namespaces...)
			if !bytes.Contains(got, []byte("Grpc-Status: 0")) {
				status = 500
			}
			return status, got
		})
	}

	// What is hidden is not found either, and the tree stays whole.
	for path, spans := range map[string]int{
		"/api/traces?tag=" + q("value:"+marker+"0"):                            0,
		"/api/traces?tag=" + q("otel.status_description:"+marker):              0,
		"/api/traces?limit=1&tag=" + q("http.route:/of/cart"):                  4,
		"/api/traces?limit=1&service=ledger&tag=" + q("error:true"):            4,
		"/api/traces?limit=1&service=ledger&tag=" + q("http.route:/of/ledger"): 0,
		"/zipkin/api/v2/traces?annotationQuery=" + q("value="+marker+"0"):      0,
	} {
		status, got := ask("GET", path, "", nil, "shop")
		if n := bytes.Count(got, []byte(`"operationName"`)); status != 200 || n != spans {
			t.Errorf("%s, limited: status %d, %d spans, want %d\n%.2000s", path, status, n, spans, got)
		}
	}
	if status, _ := ask("GET", "/api/services", "", nil, "shop", "pay"); status != 400 {
		t.Errorf("two lists of namespaces: status %d, want 400", status)
	}
}

// field is a text in a message of protobuf.
func field(num byte, text string) string { return string([]byte{num<<3 | 2, byte(len(text))}) + text }
