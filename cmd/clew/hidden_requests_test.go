package main

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
)

// queries are in TraceQL, about all that spans can say.
var (
	searches = []string{
		"{}", "{ status = error }", "{ .http.route = `value-1` }", "{ span.http.route != nil } | select(span.http.route, event:name, statusMessage, instrumentation:name, nestedSetLeft, nestedSetParent)",
		"{ span.user.id = nil }", "{ name =~ `op-[12].*` } >> { span.error = nil }", "{ .user.id > 1 } || { resource.host.name =~ `v.*` }", "{} | by(span.http.route) | count() > 0",
		"{ event:name = `exception` } | avg(duration) > 1ms", "{ rootServiceName = `service-1` }", "{ kind = server } | select(parent.name, traceDuration)", "{ status = error } &>> { }",
		"{ .peer.service = nil } | max(span.http.status_code) >= 0", "{ statusMessage != nil }", "{ link:traceID != nil }", "{} | select(childCount, resource.k8s.pod.name)",
	}
	measures = []string{
		"{} | rate()", "{} | count_over_time() by (resource.service.name, name)", "{} | rate() by (span.http.route)", "{} | quantile_over_time(duration, .5, .9) by (resource.k8s.namespace.name)",
		"{} | compare({ status = error })", "{} | max_over_time(span.http.status_code) by (resource.host.name)", "{} | histogram_over_time(duration)", "{ .error } | count_over_time() by (event:name)",
		"{} | rate() by (parent.resource.service.name, span.user.id) | topk(3)", "{ statusMessage != nil } | rate() by (name)",
	}
	promQueries = []string{ // with the attributes of TestHidden
		"traces_spanmetrics_calls_total", "sum by (http_route, k8s_pod_name) (increase(traces_spanmetrics_calls_total[5m]))", "increase(traces_service_graph_request_total[5m])",
		`histogram_quantile(.9, sum by (le, service) (rate(traces_spanmetrics_latency_bucket{http_route!=""}[5m])))`, "sum by (server) (traces_service_graph_request_client_seconds_sum)",
		"increase(traces_llm_tokens_total[5m])",
	}
	tags = []string{"http.route", "span.http.route", "resource.service.name", "service.name", "resource.k8s.pod.name", "name", "status", "statusMessage", "event:name", "instrumentation:name", "span.number", ".user.id", "rootName"}
)

// apis are the packages that answer queries, and where the gateway has them below a tenant.
var apis = map[string]string{"frontend/clewapi": "", "frontend/jaegerapi": "", "frontend/promapi": "", "frontend/tempoapi": "/tempo", "frontend/zipkinapi": "/zipkin"}

