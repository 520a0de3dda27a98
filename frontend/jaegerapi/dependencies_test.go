package jaegerapi

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// evaluated answers metrics queries by looping over the spans of ft.Traces.
type evaluated struct {
	ft.TraceQL
	data *traceqltest.Data
}

func (e *evaluated) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	e.Metrics = r
	return e.data.Metrics(r), e.Err
}

func (e *evaluated) SearchTraceQL(_ context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return e.data.Search(r), nil
}

func newEvaluated(t *testing.T) *evaluated {
	t.Helper()
	var all [][]byte
	for _, tr := range ft.Traces() {
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(trace.Decode(tr))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	data, err := traceqltest.Read(all...)
	if err != nil {
		t.Fatal(err)
	}
	return &evaluated{Counted: ft.Traces(), data: data}
}

func TestDependencies(t *testing.T) {
	hour := limits.DefaultConfig()
	hour.Query.MaxMetricsRange = time.Hour
	own, err := limits.New(hour, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	const shop, zipkin = `{"parent":"frontend","child":"cartservice","callCount":1}`, `{"parent":"web","child":"backend","callCount":1}`
	now := time.Unix(0, int64(ft.Epoch)).Add(3 * time.Minute)
	for _, c := range []struct {
		query   string
		options frontend.Options
		want    string // data
		end     time.Time
		back    time.Duration
	}{
		{"", frontend.Options{}, shop + "," + zipkin, now, 24 * time.Hour},
		{"?endTs=1700000030000&lookback=60000", frontend.Options{}, shop, time.Unix(1700000030, 0), time.Minute},
		{"?service=backend", frontend.Options{}, zipkin, now, 24 * time.Hour},
		{"?service=nobody", frontend.Options{}, "", now, 24 * time.Hour},
		// What Jaeger's UI asks for.
		{"?lookback=604800000&links=graph", frontend.Options{MaxMetricsRange: 24 * time.Hour}, shop + "," + zipkin, now, 7 * 24 * time.Hour},
		{"?lookback=604800000", frontend.Options{MaxMetricsRange: 24 * time.Hour, Limits: own}, shop + "," + zipkin, now, time.Hour},
	} {
		q := newEvaluated(t)
		w := ft.Get(handlerOf(&ft.Querier{}, q, frontend.DefaultConfig(), c.options), "/api/dependencies"+c.query)
		if w.Code != 200 || !strings.HasPrefix(w.Body.String(), `{"data":[`+c.want+`],"total":`) {
			t.Errorf("%s: %d %s, want %s", c.query, w.Code, w.Body, c.want)
		}
		if w.Header().Get(frontend.LookbackHeader) != c.back.String() {
			t.Errorf("%s: %s of %s", c.query, frontend.LookbackHeader, w.Header().Get(frontend.LookbackHeader))
		}
		if m := q.Counts; m.From != rollups.Of(c.end.Add(-c.back)) || m.To != rollups.Of(c.end)+1 {
			t.Errorf("%s: asked for the minutes %d to %d", c.query, m.From, m.To)
		}
	}
	for query, want := range map[string]string{
		"?depth=2": "depth", "?service=a&depth=0": "depth", "?service=a&depth=101": "depth", "?details=some": "details", "?links=queues": "links",
		"?endTs=x": "endTs", "?endTs=0": "endTs", "?endTs=9223372036854775807": "endTs",
		"?lookback=1h": "lookback", "?lookback=-1": "lookback", "?lookback=9223372036854775807": "lookback",
	} {
		w := ft.Get(handlerOf(&ft.Querier{}, newEvaluated(t), frontend.DefaultConfig(), frontend.Options{}), "/api/dependencies"+query)
		if w.Code != 400 || !strings.Contains(w.Body.String(), "parameter "+want+":") {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
	}
	q := newEvaluated(t)
	q.Err = &traceql.RequestError{Field: "q", Reason: "too much", Offer: time.Hour}
	if w := ft.Get(handlerOf(&ft.Querier{}, q, frontend.DefaultConfig(), frontend.Options{}), "/api/dependencies"); w.Code != 400 ||
		!strings.Contains(w.Body.String(), "too much") || w.Header().Get(frontend.OfferHeader) != "1h" {
		t.Errorf("beyond a limit: %d %v %s", w.Code, w.Header(), w.Body)
	}
}

// Both kinds of links count weights, unless the tenant has turned limits.metrics.weighted off.
func TestWeightedDependencies(t *testing.T) {
	td := ptrace.NewTraces()
	for i, service := range []string{"shop", "stock"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1})
		s.SetSpanID(pcommon.SpanID{byte(i + 1)})
		s.SetParentSpanID(pcommon.SpanID{byte(i)})
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch))
		s.TraceState().FromRaw("ot=th:a") // 2.67 spans
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	data, unread := traceqltest.Read(raw)
	traces, unassembled := trace.AssembleAll(raw)
	if err := errors.Join(err, unread, unassembled); err != nil {
		t.Fatal(err)
	}
	for weighted, want := range map[bool]string{false: "1", true: "3"} {
		c := limits.DefaultConfig()
		c.Metrics.Weighted = weighted
		own, err := limits.New(c, limits.Options{})
		if err != nil {
			t.Fatal(err)
		}
		h := handlerOf(&ft.Querier{}, &evaluated{Counted: traces, data: data}, frontend.DefaultConfig(), frontend.Options{Limits: own})
		for _, links := range []string{"direct", "graph"} {
			if w := ft.Get(h, "/api/dependencies?links="+links); !strings.Contains(w.Body.String(), `"callCount":`+want+"}") {
				t.Errorf("weighted %t, links=%s: %s", weighted, links, w.Body)
			}
		}
	}
}
