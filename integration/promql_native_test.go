package integration

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/model"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestNativeHistogramsAgainstPrometheus sends the same durations to Clew as spans, and to a real Prometheus as a
// native histogram of Prometheus's client library. Both must return the same buckets, for live spans and for a
// block.
func TestNativeHistogramsAgainstPrometheus(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	observed := prometheus.NewHistogram(prometheus.HistogramOpts{Name: promnames.MetricLatency, NativeHistogramBucketFactor: 1.03,
		NativeHistogramZeroThreshold: prometheus.NativeHistogramZeroThresholdZero})
	scope, begin := &tracepb.ScopeSpans{}, time.Now().Add(-30*time.Minute)
	for range 2000 {
		took := time.Duration(oneOf(r, 0, 0.25, 0.5, 2, 0.152*math.Exp(r.NormFloat64()/10), 1e-5/math.Pow(r.Float64()+1e-4, 2)) * 1e9)
		observed.Observe(took.Seconds())
		id, at := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.Uint64()), r.Uint64()), uint64(begin.UnixNano()+r.Int64N(20*60e9))
		scope.Spans = append(scope.Spans, &tracepb.Span{TraceId: id, SpanId: harness.SpanID(0), Name: oneOf(r, "get", "put"), StartTimeUnixNano: at, EndTimeUnixNano: at + uint64(took)})
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(observed)
	target := httptest.NewServer(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	defer target.Close()
	theirs := harness.StartPrometheus(t, "none", "--enable-feature=native-histograms")
	theirs.Watch(t, "native", strings.TrimPrefix(target.URL, "http://"))

	p := harness.Start(t, t.TempDir(), "--set", "self_tracing.enabled=false")
	service := &commonpb.KeyValue{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "shop"}}}
	p.MustSend(t, &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: &resourcepb.Resource{Attributes: []*commonpb.KeyValue{service}}, ScopeSpans: []*tracepb.ScopeSpans{scope}}}})
	ours := &harness.Prometheus{URL: "http://" + p.Tempo + "/prometheus"}

	const counter = "sum(" + promnames.MetricLatency + ")"
	const increase = "sum(increase(" + promnames.MetricLatency + "[1h]))"
	testwait.Until(t, "prometheus has scraped the histogram", func() bool {
		has, _ := theirs.Has("histogram_count(" + counter + ")")
		return has
	})
	sample := func(of *harness.Prometheus, query string) *model.Sample {
		var data struct{ Result model.Vector }
		if err := of.Ask("query", url.Values{"query": {query}}, &data); err != nil || len(data.Result) != 1 {
			t.Fatalf("%s: %v, %v", query, data, err)
		}
		return data.Result[0]
	}
	want := sample(theirs, counter).Histogram
	if len(want.Buckets) < 100 {
		t.Fatalf("Prometheus has %v", want)
	}
	for range 2 {
		compareHistograms(t, sample(ours, counter).Histogram, want)
		compareHistograms(t, sample(ours, increase).Histogram, want)
		// Prometheus interpolates within a bucket, which is 2.2 % wide.
		for function, tolerance := range map[string]float64{"histogram_count(": 0, "histogram_sum(": 1e-9, "histogram_fraction(0.25, 2, ": 1e-9, "histogram_quantile(0.3013, ": 0.022, "histogram_quantile(0.9913, ": 0.022} {
			got, want := float64(sample(ours, function+increase+")").Value), float64(sample(theirs, function+counter+")").Value)
			if !(math.Abs(got-want) <= tolerance*want) {
				t.Errorf("%s…) is %v, but in Prometheus %v", function, got, want)
			}
		}
		var heatmap struct{ Result model.Matrix }
		now := time.Now().Unix()
		err := ours.Ask("query_range", url.Values{"query": {increase}, "start": {strconv.FormatInt(now-120, 10)}, "end": {strconv.FormatInt(now, 10)}, "step": {"30"}}, &heatmap)
		if err != nil || len(heatmap.Result) != 1 || len(heatmap.Result[0].Histograms) != 5 || heatmap.Result[0].Values != nil {
			t.Fatalf("%v, %v", heatmap, err)
		}
		compareHistograms(t, heatmap.Result[0].Histograms[4].Histogram, want)
		p.Flush(t)
	}
}

func compareHistograms(t *testing.T, got, want *model.SampleHistogram) {
	t.Helper()
	if got == nil || got.Count != want.Count || math.Abs(float64(got.Sum/want.Sum)-1) > 1e-9 || len(got.Buckets) != len(want.Buckets) {
		t.Fatalf("Clew has\n%v, but Prometheus\n%v", got, want)
	}
	for i, b := range got.Buckets {
		if !b.Equal(want.Buckets[i]) {
			t.Fatalf("Clew has the bucket %v, but Prometheus %v", b, want.Buckets[i])
		}
	}
}