// hiddenRequests are what is asked of each route, by package and route: paths below a tenant
// of the gateway. spans start within a minute after at.
func hiddenRequests(at time.Time, spans *told) map[string][]string {
	q := url.QueryEscape
	begin, end := at.Add(-time.Minute), at.Add(2*time.Minute)
	seconds := fmt.Sprintf("start=%d&end=%d", begin.Unix(), end.Unix())
	micro := fmt.Sprintf("start=%d&end=%d", begin.UnixMicro(), end.UnixMicro())
	milli := fmt.Sprintf("endTs=%d&lookback=%d", end.UnixMilli(), end.Sub(begin).Milliseconds())
	v3 := "query.startTimeMin=" + q(begin.Format(time.RFC3339)) + "&query.startTimeMax=" + q(end.Format(time.RFC3339))
	out := map[string][]string{}
	to := func(api string) func(route string, paths ...string) {
		return func(route string, paths ...string) {
			for _, p := range paths {
				out[api+" "+route] = append(out[api+" "+route], apis[api]+p)
			}
		}
	}

	jaeger := to("frontend/jaegerapi")
	jaeger("GET /api/services", "/api/services")
	jaeger("GET /api/services/{service}/operations", "/api/services/service-1/operations", "/api/services/none/operations")
	jaeger("GET /api/services/{rest...}", "/api/services/a/b/operations")
	jaeger("GET /api/operations", "/api/operations?service=service-2", "/api/operations?service=service-2&spanKind=server", "/api/operations")
	jaeger("GET /api/dependencies", "/api/dependencies?"+milli, "/api/dependencies?service=service-1&"+milli)
	monitored := "?service=service-1&service=service-2&spanKind=server&spanKind=client&step=10000&ratePer=60000&" + milli
	jaeger("GET /api/metrics/calls", "/api/metrics/calls"+monitored, "/api/metrics/calls"+monitored+"&groupByOperation=true")
	jaeger("GET /api/metrics/errors", "/api/metrics/errors"+monitored, "/api/metrics/errors"+monitored+"&groupByOperation=true")
	jaeger("GET /api/metrics/latencies", "/api/metrics/latencies"+monitored+"&quantile=0.5", "/api/metrics/latencies"+monitored+"&quantile=0.95&groupByOperation=true")
	jaeger("GET /api/metrics/minstep", "/api/metrics/minstep")
	jaeger("POST /api/transform", "/api/transform")
	jaeger("GET /api/v3/services", "/api/v3/services")
	jaeger("GET /api/v3/operations", "/api/v3/operations?service=service-3")
	for _, of := range []string{"", "&service=service-1", "&limit=7", "&tags=" + q(`{"http.route":"value-1"}`), "&tag=error:true", "&tag=user.id:2", "&tag=" + q("otel.status_description:x"), "&minDuration=100ms&operation=op-2", "&tag=" + q(`http.route:["a"]`)} {
		jaeger("GET /api/traces", "/api/traces?"+micro+of)
	}
	jaeger("GET /api/traces", "/api/traces?traceID="+spans.ids[0]+"&traceID="+spans.ids[1])
	for _, of := range []string{"", "&query.serviceName=service-1", "&query.searchDepth=5", "&query.attributes=" + q(`{"http.route":"value-1"}`),
		"&query.filter=" + q(`{"call":{"op":"exists","args":[{"attr":{"key":"user.id"}}]}}`), "&query.filter=" + q(`{"call":{"op":"ne","args":[{"field":{"level":"span","name":"traceState"}},{"scalar":{"value":"x"}}]}}`)} {
		jaeger("GET /api/v3/traces", "/api/v3/traces?"+v3+of)
		jaeger("GET /api/v3/trace-summaries", "/api/v3/trace-summaries?"+v3+of)
	}
	for _, of := range []string{"", "&query.pagination.pageSize=7", "&query.filter=" + q(`{"op":"exists","args":[{"attr":{"key":"user.id"}}]}`),
		"&query.orderBy=" + q(`[{"expression":{"field":{"level":"span","name":"duration"}},"direction":"desc"}]`)} {
		jaeger("GET /api/v3/spans", "/api/v3/spans?"+v3+of)
	}
	jaeger("GET /api/v3/trace-summaries", "/api/v3/trace-summaries?"+v3+"&query.pagination.pageSize=3&query.attributes="+q(`{"http.route":"value-1"}`))
	jaeger("GET /api/v3/dependencies", "/api/v3/dependencies?startTime="+q(begin.Format(time.RFC3339))+"&endTime="+q(end.Format(time.RFC3339)))
	jaeger("GET /api/v3/capabilities", "/api/v3/capabilities")
	for _, path := range []string{"/api/v3/spans", "/api/v3/traces", "/api/v3/trace-summaries"} {
		jaeger("POST "+path, path) // the same handlers as for GET
	}

	zipkin := to("frontend/zipkinapi")
	zipkin("GET /api/v2/services", "/api/v2/services")
	zipkin("GET /api/v2/spans", "/api/v2/spans?serviceName=service-1")
	zipkin("GET /api/v2/remoteServices", "/api/v2/remoteServices?serviceName=service-1", "/api/v2/remoteServices?serviceName=service-4")
	zipkin("GET /api/v2/dependencies", "/api/v2/dependencies?"+milli)
	zipkin("GET /api/v2/autocompleteKeys", "/api/v2/autocompleteKeys")
	zipkin("GET /api/v2/autocompleteValues", "/api/v2/autocompleteValues?key=http.route", "/api/v2/autocompleteValues?key=number")
	zipkin("GET /config.json", "/config.json")
	zipkin("GET /api/v2/traceMany", "/api/v2/traceMany?traceIds="+strings.Join(spans.ids[:9], ","))
	for _, of := range []string{"", "&serviceName=service-1", "&limit=5", "&annotationQuery=" + q("http.route=value-1"), "&annotationQuery=" + q("error and exception"), "&annotationQuery=" + q("user.id=[1]"), "&remoteServiceName=value-1", "&spanName=op-1&minDuration=1000"} {
		zipkin("GET /api/v2/traces", "/api/v2/traces?"+milli+of)
	}

	tempo := to("frontend/tempoapi")
	tempo("GET /status/services", "/status/services")
	tempo("GET /api/echo", "/api/echo")
	tempo("GET /api/status/buildinfo", "/api/status/buildinfo")
	tempo("POST /api/mcp", "/api/mcp")
	tempo("GET /api/search", "/api/search", "/api/search?"+seconds+"&tags="+q("http.route=value-1"), "/api/search?q="+q("{ nonsense"))
	for i, s := range searches {
		tempo("GET /api/search", fmt.Sprintf("/api/search?explain=true&limit=%d&%s&q=%s", 5+30*(i%2), seconds, q(s)))
	}
	for i, m := range measures {
		tempo("GET /api/metrics/query_range", fmt.Sprintf("/api/metrics/query_range?explain=%t&step=%ds&%s&q=%s", i%2 == 0, 10+i, seconds, q(m)))
		tempo("GET /api/metrics/query", fmt.Sprintf("/api/metrics/query?completeness=true&%s&q=%s", seconds, q(m)))
	}
	tempo("GET /api/metrics/query_range", "/api/metrics/query_range?maxSeries=2&step=30s&"+seconds+"&q="+q("{} | rate() by (name, span.http.route)"))
	tempo("GET /api/search/tags", "/api/search/tags", "/api/search/tags?limit=5&"+seconds)
	for _, of := range []string{"", "&scope=span", "&scope=resource&limit=4", "&scope=event", "&q=" + q("{ status = error }")} {
		tempo("GET /api/v2/search/tags", "/api/v2/search/tags?"+seconds+of)
	}
	for i, tag := range tags {
		tempo("GET /api/search/tag/{tag...}", "/api/search/tag/"+tag+"/values")
		tempo("GET /api/v2/search/tag/{tag...}", fmt.Sprintf("/api/v2/search/tag/%s/values?limit=%d&%s", tag, 3+50*(i%2), seconds), "/api/v2/search/tag/"+tag+"/values?q="+q("{ resource.service.name = `service-1` }"))
	}

	prometheus := func(route string, parameters ...string) {
		for _, p := range parameters {
			to("frontend/promapi")("GET /prometheus/api/v1/"+route, "/prometheus/api/v1/"+route+"?"+p)
		}
	}
	for _, text := range promQueries {
		prometheus("query", fmt.Sprintf("time=%d&query=%s", end.Unix(), q(text)))
		prometheus("query_range", "step=45&"+seconds+"&query="+q(text))
		prometheus("query_exemplars", seconds+"&query="+q(text))
	}
	prometheus("series", seconds+"&match[]=traces_spanmetrics_calls_total", seconds+"&match[]=traces_service_graph_request_total")
	prometheus("series", seconds+"&match[]=clew_deployment")
	prometheus("labels", seconds, seconds+"&match[]="+q(`{http_route="value-1"}`))
	for _, label := range []string{"__name__", "http_route", "k8s_pod_name", "server", "client"} {
		to("frontend/promapi")("GET /prometheus/api/v1/label/{name}/values", "/prometheus/api/v1/label/"+label+"/values?"+seconds)
	}
	for _, route := range []string{"metadata", "rules", "alerts", "status/buildinfo"} {
		prometheus(route, "")
	}

	own := func(route string, parameters ...string) {
		for _, p := range parameters {
			to("frontend/clewapi")("GET /api/clew/"+route, "/api/clew/"+route+"?"+seconds+"&"+p)
		}
	}
	own("environments", "", "contains=e")
	for _, environment := range []string{"", "value-1"} {
		to("frontend/clewapi")("GET /api/clew/environments", "/api/clew/environments?start=1000000000&end=1000003600&newest=true&environment="+environment)
	}
	for _, route := range []string{"services", "deployments", "graph", "findings", "errors"} {
		own(route, "", "service=service-1", "environment=value-1", "environment=%3Cnone%3E")
	}
	own("versions", "service=service-1", "service=service-2")
	own("earlier", "service=service-1&ago=1m", "service=service-2&ago=1m", "dependency=value-1&dependencyKind=external&ago=1m")
	own("namespaces", "recent=true", "namespaces=other")
	own("instrumentation", "service=service-1", "service=service-2")
	own("check", "service=service-1&version=1", "service=service-1&by=http.route&version=value-1&warmup=0&timeout=1m", "service=service-2&by=k8s.namespace.name&version=bank&warmup=0&timeout=1m")
	to("frontend/clewapi")("POST /api/clew/check", "/api/clew/check") // the same check as for GET
	own("operations", "service=service-1", "service=service-2")
	own("totals", "", "service=service-1")
	own("errors", "stacks=true", "namespaces=bank")
	own("statements", "", "name=value-0&lines=true", "name=value-1&kind=external", "name=value-2&kind=queue&lines=true")
	own("breakdown", "q="+q("{}"), "service=service-1&slowest=20", "wholeTraces=true&q="+q("{ .http.route != nil }")+"&baseline="+q("{ status = error }"))
	own("names", "", "environment=value-1")
	own("spans", "", "service=service-1&incoming=true&sort=slowest", "failed=true&limit=5", "q="+q("{ .http.route != nil }"), "below="+q("{ .user.id != nil }"),
		"dependency=value-1&dependencyKind=external", "dependency=value-0&dependencyKind=external&statement=0", "dependency=value-2&dependencyKind=queue&side=both",
		"caller=service-1&service=service-0", "caller=service-2&service=value-1&failed=true", "group=", "group=&limit=3&sort=slowest", "group=&handled=true", "group=&version=1", "llm=true",
		"values=true&service=service-1", "values=true&group=", "narrow="+q("{ .user.id != nil }"), "group=&narrow="+q("{ .user.id != nil }"))
	for _, ids := range spans.some {
		own("span", ids)
	}
	own("errors", "service=service-1&operation=op-1", "dependency=value-1&dependencyKind=external")
	own("breakdown", "dependency=value-1&dependencyKind=external")
	own("outcomes", "trace="+spans.ids[0], "trace="+spans.ids[1])
	own("links", "")
	own("log-settings", "")
	own("usage", "", "service=service-1")
	own("archive", "")
	to("frontend/clewapi")("GET /api/clew/archive/{id}", "/api/clew/archive/"+spans.ids[0])
	jaeger("POST /api/archive/{id}", "/api/archive/"+spans.ids[0])
	own("llm", "", "exists=true", "conversation=value-1", "trace="+spans.ids[0], "trace="+spans.ids[1])
	own("queries", "")
	own("incidents", "", "service=service-1")
	own("customers", "incident=none", "slo=none") // the tests of frontend/incidents have incidents with customers
	own("customers", "service=service-1", "service=service-2&sort=failures&limit=2", "service=service-1&attribute=http.route&sort=p95", "service=service-0&environment=value-1")
	own("alerts", "", "service=service-1")
	own("notifications", "")
	own("rules", "")
	own("rules/chart", "name=none")
	own("rules/export", "")
	own("frequent-values", "service=service-1", "value=value-2", "q="+q("{ !(.http.route = \"value-1\") }"))
	own("differences", "selection="+q("{ status = error }"), "q="+q("{ .http.route != nil }")+"&selection="+q("{ duration > 100ms }"))
	own("find", "text=value-1", "text=2&sort=slowest", "text="+q("http.route=value-1"), "text="+spans.ids[0], "text=op-1&limit=3")
	own("search", "sort=slowest&limit=5", "service=service-1&tags="+q(`{"error":"true"}`), "value=value-2", "match=trace&value=value-1&value=value-2", "q="+q("{ .http.route != nil }"))

	for _, id := range append(spans.ids[:5:5], "abc", "none") {
		own("compare", "a="+id, "a="+id+"&b="+spans.ids[6])
		jaeger("GET /api/traces/{id}", "/api/traces/"+id, "/api/traces/"+id+"?raw=true&prettyPrint=true")
		jaeger("GET /api/v3/traces/{id}", "/api/v3/traces/"+id)
		zipkin("GET /api/v2/trace/{id}", "/api/v2/trace/"+id)
		tempo("GET /api/traces/{id}", "/api/traces/"+id)
		tempo("GET /api/v2/traces/{id}", "/api/v2/traces/"+id, "/api/v2/traces/"+id+"?keep_hierarchy=true&match_depth=1&q="+q("{ .http.route != nil || name = `op-1` }"))
	}
	return out
}

