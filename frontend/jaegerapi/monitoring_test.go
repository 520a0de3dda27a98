package jaegerapi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// monitoredCall is a span of this test.
type monitoredCall struct {
	service, name string
	kind          ptrace.SpanKind
	failed        bool
	start         time.Time
	took          time.Duration
	sampled       bool // it stands for four
}

// counting answers metrics queries from spans.
type counting struct {
	ft.TraceQL
	batches []storage.Batch
	length  time.Duration // that the last query asked for
}

func (c *counting) QueryMetrics(ctx context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	ctx = derived.NewContext(ctx, nil)
	c.length = time.Duration(r.End - r.Start)
	m, err := metrics.New(r, metrics.Options{})
	if err != nil {
		return nil, err
	}
	for _, b := range c.batches {
		if err := m.Observe(ctx, b, nil); err != nil {
			return nil, err
		}
	}
	return m.Answer(ctx)
}

// newCounting stores calls.
func newCounting(t *testing.T, calls []monitoredCall) *counting {
	batch := spans.New()
	for i, c := range calls {
		s := spans.Span{Trace: [16]byte{0: 1, 14: byte(i >> 8), 15: byte(i)}, ID: spans.ID(1), Name: c.name, Kind: c.kind,
			Start: c.start, Duration: c.took, Status: spans.ErrorIf(c.failed)}
		if c.service != "unknown-service" || i%2 == 0 {
			s.Resource = spans.Attributes{"service.name": c.service}
		}
		if c.sampled {
			s.TraceState = "ot=th:c"
		}
		batch.Add(s)
	}
	set := lab.SetOf(t, batch, time.Unix(0, 0))
	out := &counting{}
	for _, p := range set.Parts() {
		batches, err := p.(storage.Scanner).Batches(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		out.batches = append(out.batches, batches...)
	}
	return out
}

// monitoredAnswer is what Jaeger's UI reads.
type monitoredAnswer struct {
	Name, Type, Help string
	Metrics          []struct {
		Labels       []struct{ Name, Value string }
		MetricPoints []struct {
			GaugeValue struct{ DoubleValue any }
			Timestamp  time.Time
		}
	}
}

// TestMonitoring compares each point with the calls in the time before it.
func TestMonitoring(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	end := time.Unix(1_700_000_040, 0)
	durations := map[string]func() float64{ // in seconds: steady, bimodal and heavy-tailed
		"shop":            func() float64 { return 0.152 * math.Exp(rng.NormFloat64()/50) },
		"a \"b\" && c":    func() float64 { return []float64{0.003, 0.003, 1.14}[rng.IntN(3)] * (1 + rng.Float64()/10) },
		"unknown-service": func() float64 { return 0.001 / math.Pow(rng.Float64()+1e-3, 2) },
	}
	services := slices.Sorted(maps.Keys(durations))
	var calls []monitoredCall
	for range 3000 {
		service, start := services[rng.IntN(3)], end.Add(-time.Duration(rng.Int64N(int64(40*time.Minute))))
		if rng.IntN(10) == 0 {
			start = start.Truncate(time.Minute)
		}
		calls = append(calls, monitoredCall{service, []string{"get", "put"}[rng.IntN(2)], ptrace.SpanKind(1 + rng.IntN(3)), rng.IntN(5) == 0,
			start, time.Duration(durations[service]() * 1e9), rng.IntN(3) == 0})
	}
	source := newCounting(t, calls)
	for _, c := range []monitoredCase{
		{time.Minute, 10 * time.Minute, 0.75, false}, {time.Minute, 10 * time.Minute, 0.95, true},
		{15 * time.Second, 45 * time.Second, 0.5, false}, {2 * time.Minute, 2 * time.Minute, 1, false}, {20 * time.Second, time.Minute, 0, true},
	} {
		cfg := limits.DefaultConfig()
		cfg.Metrics.Weighted = c.weighted
		of, err := limits.New(cfg, limits.Options{})
		if err != nil {
			t.Fatal(err)
		}
		h := handlerOf(&ft.Querier{}, source, frontend.DefaultConfig(), frontend.Options{Limits: of})
		for _, service := range services {
			for _, route := range []string{"calls", "errors", "latencies"} {
				for series, byOperation := range map[int]bool{1: false, 2: true} {
					v := url.Values{"service": {service}, "endTs": {fmt.Sprint(end.UnixMilli() + 12345)}, "lookback": {"1200000"}, "step": {fmt.Sprint(c.step.Milliseconds())},
						"ratePer": {fmt.Sprint(c.window.Milliseconds())}, "quantile": {fmt.Sprint(c.quantile)}, "spanKind": {"server"}, "groupByOperation": {fmt.Sprint(byOperation)}}
					w := ft.Get(h, "/api/metrics/"+route+"?"+v.Encode())
					var got monitoredAnswer
					if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
						t.Fatalf("%s: %d %s", route, w.Code, w.Body)
					}
					if len(got.Metrics) != series || got.Type != "GAUGE" || strings.Contains(got.Help, "weights") != c.weighted {
						t.Fatalf("%s of %s: %d series, want %d; %s", route, service, len(got.Metrics), series, got.Help)
					}
					for _, m := range got.Metrics {
						own := slices.DeleteFunc(slices.Clone(calls), func(c monitoredCall) bool {
							return c.service != service || c.kind != ptrace.SpanKindServer || byOperation && c.name != m.Labels[1].Value
						})
						if m.Labels[0].Value != service || len(m.MetricPoints) != 1+int(20*time.Minute/c.step) {
							t.Errorf("labels %v, %d points", m.Labels, len(m.MetricPoints))
						}
						for _, p := range m.MetricPoints {
							c.check(t, route, own, p.Timestamp, p.GaugeValue.DoubleValue)
						}
					}
				}
			}
		}
	}
}

