package clewapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// largeTenant has so many spans of other services that lists and counts must rely on rollups.
type largeTenant struct{ *querier.Querier }

func (q largeTenant) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.By == 0 && r.Step == 60 {
		return &rollups.Answer{Series: []rollups.Series{{Points: []rollups.Point{{Minute: r.From - 60, Calls: 1e9}}}}}, nil
	}
	return q.Querier.Rollups(ctx, id, r)
}

func (largeTenant) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return nil, new(traceql.RequestError)
}

// The slowest call of an operation is in a block that has counted it among the rare ones.
func TestOperationBesideOther(t *testing.T) {
	l, start := lab.New(t), time.Now().Truncate(time.Hour).Add(-5*time.Hour)
	var traces uint64
	serve := func(name string, hour, calls int, took time.Duration) {
		for range calls {
			traces++
			l.Next.Join(spans.Span{Trace: spans.TraceID(traces), ID: spans.ID(1), Service: "shop", Name: name, Kind: ptrace.SpanKindServer,
				Start: start.Add(time.Duration(hour)*time.Hour + time.Second), Duration: took})
		}
	}
	for n := range rune(rollups.MaxOperations + 1) {
		serve("GET /users/"+string([]rune{'g' + n%20, 'g' + n/20%20, 'g' + n/400}), 0, 2, time.Millisecond)
	}
	serve("GET /cart", 0, 1, 9*time.Second)
	l.Received = start.Add(time.Hour)
	l.AddBlock("shop", 0)
	serve("GET /cart", 2, 5100, time.Second)
	l.Received = start.Add(3 * time.Hour)
	l.AddBlock("shop", 0)

	api := shopAPI{t: t, Handler: clewapi.New(frontend.DefaultConfig(), largeTenant{l.Querier}, frontend.Options{Multitenancy: true})}
	cart := fmt.Sprintf("service=shop;operation=GET /cart;start=%d;end=%d", start.Unix(), start.Unix()+3*3600)
	slowest := api.ask("shop", "/api/clew/search?sort=slowest-span;limit=3;"+cart, "")["traces"].([]any)[0]
	if took := slowest.(map[string]any)["duration"]; took != 9.0 {
		t.Errorf("the slowest call took %v s", took)
	}
	for request, want := range map[string]string{"spans?limit=1;exact=true;": `"atLeast":true`, "earlier?ago=1d;": "too many operations"} {
		if got := api.get("shop", "/api/clew/"+request+cart, "").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s: %.1000s", request, want, got)
		}
	}
}