// hiddenModels are what language models ask, by tool.
func hiddenModels(at time.Time, spans *told) map[string][]string {
	within := fmt.Sprintf(`"start":%q,"end":%q`, at.Add(-time.Minute).Format(time.RFC3339), at.Add(2*time.Minute).Format(time.RFC3339))
	out := map[string][]string{
		"get-attribute-names":   {`{}`, `{"scope":"span"}`},
		"get-attribute-values":  {`{"name":"span.http.route"}`, `{"name":"resource.service.name","filter-query":"{ .user.id != nil }"}`},
		"docs-traceql":          {`{}`},
		"get-breakdown":         {`{"q":"{}",` + within + "}"},
		"get-environments":      {"{" + within + "}"},
		"get-findings":          {"{" + within + "}"},
		"get-past-findings":     {"{" + within + "}"},
		"get-llm-usage":         {"{" + within + "}", `{"conversation":"value-2",` + within + "}"},
		"get-customers":         {`{"service":"service-1",` + within + "}"},
		"get-errors":            {"{" + within + "}"},
		"get-service-graph":     {`{"service":"service-1",` + within + "}"},
		"get-statements":        {"{" + within + "}", `{"name":"value-1",` + within + "}"},
		"get-differences":       {`{"q":"{}","selection":"{ status = error }",` + within + "}"},
		"find-traces-by-value":  {`{"text":"value-1",` + within + "}"},
		"compare-traces":        {`{"a":"` + spans.ids[0] + `"}`},
		"check-release":         {`{"service":"service-1","version":"value-1","by":"http.route"}`},
		"check-instrumentation": {`{"service":"service-1",` + within + "}"},
	}
	add := func(tool, format string, values ...any) {
		out[tool] = append(out[tool], fmt.Sprintf(format, values...))
	}
	for i := range 4 {
		add("get-trace", `{"trace_id":%q}`, spans.ids[i])
		add("traceql-search", `{"query":%q,%s}`, searches[i], within)
		add("traceql-metrics-instant", `{"query":%q,%s}`, measures[i], within)
		add("traceql-metrics-range", `{"query":%q,%s}`, measures[i+4], within)
	}
	return out
}

