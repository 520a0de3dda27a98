package jaegerapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// monitoredCall is a span of this test.
type monitoredCall struct {
	service, name string
	kind          ptrace.SpanKind
	failed        bool
	start         time.Time
	took          time.Duration
}

// counting answers metrics queries from spans.
type counting struct {
	ft.TraceQL
	batches []storage.Batch
	length  time.Duration // that the last query asked for
}

func (c *counting) QueryMetrics(ctx context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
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
	all := ptrace.NewTraces()
	for i, c := range calls {
		r := all.ResourceSpans().AppendEmpty()
		if c.service != "unknown-service" {
			r.Resource().Attributes().PutStr("service.name", c.service)
		}
		s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{0: 1, 14: byte(i >> 8), 15: byte(i)})
		s.SetSpanID(pcommon.SpanID{7: 1})
		s.SetName(c.name)
		s.SetKind(c.kind)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(c.start))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(c.start.Add(c.took)))
		if c.failed {
			s.Status().SetCode(ptrace.StatusCodeError)
		}
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
	if err != nil {
		t.Fatal(err)
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(wire, 0); err != nil {
		t.Fatal(err)
	}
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
	Name, Type string
	Metrics    []struct {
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
	var calls []monitoredCall
	for range 3000 {
		c := monitoredCall{[]string{"shop", "a \"b\" && c", "unknown-service"}[rng.IntN(3)], []string{"get", "put"}[rng.IntN(2)], ptrace.SpanKind(1 + rng.IntN(3)), rng.IntN(5) == 0,
			end.Add(-time.Duration(rng.Int64N(int64(40 * time.Minute)))), time.Duration(rng.Int64N(int64(time.Second)))}
		calls = append(calls, c)
	}
	h := handlerOf(&ft.Querier{}, newCounting(t, calls), frontend.DefaultConfig(), frontend.Options{})
	for _, service := range []string{"shop", "a \"b\" && c", "unknown-service"} {
		for _, route := range []string{"calls", "errors", "latencies"} {
			for _, byOperation := range []bool{false, true} {
				v := url.Values{"service": {service}, "endTs": {fmt.Sprint(end.UnixMilli() + 12345)}, "lookback": {"1200000"}, "step": {"60000"}, "ratePer": {"600000"}, "quantile": {"0.75"},
					"spanKind": {"server"}, "groupByOperation": {fmt.Sprint(byOperation)}}
				w := ft.Get(h, "/api/metrics/"+route+"?"+v.Encode())
				var got monitoredAnswer
				if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
					t.Fatalf("%s: %d %s", route, w.Code, w.Body)
				}
				want := map[bool]int{false: 1, true: 2}[byOperation]
				if len(got.Metrics) != want || got.Type != "GAUGE" {
					t.Fatalf("%s of %s: %d series, want %d", route, service, len(got.Metrics), want)
				}
				for _, m := range got.Metrics {
					name := ""
					if m.Labels[0].Value != service {
						t.Errorf("labels %v", m.Labels)
					}
					if byOperation {
						name = m.Labels[1].Value
					}
					if len(m.MetricPoints) != 21 {
						t.Errorf("%d points", len(m.MetricPoints))
					}
					for _, p := range m.MetricPoints {
						checkMonitored(t, route, calls, service, name, p.Timestamp, p.GaugeValue.DoubleValue)
					}
				}
			}
		}
	}
}

// checkMonitored computes a value anew.
func checkMonitored(t *testing.T, route string, calls []monitoredCall, service, name string, at time.Time, got any) {
	t.Helper()
	n, failed, within := 0, 0, 0
	v, _ := got.(float64)
	for _, c := range calls {
		if c.service != service || name != "" && c.name != name || c.kind != ptrace.SpanKindServer || c.start.After(at) || !c.start.After(at.Add(-10*time.Minute)) {
			continue
		}
		n++
		if c.failed {
			failed++
		}
		if c.took.Seconds()*1000 <= 2*v { // a bucket goes up to twice of where it begins
			within++
		}
	}
	ok := false
	switch route {
	case "calls":
		ok = math.Abs(v-float64(n)/600) < 1e-9
	case "errors":
		ok = math.Abs(v-float64(failed)/float64(n)) < 1e-9
	case "latencies":
		ok = float64(within) >= .75*float64(n) && v > 300 && v < 1100
	}
	if !ok {
		t.Fatalf("%s of %q %q at %v: %v; there are %d calls, %d failed", route, service, name, at, got, n, failed)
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
