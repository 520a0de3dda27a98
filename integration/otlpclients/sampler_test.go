package otlpclients

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/sampling"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/probabilisticsamplerprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestMain(m *testing.M) { harness.Main(m) }

// requests returns single-span traces of a service from the last ten minutes, and their durations.
func requests(rng *rand.Rand, service string, n int, status ptrace.StatusCode) (ptrace.Traces, []float64) {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	spans, seconds := rs.ScopeSpans().AppendEmpty().Spans(), make([]float64, n)
	for i := range seconds {
		var id pcommon.TraceID
		binary.BigEndian.PutUint64(id[:], rng.Uint64())
		binary.BigEndian.PutUint64(id[8:], rng.Uint64())
		if seconds[i] = 0.1 * math.Exp(0.3*rng.NormFloat64()); status == ptrace.StatusCodeError {
			seconds[i] *= 20 // timeouts, which would dominate unweighted percentiles
		}
		start, s := time.Now().Add(-3*time.Minute-time.Duration(rng.Int64N(int64(7*time.Minute)))), spans.AppendEmpty()
		s.SetTraceID(id)
		s.SetSpanID(pcommon.SpanID{1})
		s.SetName("GET /cart")
		s.SetKind(ptrace.SpanKindServer)
		s.Status().SetCode(status)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(seconds[i] * 1e9))))
	}
	return td, seconds
}

// sample passes spans through the Collector's probabilistic sampler.
func sample(t *testing.T, td ptrace.Traces, mode string, percent float64) (kept ptrace.Traces) {
	t.Helper()
	f := probabilisticsamplerprocessor.NewFactory()
	cfg := f.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"mode": mode, "sampling_percentage": percent}).Unmarshal(cfg); err != nil {
		t.Fatal(err)
	}
	next, err := consumer.NewTraces(func(_ context.Context, td ptrace.Traces) error { kept = td; return nil })
	if err != nil {
		t.Fatal(err)
	}
	p, err := f.CreateTraces(t.Context(), processor.Settings{ID: component.NewID(f.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}, cfg, next)
	if err == nil {
		err = p.ConsumeTraces(t.Context(), td)
	}
	if err != nil {
		t.Fatal(err)
	}
	return kept
}

// adjustedCount adds the weights of spans, as the Collector's own library reads them.
func adjustedCount(t *testing.T, td ptrace.Traces) (sum float64) {
	for _, s := range td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		state, err := sampling.NewW3CTraceState(s.TraceState().AsRaw())
		if err != nil {
			t.Fatal(err)
		}
		sum += state.OTelValue().AdjustedCount()
	}
	return sum
}