// message is a message of protobuf, from numbers of fields and their values.
func message(fields ...any) string {
	var b []byte
	for i := 0; i < len(fields); i += 2 {
		switch num := uint64(fields[i].(int)) << 3; v := fields[i+1].(type) {
		case int64:
			b = binary.AppendUvarint(binary.AppendUvarint(b, num), uint64(v))
		case string:
			b = append(binary.AppendUvarint(binary.AppendUvarint(b, num|2), uint64(len(v))), v...)
		}
	}
	return string(b)
}

// hiddenCalls are messages for each method over gRPC.
func hiddenCalls(at time.Time, spans *told) map[string][]string {
	begin, end := at.Add(-time.Minute).Unix(), at.Add(2*time.Minute).Unix()
	from, to := message(1, begin), message(1, end)
	out := map[string][]string{
		jaegerapi.ServiceV2 + "/GetServices":           {""},
		jaegerapi.ServiceV2 + "/GetOperations":         {message(1, "service-1")},
		jaegerapi.ServiceV2 + "/GetDependencies":       {message(1, from, 2, to)},
		jaegerapi.ServiceV3 + "/GetServices":           {""},
		jaegerapi.ServiceV3 + "/GetOperations":         {message(1, "service-1"), message(1, "service-2", 2, "server")},
		jaegerapi.ServiceV3 + "/GetDependencies":       {message(1, from, 2, to)},
		tempoapi.StreamingService + "/SearchTags":      {"", message(5, int64(4))},
		tempoapi.StreamingService + "/SearchTagsV2":    {"", message(1, "span"), message(2, "{ status = error }", 3, begin, 4, end)},
		tempoapi.StreamingService + "/SearchTagValues": {},
	}
	add := func(method, msg string) { out[method] = append(out[method], msg) }
	for _, service := range []string{jaegerapi.ServiceV3Capabilities, jaegerapi.ServiceStorageCapabilities} {
		add(service+"/GetCapabilities", "")
	}
	add(jaegerapi.ServiceTraceReader+"/GetServices", "")
	add(jaegerapi.ServiceTraceReader+"/GetOperations", message(1, "service-1"))
	add(jaegerapi.ServiceDependencyReader+"/GetDependencies", message(1, from, 2, to))
	for _, service := range []string{jaegerapi.ServiceV3, jaegerapi.ServiceTraceReader} {
		add(service+"/FindSpans", message(1, message(1, from, 2, to)))
	}
	for _, method := range []string{"FindTraces", "FindTraceIDs", "FindTraceSummaries"} {
		for _, of := range []string{message(8, int64(5)), message(3, message(1, "http.route", 2, message(1, "value-1")))} {
			add(jaegerapi.ServiceTraceReader+"/"+method, message(1, of+message(4, from, 5, to)))
		}
	}
	for _, id := range spans.ids[:4] {
		b, _ := hex.DecodeString(id)
		add(jaegerapi.ServiceV2+"/GetTrace", message(1, string(b)))
		add(jaegerapi.ServiceTraceReader+"/GetTraces", message(1, message(1, string(b))))
		add(jaegerapi.ServiceV3+"/GetTrace", message(1, id))
		add(jaegerapi.ServiceV3+"/GetTraces", message(1, message(1, id)))
		add(jaegerapi.ServiceV2+"/ArchiveTrace", message(1, string(b)))
	}
	for _, of := range []string{"", message(1, "service-1"), message(3, message(1, "http.route", 2, "value-1")), message(8, int64(5))} {
		find := message(1, of+message(4, from, 5, to))
		add(jaegerapi.ServiceV2+"/FindTraces", find)
		add(jaegerapi.ServiceV3+"/FindTraces", find)
		add(jaegerapi.ServiceV3+"/FindTraceSummaries", find)
	}
	for _, s := range searches {
		add(tempoapi.StreamingService+"/Search", message(8, s, 4, int64(30), 5, begin, 6, end, 9, int64(3)))
	}
	for _, m := range measures {
		add(tempoapi.StreamingService+"/MetricsQueryRange", message(1, m, 2, begin, 3, end, 4, int64(15e9)))
		add(tempoapi.StreamingService+"/MetricsQueryInstant", message(1, m, 2, begin, 3, end))
	}
	for _, tag := range tags {
		add(tempoapi.StreamingService+"/SearchTagValues", message(1, tag))
		add(tempoapi.StreamingService+"/SearchTagValuesV2", message(1, tag, 4, begin, 5, end))
	}
	return out
}

