package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// asTenant sends requests with the header of a tenant.
type asTenant string

func (a asTenant) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Scope-OrgID", string(a))
	return http.DefaultTransport.RoundTrip(r)
}

// TestModels calls the MCP tools with the protocol's official client.
func TestModels(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.Frontend.MCP = true, true
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "a", 30)
		call := func(who, name string, arguments map[string]any) (string, bool) {
			t.Helper()
			client := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil)
			session, err := client.Connect(t.Context(), &mcp.StreamableClientTransport{
				Endpoint: "http://" + addr["ports.tempo"] + "/api/mcp", HTTPClient: &http.Client{Transport: asTenant(who)}, DisableStandaloneSSE: true,
			}, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer session.Close()
			got, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: name, Arguments: arguments})
			if err != nil {
				t.Fatalf("%s %v: %v", name, arguments, err)
			}
			return got.Content[0].(*mcp.TextContent).Text, got.IsError
		}
		if _, err := clew(t, "load", "--url", addr["ports.otlp_grpc"], "--tenant", "shop", "--quiet", "--replay", "--seed", "1", "--spans", "120000",
			"--window", "30m", "--fault", "errors service=payment share=0.9 from=-10m"); err != nil {
			t.Fatal(err)
		}
		if got, failed := call("shop", "get-findings", nil); failed || !strings.Contains(got, `"service":"payment"`) {
			t.Errorf("payment fails, and the findings are %.600s", got)
		}
		if _, err := clew(t, "load", "--url", addr["ports.otlp_grpc"], "--tenant", "blip", "--quiet", "--replay", "--seed", "1", "--spans", "40000",
			"--window", "30m", "--fault", "errors service=catalog share=0.9 from=-10m until=-9m45s"); err != nil {
			t.Fatal(err)
		}
		if got, _ := call("blip", "get-findings", nil); !strings.Contains(got, `"whyMinor":{"kind":"brief","text":"`) {
			t.Errorf("catalog failed for 15 s, and the findings are %.600s", got)
		}
		if got, _ := call("shop", "get-errors", nil); len([]rune(got)) > 40_000 || !strings.HasPrefix(got, `{"leftOut":`) {
			t.Errorf("the errors have %d bytes: %.600s", len(got), got)
		}
		listed, err := clew(t, "services", "--since", "2m", "--url", addr["ports.jaeger"], "--tenant", "shop")
		if err != nil || !regexp.MustCompile(`\npayment .*(critical|major).* fail`).MatchString(listed) {
			t.Errorf("in a range that begins after the incident: %v\n%s", err, listed)
		}
		found, _ := call("a", "traceql-search", map[string]any{"query": "{ }"})
		_, id, _ := strings.Cut(found, `"traceID":"`)
		if len(id) < 32 {
			t.Fatalf("search: %s", found)
		}
		id = id[:32]
		for _, tt := range []struct {
			who, tool string
			arguments map[string]any
			want      string
			fails     bool
		}{
			{"a", "get-trace", map[string]any{"trace_id": id}, id, false},
			{"a", "get-trace", map[string]any{"trace_id": "x/../../y"}, "hexadecimal", true},
			{"a", "get-trace", nil, "argument trace_id is missing", true},
			{"a", "traceql-metrics-instant", map[string]any{"query": "{ } | count_over_time()"}, `"value":30`, false},
			{"a", "traceql-metrics-range", map[string]any{"query": "{ } | rate()"}, `"samples"`, false},
			{"a", "traceql-search", map[string]any{"query": "{ statu = error }"}, `did you mean "status"`, true},
			{"a", "traceql-search", map[string]any{"query": "{ }", "end": "2020-01-01T00:00:00Z"}, `"traces":[]`, false},
			{"a", "traceql-search", map[string]any{"query": "{ }", "limit": "1"}, "argument \"limit\" is not known", true},
			{"a", "get-attribute-names", map[string]any{"scope": "resource"}, "service.name", false},
			{"a", "get-attribute-values", map[string]any{"name": "resource.service.name"}, telling, false},
			{"a", "docs-traceql", nil, "quantile_over_time", false},
			{"a", "get-breakdown", map[string]any{"q": "{ }", "slowest": "5"}, `"criticalTotal":`, false},
			{"b", "get-breakdown", map[string]any{"q": "{ }"}, `"nodes":[]`, false},
			{"a", "get-findings", nil, `"findings":[]`, false},
			{"a", "get-differences", map[string]any{"q": "{ }", "selection": "{ }"}, `"selected":30`, false},
			{"a", "get-differences", map[string]any{"q": "{ }"}, "argument selection is missing", true},
			{"a", "get-service-graph", map[string]any{"depth": "2"}, "parameter depth", true},
			{"a", "get-service-graph", nil, `"edges":[`, false},
			{"a", "compare-traces", map[string]any{"a": id, "b": id}, `"summary"`, false},
			{"a", "get-llm-usage", nil, `"total":{"name":"","calls":0,`, false},
			{"a", "get-llm-usage", map[string]any{"trace": id}, `"steps":[]`, false},
			{"shop", "get-customers", map[string]any{"service": "payment"}, `"failures":`, false},
			{"a", "get-customers", map[string]any{"slo": "none"}, "no such SLO", true},
			{"a", "get-statements", nil, `"dependencies":[`, false},
			{"a", "check-instrumentation", map[string]any{"service": telling}, `"notices":[`, false},
			{"shop", "get-findings", map[string]any{"service": "paymnet"}, `did you mean "payment"?`, true},
			{"b", "get-errors", map[string]any{"service": "paymnet"}, "nothing has sent spans", true},
			{"a", "check-release", map[string]any{"service": telling, "version": "2"}, `"verdict":"unknown"`, false},
			{"a", "get-errors", nil, `"groups":[`, false},
			{"a", "find-traces-by-value", map[string]any{"text": telling}, "resource.service.name", false},
			{"b", "compare-traces", map[string]any{"a": id}, "status 404", true},
			{"b", "traceql-search", map[string]any{"query": "{ }"}, `"traces":[]`, false},
			{"", "traceql-search", map[string]any{"query": "{ }"}, "status 401", true},
		} {
			if got, failed := call(tt.who, tt.tool, tt.arguments); !strings.Contains(got, tt.want) || failed != tt.fails {
				t.Errorf("%s asks %s %v: %.600s, failed: %v; want %s", tt.who, tt.tool, tt.arguments, got, failed, tt.want)
			}
		}
	})
}