type monitoredCase struct {
	step, window time.Duration
	quantile     float64
	weighted     bool
}

// check compares a value with the one that the calls in its window give.
func (m monitoredCase) check(t *testing.T, route string, calls []monitoredCall, at time.Time, got any) {
	t.Helper()
	var took []float64
	failed := 0.0
	for _, c := range calls {
		if c.start.After(at) || !c.start.After(at.Add(-m.window)) {
			continue
		}
		for range map[bool]int{false: 1, true: 4}[m.weighted && c.sampled] {
			if took = append(took, c.took.Seconds()*1000); c.failed {
				failed++
			}
		}
	}
	slices.Sort(took)
	n, tolerance := float64(len(took)), 1e-9
	want := map[string]float64{"calls": n / m.window.Seconds(), "errors": failed / n, "latencies": math.NaN()}[route]
	if route == "latencies" && n > 0 {
		want, tolerance = took[max(0, int(math.Ceil(m.quantile*n-1e-9))-1)], 0.011
	}
	if v, isNumber := got.(float64); isNumber == math.IsNaN(want) || math.Abs(v-want) > tolerance*want {
		t.Fatalf("%s with %+v at %v: %v, want %v", route, m, at, got, want)
	}
}

// TestMonitoringSeveralServices has the unknown service, whose latencies need a query of their own.
func TestMonitoringSeveralServices(t *testing.T) {
	start := time.Unix(0, int64(ft.Epoch))
	h := handlerOf(&ft.Querier{}, newCounting(t, []monitoredCall{
		{service: "a", kind: ptrace.SpanKindServer, start: start, took: time.Second}, {service: "unknown-service", kind: ptrace.SpanKindServer, start: start, took: time.Minute},
	}), frontend.DefaultConfig(), frontend.Options{})
	var got monitoredAnswer
	w := ft.Get(h, "/api/metrics/latencies?service=unknown-service&service=a&lookback=60000&step=60000")
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Metrics) != 2 {
		t.Fatalf("%v: %s", err, w.Body)
	}
	for i, want := range []float64{1000, 60_000} {
		if v, _ := got.Metrics[i].MetricPoints[0].GaugeValue.DoubleValue.(float64); math.Abs(v/want-1) > 0.011 {
			t.Errorf("%v: %v, want %v", got.Metrics[i].Labels, v, want)
		}
	}
}

// TestMonitoringRange requests a range that is allowed only if the rollups answer the query.
func TestMonitoringRange(t *testing.T) {
	q := newCounting(t, []monitoredCall{{service: "a", name: "x", kind: ptrace.SpanKindServer, start: time.Unix(0, int64(ft.Epoch)), took: time.Second}})
	h := handlerOf(&ft.Querier{}, q, frontend.DefaultConfig(), frontend.Options{MaxMetricsRange: time.Hour})
	for step, want := range map[string][2]time.Duration{"30000": {55 * time.Minute, time.Hour}, "60000": {24 * time.Hour, 25 * time.Hour}} {
		var got monitoredAnswer
		w := ft.Get(h, "/api/metrics/calls?service=a&lookback=86400000&step="+step)
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Metrics) != 1 || q.length < want[0] || q.length > want[1] {
			t.Errorf("steps of %s ms: %v: it asks for %v; %.200s", step, err, q.length, w.Body)
		}
	}
}

// overBudget refuses all metrics queries.
type overBudget struct{ ft.TraceQL }

func (*overBudget) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return nil, &traceql.RequestError{Field: "q", Reason: "too much", Offer: time.Hour}
}

func TestMonitoringKeepsTheOffer(t *testing.T) {
	w := ft.Get(handlerOf(&ft.Querier{}, &overBudget{}, frontend.DefaultConfig(), frontend.Options{}), "/api/metrics/calls?service=a")
	if w.Code != 400 || w.Header().Get(frontend.OfferHeader) != "1h" {
		t.Errorf("%d %v %s", w.Code, w.Header(), w.Body)
	}
}

// TestMonitoringRefuses has requests that cannot be answered, and one for a service without spans.
func TestMonitoringRefuses(t *testing.T) {
	h := handlerOf(&ft.Querier{}, newCounting(t, nil), frontend.DefaultConfig(), frontend.Options{})
	for query, want := range map[string]int{
		"": 400, "service=a&spanKind=sever": 400, "service=a&quantile=95": 400, "service=a&step=0": 400, "service=a&lookback=1h": 400, "service=a&groupByOperation=perhaps": 400,
		"service=a&step=1&lookback=86400000": 400, // too many points
		"service=a":                          200, "service=a&spanKind=SPAN_KIND_CLIENT&spanKind=server": 200, "service=a&endTs=1": 200,
	} {
		w := ft.Get(h, "/api/metrics/latencies?"+query)
		if w.Code != want {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
	}
	var min struct{ Data int }
	if err := json.Unmarshal(ft.Get(h, "/api/metrics/minstep").Body.Bytes(), &min); err != nil || min.Data != 1000 {
		t.Error(min, err)
	}
}