// TestHiddenRequests checks that the test requests cover every query route and method.
func TestHiddenRequests(t *testing.T) {
	spans := &told{ids: make([]string, 20), some: make([]string, 1)}
	asked := hiddenRequests(time.Now(), spans)
	for api := range apis {
		for route := range registeredRoutes(t, api) {
			changes := strings.HasPrefix(route, "PUT ") || strings.HasPrefix(route, "DELETE ") // refused to such readers: TestSavedQueries
			changes = changes || strings.HasPrefix(route, "POST /api/clew/rules")              // TestStoredRulesOverHTTP
			changes = changes || strings.HasPrefix(route, "POST /api/clew/notifications")      // TestNotificationsOverHTTP
			if len(asked[api+" "+route]) == 0 && !changes && route != "GET /health" {          // which the gateway does not pass on
				t.Errorf("no request of TestHidden for %s of %s: add some to hiddenRequests", route, api)
			}
		}
	}
	calls := hiddenCalls(time.Now(), spans)
	c := frontend.DefaultConfig()
	for _, s := range []*grpc.Server{jaegerapi.New(c, nil, frontend.Options{}).NewGRPCServer(), tempoapi.New(c, nil, nil, frontend.Options{}).NewGRPCServer()} {
		for service, info := range s.GetServiceInfo() {
			for _, m := range info.Methods {
				if len(calls[service+"/"+m.Name]) == 0 && service != "grpc.health.v1.Health" {
					t.Errorf("no message of TestHidden for %s/%s: add some to hiddenCalls", service, m.Name)
				}
			}
		}
	}
}

// toolNames reads an answer to tools/list.
func toolNames(answer string) (out []string) {
	for _, part := range strings.Split(answer, `"name":"`)[1:] {
		name, _, _ := strings.Cut(part, `"`)
		out = append(out, name)
	}
	return out
}

func modelCall(id int, tool, arguments string) string {
	return `{"jsonrpc":"2.0","id":` + strconv.Itoa(id) + `,"method":"tools/call","params":{"name":"` + tool + `","arguments":` + arguments + `}}`
}
