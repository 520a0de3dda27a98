package system

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var serverTraces atomic.Uint64 // numbers the traces of serverSpans

// serverSpans returns n traces of one SERVER span each, which change can alter.
func serverSpans(service string, n int, start time.Time, change func(i int, s *tracepb.Span)) *collectortrace.ExportTraceServiceRequest {
	var scope tracepb.ScopeSpans
	for i := range n {
		at, id := uint64(start.UnixNano()), serverTraces.Add(1)
		s := &tracepb.Span{TraceId: binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, id*0x9e3779b97f4a7c15), id), SpanId: harness.SpanID(1),
			Name: "pay", Kind: tracepb.Span_SPAN_KIND_SERVER, StartTimeUnixNano: at, EndTimeUnixNano: at + 1e6}
		change(i, s)
		scope.Spans = append(scope.Spans, s)
	}
	name := &commonpb.KeyValue{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: service}}}
	return &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{
		{Resource: &resourcepb.Resource{Attributes: []*commonpb.KeyValue{name}}, ScopeSpans: []*tracepb.ScopeSpans{&scope}}}}
}

// awaitValue waits until a query gives one number that is within a share of want.
func awaitValue(t *testing.T, p *harness.Prometheus, query string, want, within float64) {
	t.Helper()
	testwait.NoError(t, fmt.Sprint(query, " is ", want), func() error {
		var data struct{ Result []struct{ Value [2]any } }
		err := p.Ask("query", url.Values{"query": {query}}, &data)
		if err == nil && len(data.Result) == 1 {
			if got, _ := strconv.ParseFloat(fmt.Sprint(data.Result[0].Value[1]), 64); math.Abs(got-want) <= within*want {
				return nil
			}
		}
		time.Sleep(200 * time.Millisecond) // queries cost CPU
		return fmt.Errorf("it gives %v (error: %s)", data.Result, fmt.Sprint(err))
	})
}

