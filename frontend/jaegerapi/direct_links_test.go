package jaegerapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// linksEnd is the end of the requests below. It is not a whole minute.
var linksEnd = time.Unix(1_700_000_060, 0)

// orderEachMinute has the same trace in each of the three hours before linksEnd.
func orderEachMinute(t *testing.T) *evaluated {
	t.Helper()
	batch := spans.New()
	for minute := range 180 {
		for i, s := range []struct {
			parent    byte
			service   string
			kind      ptrace.SpanKind
			failed    bool
			attribute string
		}{
			{0, "orders", ptrace.SpanKindInternal, false, ""},
			{1, "orders", ptrace.SpanKindProducer, false, "messaging.destination.name=paid"},
			{2, "billing", ptrace.SpanKindConsumer, true, ""},
			{1, "orders", ptrace.SpanKindClient, true, ""},
			{4, "stock", ptrace.SpanKindServer, false, ""},
			{1, "orders", ptrace.SpanKindClient, false, "peer.service=stock"}, // without a server span
		} {
			span := batch.Add(spans.Span{Trace: [16]byte{1, byte(minute)}, ID: [8]byte{byte(i + 1)}, Parent: [8]byte{s.parent}, Service: s.service, Kind: s.kind,
				Start: linksEnd.Add(-time.Duration(minute)*time.Minute - 10*time.Second), Duration: time.Millisecond, Status: spans.ErrorIf(s.failed)})
			if key, value, ok := strings.Cut(s.attribute, "="); ok {
				span.Attributes().PutStr(key, value)
			}
		}
	}
	traces := batch.Assemble()
	data, err := traceqltest.Read(batch.OTLP())
	if err != nil {
		t.Fatal(err)
	}
	return &evaluated{Counted: traces, data: data}
}

// askLinks returns the links as parent>child:calls, with /errors if there are any, and DirectLookbackHeader.
func askLinks(t *testing.T, h http.Handler, query string) (links, directLookback string) {
	t.Helper()
	var answer struct {
		Data   []graphEdge
		Errors []any
	}
	w := ft.Get(h, fmt.Sprintf("/api/dependencies?endTs=%d&%s", linksEnd.UnixMilli(), query))
	if w.Code != 200 || json.Unmarshal(w.Body.Bytes(), &answer) != nil || answer.Errors != nil {
		t.Fatalf("%s: %d %s", query, w.Code, w.Body)
	}
	var all []string
	for _, e := range answer.Data {
		all = append(all, strings.TrimSuffix(fmt.Sprintf("%s>%s:%d/%d", e.Parent, e.Child, e.CallCount, e.ErrorCount), "/0"))
	}
	return strings.Join(all, " "), w.Header().Get(frontend.DirectLookbackHeader)
}

func TestDirectLinks(t *testing.T) {
	h := handlerOf(&ft.Querier{}, orderEachMinute(t), frontend.DefaultConfig(), frontend.Options{MaxMetricsRange: time.Hour})
	for query, want := range map[string][2]string{
		// The graph counts whole minutes, so it has the span from 10 s before the range too.
		"lookback=600000":                         {"orders>billing:10 orders>paid:11 orders>stock:10 paid>billing:11", "10m0s"},
		"lookback=600000&links=direct":            {"orders>billing:10 orders>stock:10", "10m0s"},
		"lookback=600000&links=Graph":             {"orders>paid:11 orders>stock:22 paid>billing:11", "0s"},
		"lookback=600000&service=billing":         {"orders>billing:10 paid>billing:11", "10m0s"},
		"lookback=600000&details=true":            {"orders>paid:11 orders>stock:11/11 orders>stock:11 paid>billing:11/11", "0s"},
		"lookback=600000&details=true&links=all":  {"orders>billing:10/10 orders>paid:11 orders>stock:10 paid>billing:11/11", "10m0s"},
		"lookback=86400000&links=direct":          {"orders>billing:60 orders>stock:60", "1h0m0s"},
		"lookback=86400000&service=orders&links=": {"orders>billing:60 orders>paid:180 orders>stock:300", "59m20s"}, // 60 direct, and 2 × 120 of the graph
	} {
		if links, lookback := askLinks(t, h, query); [2]string{links, lookback} != want {
			t.Errorf("%s: %s in %s, want %s", query, links, lookback, want)
		}
	}
}

// noSpans has rollups, and answers metrics queries with a function.
type noSpans struct {
	*evaluated
	answer func(context.Context) (*traceql.MetricsAnswer, error)
}

func (q noSpans) QueryMetrics(ctx context.Context, _ tenant.ID, _ *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return q.answer(ctx)
}

// TestGraphWithoutDirectLinks checks that the service graph is still returned when spans cannot be read.
func TestGraphWithoutDirectLinks(t *testing.T) {
	for name, answer := range map[string]func(context.Context) (*traceql.MetricsAnswer, error){
		"a limit": func(context.Context) (*traceql.MetricsAnswer, error) {
			return nil, &traceql.RequestError{Field: "query", Reason: "reads too much"}
		},
		"too slow": func(ctx context.Context) (*traceql.MetricsAnswer, error) { <-ctx.Done(); return nil, ctx.Err() },
		"a part": func(context.Context) (*traceql.MetricsAnswer, error) {
			a := new(traceql.MetricsAnswer)
			a.Failed = []storage.FailedSource{{Name: "block 1", Reason: "no time left"}}
			return a, nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := handlerOf(&ft.Querier{}, noSpans{orderEachMinute(t), answer}, frontend.DefaultConfig(), frontend.Options{})
			if links, lookback := askLinks(t, h, "lookback=600000"); links != "orders>paid:11 orders>stock:22 paid>billing:11" || lookback != "0s" {
				t.Errorf("%s: %s in %s", name, links, lookback)
			}
			if w := ft.Get(h, "/api/dependencies?links=direct"); w.Code == 200 && w.Header().Get(frontend.CompletenessHeader) == "" {
				t.Errorf("%s: direct links alone are reported as complete: %s", name, w.Body)
			}
		})
	}
}
