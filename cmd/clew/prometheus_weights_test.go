package main

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// TestPromQLOfSampledSpans compares the answers for spans in a block and in memory with brute force, with and
// without limits.metrics.weighted.
func TestPromQLOfSampledSpans(t *testing.T) {
	begin := time.Now().Add(-6 * time.Hour).Truncate(time.Hour)
	spans := rollupstest.RandomSpans(rand.New(rand.NewPCG(testseed.New(t), 0)), begin, 150)
	for i := range spans {
		spans[i] = withoutFailedConnection(t, spans[i])
	}
	traces, err := trace.AssembleAll(spans...)
	if err != nil {
		t.Fatal(err)
	}
	for _, weighted := range []bool{false, true} {
		c := testConfig(t)
		c.SelfTracing.Enabled, c.Limits.Metrics.Weighted = false, weighted
		of, err := limits.New(c.Limits, limits.Options{})
		if err != nil {
			t.Fatal(err)
		}
		bruteForce := promeval.New(promeval.DefaultConfig(), promeval.Options{Source: rollupstest.Traces(traces), Limits: of})
		runFor(t, c, func(addr map[string]string) {
			for i, half := range [][][]byte{spans[:len(spans)/2], spans[len(spans)/2:]} {
				if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(bytes.Join(half, nil)), "Content-Type", "application/x-protobuf"); code != 200 {
					t.Fatalf("push: %d %s", code, answer)
				}
				if i == 0 {
					send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", "")
				}
			}
			client := promClient(t, "http://"+addr["ports.tempo"]+"/prometheus", "")
			for _, query := range []string{
				`sum by (service, service_namespace, operation, status_code) (increase(traces_spanmetrics_calls_total[1h]))`,
				`sum by (service) (rate(traces_spanmetrics_latency_bucket{le="0.002"}[1h]))`,
				`histogram_quantile(0.8371, sum by (le, service) (rate(traces_spanmetrics_latency_bucket[2h])))`,
				`histogram_fraction(0, 0.5, sum(1 * increase(traces_spanmetrics_latency[177m])))`,
				`sum by (client, client_service_namespace, server_service_namespace) (increase(traces_service_graph_request_failed_total[1h]))`,
				`histogram_quantile(0.8371, sum by (le) (rate(traces_service_graph_request_client_seconds_bucket[1h])))`,
			} {
				r := promv1.Range{Start: begin.Add(time.Hour), End: begin.Add(4 * time.Hour), Step: time.Hour}
				got, warnings, infos, err := client.QueryRange(t.Context(), query, r)
				if err != nil || len(warnings) > 0 || slices.Contains(infos, promeval.EstimatesInfo) != weighted {
					t.Fatalf("%s, weighted: %v: %v, %q, %q", query, weighted, err, warnings, infos)
				}
				want, err := bruteForce.Range(t.Context(), tenant.Single, query, r.Start, r.End, r.Step)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := got.(model.Matrix), want.Value.(promql.Matrix); len(got) == 0 || !slices.EqualFunc(got, want, sameSeries) {
					t.Errorf("%s, weighted: %v:\n%.2000s, want\n%.2000s", query, weighted, got, want)
				}
			}
		})
	}
}

// withoutFailedConnection lets the one span of a request succeed if it connects. The brute force counts only calls, and
// TestFailedConnectionsAreFailedCalls has the others.
func withoutFailedConnection(t *testing.T, request []byte) []byte {
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(request)
	if err != nil {
		t.Fatal(err)
	}
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	if !strings.Contains(s.Name(), "connect") && s.Name() != "dns.lookup" {
		return request
	}
	s.Status().SetCode(ptrace.StatusCodeUnset)
	request, err = new(ptrace.ProtoMarshaler).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return request
}

func sameSeries(got *model.SampleStream, want promql.Series) bool {
	return got.Metric.String() == want.Metric.String() && slices.EqualFunc(got.Values, want.Floats, func(a model.SamplePair, b promql.FPoint) bool {
		return int64(a.Timestamp) == b.T && math.IsNaN(float64(a.Value)) == math.IsNaN(b.F) && !(math.Abs(float64(a.Value)-b.F) > 1e-9*b.F)
	})
}
