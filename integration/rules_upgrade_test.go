package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func textAttribute(key, value string) []*commonpb.KeyValue {
	return []*commonpb.KeyValue{{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}}}
}

// TestRulesOfTheEarlierGeneration stores rules while Clew counts as 0.3.0 does. With the new block format, the same
// spans have another operation, which the rules follow, and a DNS lookup no longer makes a peer.
func TestRulesOfTheEarlierGeneration(t *testing.T) {
	t.Parallel()
	at := uint64(time.Now().Add(-3 * time.Hour).UnixNano())
	scope := &tracepb.ScopeSpans{Spans: []*tracepb.Span{
		{Name: "GET /errors/404", Kind: tracepb.Span_SPAN_KIND_SERVER, Attributes: append(textAttribute("http.route", "/errors/404"), textAttribute("http.request.method", "GET")...)},
		{Name: "dns.lookup", Kind: tracepb.Span_SPAN_KIND_CLIENT, Attributes: textAttribute("server.address", "resolver.example")},
		{Name: "fetch", Kind: tracepb.Span_SPAN_KIND_CLIENT, Attributes: textAttribute("server.address", "bank.example")},
	}}
	for i, s := range scope.Spans {
		s.TraceId, s.SpanId, s.StartTimeUnixNano, s.EndTimeUnixNano = []byte("0123456789abcdef"), harness.SpanID(i), at, at+1e6
		if i > 0 {
			s.ParentSpanId = harness.SpanID(0)
		}
	}
	dir, flags := t.TempDir(), []string{"--set", "self_tracing.enabled=false"}
	p := harness.Start(t, dir, append(flags, "--set", "storage.block_format=4")...)
	p.MustSend(t, &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{
		{Resource: &resourcepb.Resource{Attributes: textAttribute("service.name", "shop")}, ScopeSpans: []*tracepb.ScopeSpans{scope}},
	}})
	p.Flush(t)
	const calls = `{"name": %q, "alert": {"query": "sum(increase(traces_service_graph_request_total{server=\"%[1]s\"}[1d]))", "op": ">", "threshold": 0}}`
	for _, body := range []string{
		fmt.Sprintf(calls, "resolver.example"),
		fmt.Sprintf(calls, "bank.example"),
		`{"name": "pages", "alert": {"query": "sum(increase(traces_spanmetrics_calls_total{operation=\"GET /errors/{id}\"}[1d]))", "op": ">", "threshold": 0}}`,
		`{"name": "errors", "objective": {"service": "shop", "normalizedOperation": "GET /errors/{id}", "target": 0.9}}`,
		`{"name": "fetch", "objective": {"service": "shop", "normalizedOperation": "fetch", "target": 0.9}}`,
	} {
		res, err := http.Post("http://"+p.Tempo+"/api/clew/rules", "application/json", strings.NewReader(body))
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatal(body, res, err)
		}
		res.Body.Close()
	}
	// await waits for the name, the state and the warnings of each rule.
	await := func(want ...string) {
		t.Helper()
		testwait.Until(t, strings.Join(want, "; "), func() bool {
			var answer struct {
				Rules []struct {
					Name, State string
					Warnings    []string
				}
			}
			_, body := harness.Get(t, "http://"+p.Tempo+"/api/clew/rules")
			_ = json.Unmarshal(body, &answer) // without rules, the wait goes on
			for _, text := range want {
				if !strings.Contains(fmt.Sprint(answer.Rules), text) {
					return false
				}
			}
			return true
		})
	}
	await("{resolver.example firing []}", "{bank.example firing []}", "{pages firing []}", "{errors ok []}", "{fetch ok []}")
	p.Stop(t, syscall.SIGTERM)

	p = harness.Start(t, dir, flags...)
	await("{pages firing []}", "{errors ok []}", "{fetch ok []}", "{bank.example firing []}",
		`[the peer "resolver.example" has had no calls`, "only spans that prepare a call")
	testwait.Until(t, "the metric counts the rule", func() bool { return p.Metric(t, "clew_ruler_rules_without_calls") == 1 })
	testwait.Until(t, "the log has the warning", func() bool {
		return strings.Count(p.Log(), "names something that has no calls") == 1
	})
}