// TestProbabilisticSampler keeps all errors, and samples the other requests to 6 % in each of the sampler's
// modes. Every API must give the sum of the weights, which must be near the traffic before sampling.
func TestProbabilisticSampler(t *testing.T) {
	const good, bad, share = 48_000, 2_000, 0.06
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	p := harness.Start(t, t.TempDir(), "--set", "self_tracing.enabled=false")
	type truth struct{ calls, p90 float64 }
	truths := map[string]truth{}
	for service, through := range map[string]func(ptrace.Traces) ptrace.Traces{
		"hash_seed": func(td ptrace.Traces) ptrace.Traces { return sample(t, td, "hash_seed", 6) },
		"proportional": func(td ptrace.Traces) ptrace.Traces {
			return sample(t, sample(t, td, "proportional", 30), "proportional", 20)
		},
		"equalizing": func(td ptrace.Traces) ptrace.Traces {
			return sample(t, sample(t, td, "equalizing", 30), "equalizing", 6)
		},
	} {
		successes, seconds := requests(rng, service, good, ptrace.StatusCodeUnset)
		failures, more := requests(rng, service, bad, ptrace.StatusCodeError)
		kept := through(successes)
		calls := bad + adjustedCount(t, kept)
		if deviation := math.Sqrt(good * (1 - share) / share); math.Abs(calls-good-bad) > 5*deviation {
			t.Errorf("%s: the weights add up to %.0f of %d requests", service, calls, good+bad)
		}
		truths[service] = truth{calls, slices.Sorted(slices.Values(append(seconds, more...)))[(good+bad)*9/10]}
		for _, td := range []ptrace.Traces{kept, failures} {
			body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
			if err != nil {
				t.Fatal(err)
			}
			res, err := http.Post("http://"+p.OTLPHTTP+"/v1/traces", "application/x-protobuf", bytes.NewReader(body))
			if err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
				t.Fatal(res, err)
			}
		}
	}
	for _, where := range []string{"live", "in a block"} {
		for service, want := range truths {
			check := func(what string, got, want, tolerance float64) {
				t.Helper()
				if math.Abs(got/want-1) > tolerance {
					t.Errorf("%s, %s: %s is %v, want %v", service, where, what, got, want)
				}
			}
			selector, series := fmt.Sprintf(`{ resource.service.name = %q } | `, service), fmt.Sprintf(`{service=%q}[30m]`, service)
			check("TraceQL's count", traceQL(t, p, selector+"count_over_time()"), want.calls, 1e-9)
			check("PromQL's count", promQL(t, p, "sum(increase(traces_spanmetrics_calls_total"+series+"))"), want.calls, 1e-9)
			check("the graph's count", promQL(t, p, "sum(increase(traces_service_graph_request_total"+strings.Replace(series, "service", "server", 1)+"))"), want.calls, 1e-9)
			calls, errors := servicesPage(t, p, service)
			check("the page's count", calls, math.Round(want.calls), 0)
			check("the page's errors", errors, bad, 0)
			// The sample's own p90 deviates by about 1.1 %.
			check("TraceQL's p90", traceQL(t, p, selector+"quantile_over_time(duration, .9)"), want.p90, 0.07)
			check("PromQL's p90", promQL(t, p, "histogram_quantile(.9, sum by (le) (rate(traces_spanmetrics_latency_bucket"+series+")))"), want.p90, 0.07)
		}
		p.Flush(t)
	}
}

func getJSON(t *testing.T, address string, to any) {
	t.Helper()
	if status, body := harness.Get(t, "http://"+address); status != http.StatusOK || json.Unmarshal(body, to) != nil {
		t.Fatalf("%s: %d %s", address, status, body)
	}
}

// traceQL asks for whole minutes, so that rollups can answer.
func traceQL(t *testing.T, p *harness.Process, query string) float64 {
	t.Helper()
	var a struct{ Series []struct{ Value float64 } }
	end := time.Now().Truncate(time.Minute).Unix()
	getJSON(t, fmt.Sprintf("%s/api/metrics/query?start=%d&end=%d&q=%s", p.Tempo, end-1800, end, url.QueryEscape(query+" with (extrapolate=true)")), &a)
	if len(a.Series) != 1 {
		t.Fatalf("%s: %+v", query, a)
	}
	return a.Series[0].Value
}

func promQL(t *testing.T, p *harness.Process, query string) float64 {
	t.Helper()
	var a struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	getJSON(t, p.Tempo+"/prometheus/api/v1/query?query="+url.QueryEscape(query), &a)
	if len(a.Data.Result) != 1 {
		t.Fatalf("%s: %+v", query, a)
	}
	v, err := strconv.ParseFloat(fmt.Sprint(a.Data.Result[0].Value[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func servicesPage(t *testing.T, p *harness.Process, service string) (calls, errors float64) {
	t.Helper()
	var a struct {
		Services []struct {
			Name string
			Now  struct{ Calls, Errors float64 }
		}
	}
	getJSON(t, p.Jaeger+"/api/clew/services", &a)
	for _, s := range a.Services {
		if s.Name == service {
			return s.Now.Calls, s.Now.Errors
		}
	}
	return 0, 0
}
