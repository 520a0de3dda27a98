package main

import (
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestCollectorDashboard sends the kinds of requests that a dashboard for the Collector's span metrics needs:
// variables, top lists, quantiles, means and exemplars.
func TestCollectorDashboard(t *testing.T) {
	const calls, duration = "traces_span_metrics_calls_total", "traces_span_metrics_duration_milliseconds"
	begin := time.Now().Add(-20 * time.Minute).Truncate(time.Minute)
	end := begin.Add(10 * time.Minute)
	spans := shopSpans(testseed.New(t), begin, 100)
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	c.Limits.Metrics.CollectorNames, c.Limits.Metrics.Attributes = true, []string{"resource.service.name"}
	runFor(t, c, func(addr map[string]string) {
		spans.push(t, addr, "X-Scope-OrgID", "id-of-b")
		client := promClient(t, "http://"+addr["ports.gateway"]+"/api/traces/v1/b/prometheus", "reader-b")
		byService := func(name string) map[string]float64 {
			return spans.sums(name, begin, end, func(l model.LabelName) bool { return l == "service" })
		}
		counts, seconds := byService("traces_spanmetrics_calls_total"), byService("traces_spanmetrics_latency_sum")
		positive := func(_ string, v float64) bool { return v > 0 }
		for query, right := range map[string]func(service string, v float64) bool{
			`count by (service_name) (count_over_time(` + calls + `[15m]))`:                           positive,
			`sum by (service_name) ({__name__=~".*` + calls + `", service_name=~".*"})`:               func(s string, v float64) bool { return v == counts[s] },
			`topk(9, sum by (service_name) (increase(` + calls + `{span_name=~".*"}[15m])))`:          func(s string, v float64) bool { return v == counts[s] },
			`sum by (service_name) (increase(` + duration + `_sum[15m]))`:                             func(s string, v float64) bool { return math.Abs(v/1000-seconds[s]) < 1e-6 },
			`histogram_quantile(0.9, sum by (service_name, le) (rate(` + duration + `_bucket[15m])))`: positive,
		} {
			v, warnings, _, err := client.Query(t.Context(), query, end)
			if err != nil || len(warnings) > 0 || len(v.(model.Vector)) != len(counts) {
				t.Fatalf("%s: %v %v %v", query, v, warnings, err)
			}
			for _, s := range v.(model.Vector) {
				if !right(model.Metric{"service": s.Metric["service_name"]}.String(), float64(s.Value)) {
					t.Errorf("%s: %v", query, s)
				}
			}
		}
		services, _, _, err := client.LabelValues(t.Context(), "service_name", []string{duration + "_bucket"}, begin, end)
		if err != nil || len(services) != len(counts) || !slices.Contains(services, "shop") {
			t.Errorf("services: %v, %v", services, err)
		}
		if about, err := client.Metadata(t.Context(), duration, ""); err != nil || len(about[duration]) != 1 || about[duration][0].Type != promv1.MetricTypeHistogram {
			t.Errorf("metadata: %v, %v", about, err)
		}
		list, err := client.QueryExemplars(t.Context(), `rate(`+duration+`_bucket{service_name="shop"}[1m])`, begin, end)
		if err != nil || len(list) == 0 {
			t.Fatalf("no exemplars: %v", err)
		}
		for _, series := range list {
			x := series.Exemplars[0]
			bound, _ := strconv.ParseFloat(string(series.SeriesLabels["le"]), 64)
			took := spans.spans[string(x.Labels["span_id"])].took().Seconds() * 1000
			if series.SeriesLabels["service_name"] != "shop" || math.Abs(float64(x.Value)-took) > 1e-6 || took > bound+1e-6 {
				t.Errorf("%v, which took %v ms, is no exemplar of %v", x, took, series.SeriesLabels)
			}
		}
	})
}
