package promeval

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

var shorthands = strings.NewReplacer("CALLS", calls, "BUCKET", promnames.MetricLatency+"_bucket", "NATIVE", promnames.MetricLatency, "COUNT", promnames.MetricLatency+"_count", "EDGES", promnames.MetricRequests)

func warningsOf(t *testing.T, e *Engine, query string) []string {
	t.Helper()
	res, err := e.Instant(t.Context(), tenant.Single, shorthands.Replace(query), noon)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return res.Warnings
}

// TestWarnings has one mistake in each query, and wants exactly one warning.
func TestWarnings(t *testing.T) {
	e := New(DefaultConfig(), Options{Source: &source{}, Limits: withLimits(t, withRoutes)})
	for query, want := range map[string]string{
		`up == 0`:                         "there is no metric up: Clew has only CALLS",
		`absent(node_load1)`:              "there is no metric node_load1: Clew has only",
		`{__name__=~"node_.*"}`:           `no metric matches __name__=~"node_.*"`,
		`job:errors:rate5m > 1`:           "no recording rule",
		`traces_span_metrics_calls_total`: "Set limits.metrics.collector_names to true, or use CALLS",
		`histogram_quantile(.9, sum by (le, service_name) (rate(traces_span_metrics_duration_milliseconds_bucket[5m])))`: "or use BUCKET",
		`{__name__=~".*traces_span_metrics_calls_total"}`:                                                                "collector_names",
		`calls_total`:                                "closest metric is CALLS",
		`{"traces.span.metrics.calls"}`:              "closest metric is CALLS",
		`traces_spanmetrics_call_total`:              "closest metric is CALLS",
		`istio_requests_total`:                       "closest metric is CALLS",
		`duration_milliseconds_count`:                "in COUNT, in seconds",
		`http_server_request_duration_seconds_sum`:   "in traces_spanmetrics_latency_sum",
		`traces_span_metrics_duration_seconds`:       "collector_names",
		`tempo_service_graph_request_failed_total`:   "closest metric is traces_service_graph_request_failed_total",
		`traces_service_graph_request_server_bucket`: "closest metric is traces_service_graph_request_server_seconds_bucket",

		`BUCKET{le="2s"}`:                   `has le="2s": no bucket has that le: there are 0.000262144, `,
		`BUCKET{le="NaN"}`:                  "no bucket has that le",
		`BUCKET{le=~"0\\.3.*"}`:             "no bucket has that le",
		`BUCKET{le!="Inf"}`:                 `le!="Inf" excludes nothing`,
		`NATIVE{le="+Inf"}`:                 "only metrics that end in _bucket have le",
		`BUCKET{le="2"} - BUCKET{le="0.5"}`: `le is "2" on the left and "0.5" on the right`,
		`EDGES{operation="a"}`:              "there is no label operation",
		`COUNT{le="+Inf"}`:                  "only metrics that end in _bucket have le",

		`CALLS{environment="<none>"}`:                         `match environment=""`,
		`EDGES{environment!="<none>"}`:                        `match environment=""`,
		`{__name__=~"traces_.*", environment=~"prod|<none>"}`: `match environment=""`,

		`CALLS{service_name="a"}`:         "there is no label service_name: use service",
		`CALLS{http_method=~"GET|PUT"}`:   "add it to limits.metrics.attributes",
		`CALLS{http_method!=""}`:          "there is no label http_method",
		`CALLS{http_method!="GET"}`:       "excludes nothing, because the series have no label http_method",
		`EDGES{http_route="/"}`:           "their labels are client, connection_type, server",
		`{team="web"}`:                    `no series has team="web"`,
		`CALLS{status_code="ERROR"}`:      "the values of status_code are STATUS_CODE_UNSET, STATUS_CODE_OK, STATUS_CODE_ERROR",
		`CALLS{status_code=~"5.."}`:       "the values of status_code are",
		`CALLS{status_code!~"5.."}`:       "excludes nothing",
		`CALLS{span_kind="server"}`:       "SPAN_KIND_SERVER",
		`EDGES{connection_type="db"}`:     "the values of connection_type are database, ",
		`CALLS{service="a", service="b"}`: "contradict",

		`sum by (service_name) (rate(CALLS[5m]))`:                         "sum by (service_name) groups by a label that its series do not have: use service",
		`topk by (zone) (1, CALLS)`:                                       "add it to limits.metrics.attributes",
		`max by (span_name) (sum by (service) (CALLS))`:                   "their labels are service",
		`max_over_time((sum by (zone) (CALLS))[5m:])`:                     "sum by (zone)",
		`scalar(sum by (zone) (CALLS)) > bool 1`:                          "sum by (zone)",
		`CALLS / on (zone) CALLS`:                                         "on (zone) names a label that neither side of / has",
		`CALLS and on (service) EDGES`:                                    "only the left has the label service",
		`sum(CALLS) / sum by (service) (CALLS)`:                           "only the right has the label service",
		`BUCKET{le="1.073741824"} / COUNT`:                                "only the left has the label le",
		`BUCKET{le="+Inf"} - BUCKET{le="1.073741824"}`:                    `le is "+Inf" on the left and "1.073741824" on the right`,
		`CALLS * on (service) group_left (zone) sum by (service) (CALLS)`: "copies the label zone",

		`histogram_quantile(.9, sum by (service) (rate(BUCKET[5m])))`:       "keep le",
		`histogram_count(rate(BUCKET[5m]))`:                                 "not native histograms",
		`histogram_quantile(.9, max by (le) (rate(BUCKET[5m]))) > 500`:      `the largest finite bucket is le="137.438953472"`,
		`500 < max(histogram_quantile(.9, max by (le) (rate(BUCKET[5m]))))`: "never above 500",
	} {
		if got := warningsOf(t, e, query); len(got) != 1 || !strings.Contains(got[0], shorthands.Replace(want)) {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestNoFalseWarnings(t *testing.T) {
	e := New(DefaultConfig(), Options{Source: &source{}, Limits: withLimits(t, withRoutes)})
	for _, query := range []string{
		`1 + 1`,
		`CALLS{environment=""} or CALLS{environment=~"|<none>"}`,
		`histogram_quantile(.9, sum by (le) (rate(BUCKET[5m]))) > 500`,
		`sum(rate(BUCKET{le="0.5"}[5m])) / sum(rate(BUCKET{le=~"2(\\.0)?"}[5m]))`,
		`histogram_quantile(.9, sum(rate(NATIVE[5m]))) / histogram_avg(sum(2 * increase(NATIVE[5m])))`,
		`CALLS{operation="a", service_namespace=""} / on (operation) group_left sum by (operation) (CALLS)`,
		`CALLS{http_route="/", service="nobody", span_name!="x", cluster=~".*", zone=""}`,
		`CALLS{status_code!="STATUS_CODE_ERROR", span_kind=~"server|SPAN_KIND_SERVER"}`,
		`EDGES{connection_type=""} or EDGES{connection_type!=""}`,
		`{__name__=~"traces_.*", client="a"}`,
		`BUCKET{le="1.073741824"} / ignoring (le) COUNT`,
		`sum without (le, zone) (BUCKET{le=~"1\\..*"}) / COUNT`,
		`CALLS / on (service) group_left sum by (service) (CALLS)`,
		`sum by (service) (CALLS) / on (service) group_right CALLS`,
		`sum by (service) (CALLS) and on () hour() > 9`,
		`sum by (service) (CALLS) or on (service) vector(0)`,
		`(sum by (service) (CALLS) or vector(0)) / sum(CALLS)`,
		`sum by (http_route) (CALLS) / sum(CALLS)`, // spans without a route match
		`sum by (service) (CALLS) unless on (service) label_replace(EDGES, "service", "$1", "server", "(.*)")`,
		`sum by (n) (count_values("n", CALLS))`,
		`sum by (service) (absent(CALLS{service="a"}))`,
		`sum by (span_name) (topk(3, CALLS))`,
		`sum by (client, client_service_namespace) (rate(EDGES[5m]))`,
		`histogram_quantile(.9, sum by (le) (rate(BUCKET[5m]))) * 1000 > 500`,
		`histogram_quantile(.9, rate(BUCKET[5m])) < 500 and CALLS > 500`,
	} {
		if got := warningsOf(t, e, query); len(got) > 0 {
			t.Errorf("%s: %q", query, got)
		}
	}
}

// TestNeverMeansNever runs random queries of which Check says that they cannot have a series.
func TestNeverMeansNever(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	src := &source{calls: randomCalls(r, 200)}
	for i := range src.calls {
		src.calls[i].key.Name += "op" // Check takes for granted that spans have names
	}
	l := withLimits(t, withRoutes)
	e, never := New(DefaultConfig(), Options{Source: src, Limits: l}), 0
	for range 400 {
		left, _ := randomQuery(r)
		right, _ := randomQuery(r)
		query := left + pick(r, " and ", " and on (service) ", " and ignoring (le, span_name) ", " or ", " unless ") + right
		expr, err := Parser.ParseExpr(query)
		if err != nil {
			t.Fatal(err)
		}
		if shape, _ := Check(expr, &l.Of(tenant.Single).Metrics, nil); shape.empty != "" {
			never++
			if res, err := e.Instant(t.Context(), tenant.Single, query, noon.Add(time.Hour)); err != nil || len(values(res.Value)) > 0 {
				t.Fatalf("%s: %s, but it gives %v, %v", query, shape.empty, res, err)
			}
		}
	}
	if never < 50 {
		t.Errorf("only %d queries were tried", never)
	}
}

// TestCollectorNames compares each alias with the metric that it stands for.
func TestCollectorNames(t *testing.T) {
	src := &source{calls: randomCalls(rand.New(rand.NewPCG(1, 2)), 400)}
	e := New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) {
		c.Metrics = limits.Metrics{Attributes: []string{"span.http.route"}, CollectorNames: true}
	})})
	ask := func(query string) map[string]float64 {
		res, err := e.Range(t.Context(), tenant.Single, query, noon, noon.Add(time.Hour), 10*time.Minute)
		if err != nil || len(res.Warnings) > 0 {
			t.Fatal(query, err, res)
		}
		return values(res.Value)
	}
	const ms, seconds = "traces_span_metrics_duration_milliseconds", "traces_span_metrics_duration_seconds"
	for alias, own := range map[string]string{
		`increase(traces_span_metrics_calls_total{service_name="a"}[5m])`:                  `increase(CALLS{service="a"}[5m])`,
		`sum by (service_name) ({__name__=~".*traces_span_metrics_calls_total"})`:          `sum by (service) (CALLS)`,
		`rate(` + ms + `_count[5m])`:                                                       `rate(COUNT[5m])`,
		`rate(` + ms + `_sum[5m])`:                                                         `1000 * rate(traces_spanmetrics_latency_sum[5m])`,
		`sum by (http_route) (rate(` + ms + `_bucket{le="1073.741824"}[5m]))`:              `sum by (http_route) (rate(BUCKET{le="1.073741824"}[5m]))`,
		`histogram_quantile(.87, sum by (le, service_name) (rate(` + ms + `_bucket[9m])))`: `1000 * histogram_quantile(.87, sum by (le, service) (rate(BUCKET[9m])))`,
		`histogram_quantile(.87, max by (le) (rate(` + ms + `_bucket[9m])))`:               `1000 * histogram_quantile(.87, max by (le) (rate(BUCKET[9m])))`,
		`rate(` + seconds + `_bucket[5m])`:                                                 `rate(BUCKET[5m])`,
	} {
		got, want := ask(alias), ask(shorthands.Replace(own))
		if len(got) != len(want) || len(got) == 0 {
			t.Errorf("%s has %d samples, want %d", alias, len(got), len(want))
		}
		for key, w := range want {
			if v, ok := got[strings.Replace(key, "service=", "service_name=", 1)]; !ok || math.IsNaN(v) != math.IsNaN(w) || math.Abs(v-w) > 1e-9*max(1, w) {
				t.Fatalf("%s: %s is %v (present: %v), want %v", alias, key, v, ok, w)
			}
		}
	}
	for query, want := range map[string]string{
		ms + `_bucket{le="500ms"}`:                     "there are 0.262144, ",
		`traces_span_metrics_calls_total{service="a"}`: "use service_name",
	} {
		if got := warningsOf(t, e, query); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}
