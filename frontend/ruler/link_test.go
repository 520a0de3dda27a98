package ruler

import (
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func TestLinks(t *testing.T) {
	const calls, failures = "traces_spanmetrics_calls_total", "traces_service_graph_request_failed_total"
	for _, c := range []struct {
		expr    string
		series  []string
		want    string
		minutes int64
	}{
		{`sum by (service) (rate(` + calls + `{status_code="STATUS_CODE_ERROR",span_kind="SPAN_KIND_SERVER"}[10m])) / sum by (service) (rate(` + calls + `[10m])) > .1`,
			[]string{"service", "a&b=c#d"}, `service=a&b=c#d&tags={"otel.status_code":"ERROR","span.kind":"server"}`, 10},
		{`sum(rate(` + calls + `{service="a"}[1m])) > sum(rate(` + calls + `{service="b"}[1m]))`, nil, ``, 5},
		{`histogram_quantile(.95, sum by (le, http_route) (rate(traces_spanmetrics_latency_bucket{service="a",span_name="GET /"}[5m]))) > 0.5`,
			[]string{"http_route", "/cart"}, `minDuration=268ms&operation=GET /&service=a&sort=slowest&tags={"http.route":"/cart"}`, 5},
		{`rate(` + failures + `[5m]) > 0`, []string{"client", "a", "server", "b"}, `tags={"edge.client":"a","edge.connection_type":"none","edge.server":"b","error":"true"}`, 5},
		{`rate(` + failures + `[5m]) > 0`, []string{"client", "a", "server", "db", "connection_type", "database"}, `tags={"edge.client":"a","edge.connection_type":"database","edge.server":"db","error":"true"}`, 5},
		{`sum by (client, server) (rate(` + failures + `[5m])) > 0`, []string{"client", "user", "server", "a"}, `tags={"edge.client":"user","edge.server":"a","error":"true"}`, 5},
		{`sum without (connection_type) (rate(` + failures + `{server="db"}[5m])) > 0`, nil, `tags={"edge.server":"db","error":"true"}`, 5},
		{`sum(rate(` + failures + `{client="a",connection_type=""}[5m])) > 0`, nil, `tags={"edge.client":"a","edge.connection_type":"none","error":"true"}`, 5},
		{`label_replace(sum by (server) (rate(` + failures + `[5m])), "service", "$1", "server", "(.*)")`, []string{"server", "db", "service", "db"}, `tags={"edge.server":"db","error":"true"}`, 5},
		{`histogram_quantile(.9, sum by (le, server) (rate(traces_service_graph_request_client_seconds_bucket[5m]))) > 0.5`, []string{"server", "b"}, `sort=slowest&tags={"edge.server":"b"}`, 5},
		{`histogram_quantile(.9, sum by (le, service_name) (rate(traces_span_metrics_duration_milliseconds_bucket[5m]))) > 500`, []string{"service_name", "a"}, `minDuration=268ms&service=a&sort=slowest`, 5},
		{`sum by (service, operation) (rate(` + calls + `[5m])) > 1`, []string{"service", "a", "operation", "GET /{id}"}, `operation=GET /{id}&service=a`, 5},
		{`sum by (service, operation) (rate(` + calls + `[5m])) > 1`, []string{"service", "a", "operation", "<other>"}, `service=a`, 5},
		{`sum(rate(` + calls + `{service="api",service_namespace="shop"}[5m])) > 1`, nil, `service=api&tags={"service.namespace":"shop"}`, 5},
		{`sum by (environment) (rate(` + calls + `[5m])) > 1`, []string{"environment", "prod"}, `environment=prod`, 5},
		{`sum by (environment) (rate(` + calls + `[5m])) > 1`, []string{"environment", "<other>"}, ``, 5},
		{`sum(rate(` + failures + `{environment="prod"}[5m])) > 1`, nil, `environment=prod&tags={"otel.status_code":"ERROR"}`, 5},
		{`label_replace(sum(rate(` + calls + `[5m])), "environment", "prod", "", "")`, []string{"environment", "prod"}, ``, 5},
		{`{ } | rate() by (span:environment) > 1`, []string{"span_environment", "prod"}, `environment=prod`, 5},
		{`sum by (environment) (rate(` + calls + `[5m])) > 1`, nil, `environment=<none>`, 5},
		{`sum(rate(` + calls + `{environment=""}[5m])) > 1`, nil, `environment=<none>`, 5},
		{`{ } | rate() by (span:environment) > 1`, nil, `environment=<none>`, 5},
		{`{ span:environment = "" } | rate() > 1`, nil, `environment=<none>`, 5},
		{`sum(rate(` + calls + `{environment!="test"}[5m])) > 1`, nil, ``, 5},
		{`(sum by (environment) (rate(` + calls + `[5m])) or vector(0)) < 1`, nil, ``, 5},
		{`{ span:environment != "test" } | rate() > 1`, nil, ``, 5},
		{`errors:1h > 3`, []string{"service", "a"}, `service=a&tags={"otel.status_code":"ERROR"}`, 60},
		{`{ resource.service.name = "a" && span.http.status_code = 503 && duration > 1.5ms && kind = client } | rate() by (name, span.db.system) > 1`,
			[]string{"name", "SELECT", "span_db_system", "redis"}, `minDuration=1500us&operation=SELECT&service=a&tags={"db.system":"redis","http.status_code":"503","span.kind":"client"}`, 5},
		{`({ status = error || name = "x" } | rate() by (resource.service.name)) / ({ } | rate() by (resource.service.name))`, []string{"resource_service_name", "a"}, `service=a`, 5},
	} {
		set, err := rulefile.Parse([]rulefile.File{{Text: `groups: [{name: g, rules: [{alert: A, expr: ` + strconv.Quote(c.expr) + `},
  {record: "errors:1h", expr: 'increase(` + calls + `{status_code="STATUS_CODE_ERROR"}[1h])'}]}]`}}, rulefile.Defaults{Interval: time.Minute})
		must(t, err)
		s := hintsOf(set, set.Groups[0].Rules[0], &limits.Metrics{Attributes: []string{"span.http.route"}}, false).search(labels.FromStrings(c.series...))
		u, err := url.Parse(s.link("http://ui", time.Unix(1e6, 0)))
		must(t, err)
		v := u.Query()
		if v.Get("end") != "1000000000000" || v.Get("start") != strconv.FormatInt(1e12-c.minutes*60e6, 10) {
			t.Errorf("%s: the time of %s", c.expr, u)
		}
		v.Del("start")
		v.Del("end")
		if got, _ := url.QueryUnescape(v.Encode()); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.expr, got, c.want)
		}
	}
}

// Jaeger's UI has no edge tags, so its links name the end of the edge that has spans.
func TestEdgeLinksForJaegerUI(t *testing.T) {
	set, err := rulefile.Parse([]rulefile.File{{Text: `groups: [{name: g, rules: [{alert: A, expr: 'sum by (client, server) (rate(traces_service_graph_request_total[5m])) > 9'}]}]`}}, rulefile.Defaults{Interval: time.Minute})
	must(t, err)
	for _, ends := range [][2]string{{"shop", "ledger"}, {"user", "shop"}} {
		s := hintsOf(set, set.Groups[0].Rules[0], &limits.Metrics{}, true).search(labels.FromStrings("client", ends[0], "server", ends[1]))
		if s.service != "shop" || len(s.tags) > 0 {
			t.Errorf("%v: %+v", ends, s)
		}
	}
}