// TestRemoteWriteOfNativeHistograms has a real Prometheus compute percentiles by operation, before and after a
// kill -9. The spans that come afterwards are late and sampled, so their counts have fractions.
func TestRemoteWriteOfNativeHistograms(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, dir := harness.StartReceiver(t, "--enable-feature=native-histograms"), t.TempDir()
	flags := []string{"--set", "self_tracing.enabled=false"}
	p := harness.Start(t, dir, flags...)
	type call struct{ seconds, weight float64 }
	var calls []call
	rng, total := rand.New(rand.NewPCG(1, 2)), 0.0
	send := func(median time.Duration, traceState string, weight float64) {
		p.MustSend(t, serverSpans("shop", 2000, time.Now().Add(-5*time.Minute), func(i int, s *tracepb.Span) {
			took := time.Duration(float64(median) * math.Exp(0.3*rng.NormFloat64()))
			s.Name, s.TraceState, s.EndTimeUnixNano = fmt.Sprint("GET /orders/", 10000+i), traceState, s.StartTimeUnixNano+uint64(took)
			calls, total = append(calls, call{took.Seconds(), weight}), total+weight
		}))
	}
	check := func() {
		const latency = `traces_spanmetrics_latency{operation=~"GET /orders/.*",span_name=""}`
		awaitValue(t, prometheus, "histogram_count("+latency+")", total, 1e-9)
		awaitValue(t, prometheus, "traces_spanmetrics_calls_total", total, 1e-9)
		awaitValue(t, prometheus, "histogram_count(traces_service_graph_request_server_seconds)", total, 1e-9)
		slices.SortFunc(calls, func(a, b call) int { return int(math.Copysign(1, a.seconds-b.seconds)) })
		for _, q := range []float64{0.5, 0.95, 0.99} {
			at := 0
			for seen := calls[0].weight; seen < q*total; seen += calls[at].weight {
				at++
			}
			awaitValue(t, prometheus, fmt.Sprintf("histogram_quantile(%v, sum(%s))", q, latency), calls[at].seconds, 0.02)
		}
		if dropped := p.Metric(t, "clew_remote_write_dropped_samples_total") + p.Metric(t, "clew_remote_write_resets_total"); dropped > 0 {
			t.Errorf("%v samples are dropped, or the counters were reset", dropped)
		}
	}
	withTarget := append(harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write', histograms: native, name_label: operation}", 2*time.Second), flags...)
	send(100*time.Millisecond, "", 1)
	p.Flush(t)
	p.Stop(t, syscall.SIGKILL)
	p = harness.Start(t, dir, withTarget...)
	check()
	send(700*time.Millisecond, "ot=th:4", 4.0/3)
	p.Stop(t, syscall.SIGKILL)
	p = harness.Start(t, dir, withTarget...)
	check()
	prometheus.AwaitGrowth(t, `traces_service_graph_request_failed_total`, 0)
}

// TestObjectiveBehindASampler has a sampler that keeps all errors and one in 64 of the other spans: 4 % of
// the calls fail, and 73 % of the stored spans.
func TestObjectiveBehindASampler(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	dir, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(rules, []byte("objectives: [{service: shop, target: 95%, window: 1h, faster_than: 333ms}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, dir, "--set", "self_tracing.enabled=false")
	p.MustSend(t, serverSpans("shop", 110, time.Now().Add(-2*time.Minute), func(i int, s *tracepb.Span) {
		if s.EndTimeUnixNano = s.StartTimeUnixNano + 333e6 - 1; i < 80 {
			s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}
		} else if s.TraceState = "ot=th:fc"; i == 80 {
			s.EndTimeUnixNano++
		}
	}))
	for _, want := range []struct {
		weighted    bool
		calls, slow float64
		alerts      int
	}{{false, 110, 1, 1}, {true, 2000, 64, 0}} {
		p.Stop(t, syscall.SIGTERM)
		p = harness.Start(t, dir, "--set", "self_tracing.enabled=false", "--set", "ruler.path="+rules, "--set", fmt.Sprint("limits.metrics.weighted=", want.weighted))
		testwait.NoError(t, fmt.Sprintf("the objective is %+v", want), func() error {
			var got struct {
				Data struct {
					Objectives []struct {
						Alerts, Warnings []any
						Total            struct{ Calls, Failed, Slow float64 }
					}
				}
			}
			_, body := harness.Get(t, "http://"+p.Tempo+"/prometheus/api/v1/objectives")
			if err := json.Unmarshal(body, &got); err != nil {
				return err
			}
			o := got.Data.Objectives[0]
			if o.Total.Calls != want.calls || o.Total.Failed != 80 || o.Total.Slow != want.slow || len(o.Alerts) != want.alerts || len(o.Warnings) > 0 {
				return fmt.Errorf("%s", body)
			}
			return nil
		})
	}
}

// TestRemoteWriteOfANoisyService has more span names in one minute than an answer may hold.
func TestRemoteWriteOfANoisyService(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	flags := []string{"--set", "self_tracing.enabled=false"}
	p, start := harness.Start(t, dir, flags...), time.Now().Add(-3*time.Minute)
	const pushes, spans = 6, 10_000
	p.MustSend(t, serverSpans("billing", 3, start, func(int, *tracepb.Span) {}))
	for push := range pushes {
		p.MustSend(t, serverSpans("noisy", spans, start, func(i int, s *tracepb.Span) { s.Name = fmt.Sprint("GET /orders/", push*spans+i) }))
	}
	p.MustSend(t, serverSpans("billing", 4, start, func(int, *tracepb.Span) {}))
	p.Flush(t) // both services are in one block
	p.Stop(t, syscall.SIGTERM)
	harness.Start(t, dir, append(flags, harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write', name_label: span_name}", time.Minute)...)...)
	prometheus.AwaitGrowth(t, `traces_spanmetrics_calls_total{service="billing",span_name="pay"}`, 7)
	prometheus.AwaitGrowth(t, `traces_spanmetrics_calls_total{service="noisy",metric_overflow="true"}`, pushes*spans)
}
