package main

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/tenant"
)

// recordedRequest is a request whose answer is recorded from the previous release.
type recordedRequest struct {
	// route is one of servedRoutes, "gRPC " and a method, or "MCP " and a tool.
	route string
	// label tells the requests of a route apart.
	label  string
	port   string // its key
	path   string // with parameters; for gRPC the method
	body   string
	header []string // names and values in turn
	// outline compares only the status, the content type and the top-level members, of which there may be more.
	outline bool
}

func (r *recordedRequest) name() string { return strings.TrimSpace(r.route + " " + r.label) }

// recordedRequests lists the requests. In their paths and bodies, $NAME stands for a time range or an ID.
func recordedRequests() []recordedRequest {
	begin, end := recordedStart, recordedStart.Add(time.Hour)
	rfc := func(t time.Time) string { return t.Format(time.RFC3339) }
	dashed := orderTrace(100).String()
	fill := strings.NewReplacer(
		"$HOUR", fmt.Sprintf("start=%d&end=%d", begin.Unix(), end.Unix()),
		"$LATE", fmt.Sprintf("start=%d&end=%d", end.Add(-20*time.Minute).Unix(), end.Unix()),
		"$MICROS", fmt.Sprintf("start=%d&end=%d", begin.UnixMicro(), end.UnixMicro()),
		"$MILLIS", fmt.Sprintf("endTs=%d&lookback=3660000", end.Add(time.Minute).UnixMilli()),
		"$PARTIAL", fmt.Sprintf("endTs=%d&lookback=610000", end.Add(-15*time.Minute+20*time.Second).UnixMilli()), // not of whole minutes
		"$WEEK", fmt.Sprintf("endTs=%d&lookback=604800000", end.Add(23*time.Hour+30*time.Minute).UnixMilli()), // its last day has half of the spans
		"$V3", "query.startTimeMin="+rfc(begin)+"&query.startTimeMax="+rfc(end),
		"$JSONHOUR", fmt.Sprintf(`"start":%q,"end":%q`, rfc(begin), rfc(end)),
		"$JSONLATE", fmt.Sprintf(`"start":%q,"end":%q`, rfc(end.Add(-20*time.Minute)), rfc(end)),
		"$END", fmt.Sprint(end.Unix()),
		"$SPLIT", orderTrace(0).String(), // in several blocks, with duplicates
		"$FAILED", orderTrace(330).String(), // in a block and in memory
		"$LIVE", orderTrace(479).String(),
		"$DASHED", dashed[:8]+"-"+dashed[8:12]+"-"+dashed[12:16]+"-"+dashed[16:20]+"-"+dashed[20:],
		"$LINKED", recordedTraceID(0xb2, 6).String(),
		"$MISSING", orderTrace(9999).String(),
	).Replace
	var all []recordedRequest
	// get adds requests to a route. Each is a path if it begins with a slash, and else parameters.
	get := func(port, route string, header []string, requests ...string) {
		for _, r := range requests {
			path, parameters, _ := strings.Cut(r, "?")
			if !strings.HasPrefix(r, "/") {
				path, parameters = route, r
			}
			var escaped []string
			for p := range strings.SplitSeq(strings.ReplaceAll(fill(parameters), "&&", "\x00"), "&") { // && is TraceQL's
				if name, value, ok := strings.Cut(p, "="); ok {
					escaped = append(escaped, name+"="+url.QueryEscape(strings.ReplaceAll(value, "\x00", "&&")))
				}
			}
			if len(header) > 0 {
				r += " [" + strings.Join(header, ": ") + "]"
			}
			all = append(all, recordedRequest{route: "GET " + route, label: r, port: port, path: fill(path) + "?" + strings.Join(escaped, "&"), header: header})
		}
	}
	on := func(port string, header ...string) func(string, ...string) {
		return func(route string, requests ...string) { get(port, route, header, requests...) }
	}
	each := func(format string, values ...string) (out []string) {
		for _, v := range values {
			out = append(out, fmt.Sprintf(format, v))
		}
		return out
	}
	ids := []string{"$SPLIT", "$FAILED", "$LIVE", "$LINKED", "$MISSING", "xyz"}

	jaeger := on("ports.jaeger")
	jaeger("/api/services", "")
	jaeger("/api/services/{service}/operations", "/api/services/orders/operations", "/api/services/nobody/operations", "/api/services/legacy%2Fcron/operations")
	jaeger("/api/services/{rest...}", "/api/services/legacy/cron/operations")
	jaeger("/api/operations", "service=orders", "service=orders&spanKind=client", "service=unknown-service", "service=unknown-service&spanKind=internal", "")
	jaeger("/api/traces", each("$MICROS&limit=2&%s", "service=web", "service=payment&operation=POST /charge&minDuration=100ms", `service=orders&tags={"error":"true"}`,
		"service=web&tag=order.id:order-00123", "service=audit&maxDuration=1s", "service=nobody", "service=web&minDuration=soon")...)
	jaeger("/api/traces", "traceID=$LINKED&traceID=$MISSING")
	jaeger("/api/traces/{id}", append(each("/api/traces/%s", ids...), "/api/traces/$SPLIT?raw=true")...)
	jaeger("/api/dependencies", "$MILLIS", "$PARTIAL", "$WEEK", "$MILLIS&service=billing", "$MILLIS&service=payment", "$MILLIS&service=billing&depth=2", "$MILLIS&details=true", "lookback=1h")
	for _, what := range []string{"calls", "errors", "latencies"} {
		jaeger("/api/metrics/"+what, each("$MILLIS&step=600000&quantile=0.9&%s", "service=payment", "service=orders&service=web&spanKind=client&groupByOperation=true", "service=")...)
	}
	jaeger("/api/metrics/minstep", "")
	jaeger("/api/v3/services", "")
	jaeger("/api/v3/operations", "service=billing", "service=unknown-service", "service=orders&spanKind=producer")
	for _, route := range []string{"/api/v3/traces", "/api/v3/trace-summaries"} {
		jaeger(route, each("$V3&query.searchDepth=2&%s", "query.serviceName=mail", `query.serviceName=payment&query.attributes={"card.brand":"amex"}`, "query.serviceName=nobody")...)
	}
	jaeger("/api/v3/spans", "$V3&query.pagination.pageSize=2")
	jaeger("/api/v3/dependencies", "startTime="+rfc(begin)+"&endTime="+rfc(end))
	jaeger("/api/v3/capabilities", "")
	jaeger("/api/v3/traces/{id}", each("/api/v3/traces/%s", ids...)...)
	all = append(all, recordedRequest{route: "POST /api/transform", port: "ports.jaeger", path: "/api/transform", body: `{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"a"}}]},
		"scopeSpans":[{"spans":[{"traceId":"0af7651916cd43dd8448eb211c80319c","spanId":"b7ad6b7169203331","name":"x","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000001000000000","status":{"code":2}}]}]}]}`})

	zipkin, zipkinRecent := on("ports.zipkin"), on("ports.zipkin", tenant.Header, "recent") // some routes only look at the last hour
	zipkin("/api/v2/services", "")
	zipkin("/api/v2/spans", "serviceName=orders", "")
	zipkin("/api/v2/traces", each("$MILLIS&limit=2&%s", "serviceName=billing", "serviceName=payment&annotationQuery=error", "annotationQuery=card.brand=jcb and validated", "spanName=sweep&minDuration=1000", "remoteServiceName=payment")...)
	zipkin("/api/v2/trace/{id}", each("/api/v2/trace/%s", ids...)...)
	zipkin("/api/v2/traceMany", "traceIds=$LIVE,$LINKED,$MISSING")
	zipkin("/api/v2/dependencies", "$MILLIS", "$PARTIAL", "$WEEK", "")
	zipkinRecent("/api/v2/remoteServices", "serviceName=orders")
	zipkinRecent("/api/v2/autocompleteKeys", "")
	zipkinRecent("/api/v2/autocompleteValues", "key=http.route", "key=cart.gift")
	zipkin("/config.json", "")
	zipkin("/health", "")

	searches := []string{
		`{}`, `{ status = error } | select(statusMessage, span.card.brand)`, `{ span.cart.total > 38 && span.cart.gift }`, `{ name =~ "paid.*" } > { kind = consumer }`,
		`{ resource.service.name = "web" } >> { event:name = "exception" }`, `{ link.link.reason = "batch" }`, `{ span.cart.items = "pen-1" }`, `{ traceDuration > 9s && rootName = "GET /cart" }`,
		`{ kind = client } | by(resource.service.name) | count() > 2`, `{ span.order.id = "order-00000" }`, `{ nonsense`,
	}
	measures := []string{
		`{} | rate() by (resource.service.name)`, `{ status = error } | count_over_time() by (name, kind)`, `{ kind = server } | quantile_over_time(duration, .5, .99) by (resource.service.version)`,
		`{ name = "POST /charge" } | histogram_over_time(duration)`, `{} | avg_over_time(span.cart.total) by (span.http.route)`, `{} | max_over_time(duration) by (name) | topk(2)`,
		`{ nestedSetParent < 0 } | count_over_time() by (resource.service.name)`, `{ kind = producer } > { status = error } | count_over_time()`, `{ name = "GET /cart" } | compare({ span.http.status_code = 500 }, 2)`,
	}
	tempo, tempoProto := on("ports.tempo"), on("ports.tempo", "Accept", "application/protobuf")
	tempo("/api/search", each("$HOUR&limit=3&spss=2&q=%s", searches...)...)
	tempo("/api/search", "$HOUR&limit=2&tags=card.brand=visa&minDuration=100ms", "$HOUR&limit=1&q={}&completeness=true")
	tempo("/api/metrics/query_range", each("$HOUR&step=10m&exemplars=0&q=%s", measures...)...)
	tempo("/api/metrics/query_range", "$HOUR&step=30m&exemplars=4&q={ status = error } | rate()")
	tempo("/api/metrics/query", each("$HOUR&q=%s", measures...)...)
	tempo("/api/search/tags", "$HOUR", "$HOUR&scope=resource", "scope=intrinsic")
	tempo("/api/v2/search/tags", "$HOUR", "$HOUR&scope=event", "$HOUR&q={ kind = producer }")
	tempo("/api/search/tag/{tag...}", each("/api/search/tag/%s/values?$HOUR", "service.name", "http.status_code")...)
	tempo("/api/v2/search/tag/{tag...}", each("/api/v2/search/tag/%s/values?$HOUR", "name", "status", "span.http.status_code", "span.cart.gift", "span.cart.items", "event.exception.type", "resource.k8s.pod.name")...)
	tempo("/api/v2/search/tag/{tag...}", `/api/v2/search/tag/name/values?$HOUR&q={ resource.service.name = "billing" }`, "/api/v2/search/tag/span.order.id/values?$HOUR&limit=5")
	tempo("/api/traces/{id}", each("/api/traces/%s?tempo", ids...)...)
	tempo("/api/v2/traces/{id}", append(each("/api/v2/traces/%s", ids...), "/api/v2/traces/$FAILED?q={ status = error }&keep_hierarchy=true")...)
	tempoProto("/api/traces/{id}", "/api/traces/$FAILED")
	tempoProto("/api/v2/traces/{id}", "/api/v2/traces/$SPLIT")
	tempoProto("/api/search", "$HOUR&limit=2&q={ status = error }")
	tempo("/status/services", "")
	tempo("/api/echo", "")

	const calls, edges = "traces_spanmetrics_calls_total", "traces_service_graph_request_total"
	promQL := []string{
		"sum by (service) (increase(" + calls + "[10m]))", `sum by (status_code) (rate(` + calls + `{service="payment"}[5m]))`, "sum by (client, server, connection_type) (increase(" + edges + "[10m]))",
		`histogram_quantile(0.9, sum by (le) (rate(traces_spanmetrics_latency_bucket{service="payment"}[10m])))`, `absent(rate(` + calls + `{service="legacy/cron"}[5m]))`,
		`sum(rate(traces_service_graph_request_failed_total[10m])) / sum(rate(` + edges + `[10m]))`, `shop:calls:rate5m{service="web"}`, "sum(", "up",
		`sum(` + calls + `{service="search"})`,
	}
	const prom = "/prometheus/api/v1/"
	tempo(prom+"query", each("time=$END&query=%s", promQL...)...)
	tempo(prom+"query_range", each("$HOUR&step=600&query=%s", promQL...)...)
	tempo(prom+"query_exemplars", `$LATE&query=traces_spanmetrics_latency_bucket{service="mail"}`)
	tempo(prom+"series", `$HOUR&match[]=`+calls+`{service="payment"}`, "$LATE&match[]="+edges)
	tempo(prom+"labels", "$HOUR", "$HOUR&match[]="+edges)
	tempo(prom+"label/{name}/values", each(prom+"label/%s/values?$HOUR", "__name__", "service", "server", "le")...)
	for _, route := range []string{"metadata", "rules", "alerts", "objectives"} {
		tempo(prom+route, "")
	}

	jaeger("/api/clew/findings", "$LATE", "$LATE&service=billing")
	jaeger("/api/clew/differences", `$HOUR&limit=3&q={ resource.service.name = "payment" }&selection={ status = error }`)
	jaeger("/api/clew/services", "$LATE", "$LATE&service=payment")
	jaeger("/api/clew/breakdown", "$HOUR&service=payment&slowest=5")
	jaeger("/api/clew/deployments", "$HOUR")
	jaeger("/api/clew/earlier", "$LATE&service=payment&ago=30m")
	jaeger("/api/clew/frequent-values", "$HOUR&service=payment")
	jaeger("/api/clew/versions", "$HOUR&service=payment")
	jaeger("/api/clew/check", "$HOUR&service=payment&version=none", "$HOUR&service=payment&version=1.1.0")
	jaeger("/api/clew/instrumentation", "$HOUR&service=payment", "$HOUR&service=web", "$HOUR&service=orders")
	jaeger("/api/clew/statements", "$LATE&name=paid")
	jaeger("/api/clew/operations", "$HOUR&service=payment")
	jaeger("/api/clew/environments", "$HOUR")
	jaeger("/api/clew/totals", "$HOUR")
	jaeger("/api/clew/names", "$HOUR")
	jaeger("/api/clew/namespaces", "$HOUR", "$HOUR&namespaces=money")
	jaeger("/api/clew/span", "$HOUR&trace=1&span=1", "$HOUR&trace=$FAILED&span=5e00000000014a01")
	jaeger("/api/clew/outcomes", "trace=$FAILED")
	jaeger("/api/clew/spans", "$HOUR&service=payment&failed=true&limit=3")
	jaeger("/api/clew/graph", "$LATE", "$LATE&service=billing&depth=2")
	jaeger("/api/clew/llm", "$HOUR")
	jaeger("/api/clew/errors", "$LATE&before=40m", "$HOUR&service=payment&stacks=true")
	jaeger("/api/clew/compare", "a=$FAILED&b=$SPLIT", "a=$MISSING", "a=$DASHED&b=$LIVE")
	jaeger("/api/clew/find", each("$HOUR&limit=2&text=%s", "order-00042", "$LIVE", "00-$FAILED-5e00000000014a01-01", "amex", "0x$LIVE", "$DASHED", "nothing")...)
	jaeger("/api/clew/search", "$HOUR&limit=2&service=payment&sort=slowest", "$HOUR&limit=2&service=web&tags={\"http.status_code\":\"500\"}")
	jaeger("/api/clew/usage", "")
	tempo("/usage_metrics", "")
	tempo("/stored_tenants", "")
	jaeger("/api/clew/archive", "")
	jaeger("/api/clew/archive/{id}", "/api/clew/archive/$FAILED")
	jaeger("/api/clew/links", "")
	jaeger("/api/clew/openapi.json", "")
	all[len(all)-1].outline = true // it grows with every new route and field
	jaeger("/api/clew/log-settings", "")
	jaeger("/api/clew/queries", "")
	jaeger("/api/clew/incidents", "service=none")
	jaeger("/api/clew/customers", "incident=none")
	on("ports.jaeger", tenant.Header, "outage")("/api/clew/customers", "incident=$INCIDENT")
	jaeger("/api/clew/deletions", "")
	jaeger("/api/clew/deletions/{id}", "/api/clew/deletions/01MB1Q2SDH827EX6SSNGKCN6WV", "/api/clew/deletions/$PREVIEW")
	jaeger("/api/clew/alerts", "service=none")
	jaeger("/api/clew/notifications", "")
	jaeger("/api/clew/rules", "")
	jaeger("/api/clew/rules/chart", "name=none", "name=Watchdog")
	jaeger("/api/clew/rules/export", "")

	// A namespace-restricted user.
	get("ports.jaeger", "/api/traces/{id}", []string{tenant.NamespacesHeader, "money"}, "/api/traces/$FAILED")
	get("ports.jaeger", "/api/dependencies", []string{tenant.NamespacesHeader, "money"}, "$MILLIS")
	get("ports.tempo", "/api/v2/search/tags", []string{tenant.NamespacesHeader, "money"}, "$HOUR")

	on("ports.sampling_http")("/sampling", "service=web")
	on("ports.sampling_http")("/api/sampling", "service=web")
	tempo("/ready", "")
	tempo("/log_level", "")
	tempo("/api/overrides", "")
	for _, route := range append(each("/status%s", "", "/config", "/version", "/doors", "/log", "/live", "/ring", "/blocks", "/compaction", "/caches", "/tenants", "/queries", "/metrics"),
		"/metrics", "/debug/pprof/", "/api/status/buildinfo", prom+"status/buildinfo") {
		tempo(route, "")
		all[len(all)-1].outline = true
	}

	mcp := func(route, label, body string) {
		all = append(all, recordedRequest{route: route, label: label, port: "ports.tempo", path: "/api/mcp", body: fill(body),
			header: []string{"Content-Type", "application/json", "Accept", "application/json, text/event-stream"}})
	}
	mcp("POST /api/mcp", "tools/list", `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)
	for _, call := range [][2]string{
		{"traceql-search", `"query":"{ span.order.id = \"order-00330\" }",$JSONHOUR`}, {"traceql-metrics-instant", `"query":"{ name = \"send\" } | compare({ duration > 1s }, 1)",$JSONHOUR`},
		{"traceql-metrics-range", `"query":"{ name = \"sweep\" && duration > 1s } | rate()",$JSONHOUR`}, {"get-trace", `"trace_id":"$FAILED"`}, {"get-attribute-names", `"scope":"resource"`},
		{"get-attribute-values", `"name":"span.card.brand"`}, {"docs-traceql", ""}, {"get-findings", "$JSONLATE"},
		{"get-differences", `"q":"{ name = \"paid process\" }","selection":"{ status = error }",$JSONHOUR`}, {"get-service-graph", `"service":"billing",$JSONLATE`},
		{"get-environments", "$JSONHOUR"},
		{"get-llm-usage", "$JSONHOUR"},
		{"get-customers", `"service":"payment",$JSONHOUR`},
		{"get-past-findings", `"service":"none"`},
		{"get-statements", `"name":"bank.example.com",$JSONLATE`},
		{"check-instrumentation", `"service":"payment",$JSONHOUR`},
		{"check-release", `"service":"payment","version":"1.1.0","end":"` + rfc(end) + `"`},
		{"get-breakdown", `"service":"payment",$JSONHOUR`},
		{"compare-traces", `"a":"$FAILED","b":"$LIVE"`}, {"get-errors", `"service":"billing",$JSONLATE`}, {"find-traces-by-value", `"text":"order-00007",$JSONHOUR`},
	} {
		mcp("MCP "+call[0], "", modelCall(1, call[0], "{"+call[1]+"}"))
		all[len(all)-1].outline = call[0] == "docs-traceql" // a page of the manual
	}

	call := func(port, method, label, body string) {
		all = append(all, recordedRequest{route: "gRPC " + method, label: label, port: port, path: "/" + method, body: body})
	}
	from, to, failed := message(1, begin.Unix()), message(1, end.Unix()), orderTrace(330)
	find := message(1, message(1, "payment", 3, message(1, "card.brand", 2, "jcb"), 4, from, 5, to, 8, int64(2)))
	for service, id := range map[string]string{jaegerapi.ServiceV2: string(failed[:]), jaegerapi.ServiceV3: failed.String()} {
		for method, body := range map[string]string{"GetServices": "", "GetOperations": message(1, "orders"), "GetDependencies": message(1, from, 2, to), "GetTrace": message(1, id), "FindTraces": find} {
			call("ports.jaeger_query_grpc", service+"/"+method, "", body)
		}
	}
	call("ports.jaeger_query_grpc", jaegerapi.ServiceV3+"/FindTraceSummaries", "", find)
	call("ports.jaeger_query_grpc", jaegerapi.ServiceV3+"/GetTraces", "", message(1, message(1, failed.String())))
	call("ports.jaeger_query_grpc", jaegerapi.ServiceV2+"/ArchiveTrace", "", message(1, string(failed[:])))
	findSpans, findStored := message(1, message(1, from, 2, to, 4, message(1, int64(2)))), message(1, message(1, "payment", 4, from, 5, to, 8, int64(2)))
	for method, body := range map[string]string{"GetTraces": message(1, message(1, string(failed[:]))), "GetServices": "", "GetOperations": message(1, "orders"),
		"FindTraces": findStored, "FindTraceIDs": findStored, "FindTraceSummaries": findStored, "FindSpans": findSpans} {
		call("ports.jaeger_query_grpc", jaegerapi.ServiceTraceReader+"/"+method, "", body)
	}
	call("ports.jaeger_query_grpc", jaegerapi.ServiceDependencyReader+"/GetDependencies", "", message(1, from, 2, to))
	call("ports.jaeger_query_grpc", jaegerapi.ServiceStorageCapabilities+"/GetCapabilities", "", "")
	call("ports.jaeger_query_grpc", jaegerapi.ServiceV3Capabilities+"/GetCapabilities", "", "")
	call("ports.jaeger_query_grpc", jaegerapi.ServiceV3+"/FindSpans", "", findSpans)
	call("ports.sampling_grpc", "jaeger.api_v2.SamplingManager/GetSamplingStrategy", "", message(1, "web"))
	stream := func(method, label, body string) {
		call("ports.tempo_grpc", tempoapi.StreamingService+"/"+method, label, body)
	}
	stream("Search", "", message(8, searches[1], 4, int64(2), 5, begin.Unix(), 6, end.Unix(), 9, int64(2)))
	stream("SearchTags", "", message(3, begin.Unix(), 4, end.Unix()))
	stream("SearchTagsV2", "", message(3, begin.Unix(), 4, end.Unix()))
	stream("SearchTagValues", "", message(1, "http.route", 4, begin.Unix(), 5, end.Unix()))
	stream("SearchTagValuesV2", "", message(1, "span.http.status_code", 4, begin.Unix(), 5, end.Unix()))
	for _, m := range []string{measures[1], measures[len(measures)-1]} {
		stream("MetricsQueryRange", m, message(1, m+" with (exemplars=false)", 2, begin.UnixNano(), 3, end.UnixNano(), 4, int64(20*time.Minute)))
		stream("MetricsQueryInstant", m, message(1, m, 2, begin.UnixNano(), 3, end.UnixNano()))
	}
	return all
}
