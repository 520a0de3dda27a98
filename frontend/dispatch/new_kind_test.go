package dispatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// This file adds a kind of query that no other code knows: the total of the start times of traces.

type totalRequest struct {
	Filter     *traceql.Filter `json:"-"`
	Start, End uint64
	Shard      storage.Shard
	Progress   func(*totalAnswer) `json:"-"`
}

type totalAnswer struct {
	Total  uint64
	Filter string // as the querier got it
	traceql.Completeness
}

type totalSource interface {
	Total(context.Context, tenant.ID, *totalRequest) (*totalAnswer, error)
}

var totalKind = call.Define(call.Kind[totalRequest, totalAnswer]{
	Name:    "Total",
	Compute: call.Method(totalSource.Total),
	Fields: func(r *totalRequest) call.Fields {
		return call.Fields{Start: &r.Start, End: &r.End, Shard: &r.Shard, Filter: &r.Filter}
	},
	Progress: func(r *totalRequest) *func(*totalAnswer) { return &r.Progress },
	Basis:    func(a *totalAnswer) call.Basis { return call.Inspected(&a.Completeness, nil) },
	Split: func(r *totalRequest, _ call.Limits) (call.Split, error) {
		within := storage.TimeRange{Start: r.Start, End: r.End}
		return call.Split{By: call.ByScan, Within: within, Cost: plan.ScanCost, Merge: call.Merging(addTotals)}, nil
	},
})

func addTotals(_ context.Context, parts []*totalAnswer, all traceql.Completeness) (*totalAnswer, error) {
	out := &totalAnswer{Filter: parts[0].Filter, Completeness: all}
	for _, p := range parts {
		out.Total += p.Total
	}
	return out, nil
}

// totals is a querier with 256 traces. Trace n starts at n ns, and its ID begins with n.
type totals struct {
	querygrpc.Querier
	asked atomic.Int64
}

func (*totals) Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error) { return 256, nil }

func (q *totals) Total(ctx context.Context, _ tenant.ID, r *totalRequest) (*totalAnswer, error) {
	q.asked.Add(1)
	a := &totalAnswer{Filter: r.Filter.String()}
	if r.Progress != nil {
		r.Progress(a)
	}
	for n := r.Start; n < min(r.End, 256); n++ {
		if r.Shard.Has(&trace.ID{byte(n)}) {
			a.Total += n
			a.Spans++
		}
	}
	if redact.FromContext(ctx) != nil { // as snapshot.Snapshot.Reported does
		a.Spans = 0
	}
	return a, nil
}

// TestNewKindPassesEveryLayer asks as a route does: through statistics, limits, the archive, the dispatcher and
// gRPC.
func TestNewKindPassesEveryLayer(t *testing.T) {
	queriers, f := []*totals{{}, {}, {}}, &fleet{}
	for n, q := range queriers {
		f.all = append(f.all, serve(t, fmt.Sprint("querier-", n), q))
	}
	limited := limits.DefaultConfig()
	limited.Query.MaxRange = 100
	of, err := limits.New(limited, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	o := frontend.Options{Limits: of, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	cfg := config()
	cfg.HedgeAfter = 0
	q := frontend.Instrument(frontend.WithLimits(archived.New(dispatcher(cfg, f), archived.Options{}), o))
	query, err := traceql.Parse(`{ name = "a" }`)
	if err != nil {
		t.Fatal(err)
	}
	filter := query.Pipeline.Stages[0].(*traceql.Filter)

	var got *totalAnswer
	interims := 0
	route := frontend.DefaultConfig()
	route.SlowQuery = 1
	code, msg := frontend.New(route, o).Call(t.Context(), "test", "total", frontend.Caller{}, "end=180", func(ctx context.Context) (err error) {
		got, err = totalKind.Ask(ctx, q, tenant.Single, &totalRequest{Filter: filter, End: 180, Progress: func(*totalAnswer) { interims++ }})
		return err
	})
	if got == nil {
		t.Fatalf("%d %s", code, msg)
	}
	if want := uint64(80+179) * 100 / 2; got.Total != want || got.Spans != 100 || got.Filter != filter.String() {
		t.Errorf("got %+v, want the total %d of the newest 100 ns", got, want)
	}
	for n, q := range queriers {
		if q.asked.Load() != 1 {
			t.Errorf("querier %d got %d shards", n, q.asked.Load())
		}
	}
	if interims != len(queriers) || !strings.Contains(log.String(), "spans=100") {
		t.Errorf("%d interim answers, and the log has: %s", interims, &log)
	}

	_, err = totalKind.Ask(t.Context(), q, tenant.Single, &totalRequest{Filter: filter, Start: 1, End: 180})
	if err == nil || !strings.Contains(err.Error(), "limits.query.max_range") {
		t.Errorf("a range beyond the limit: %v", err)
	}
	restricted := redact.NewContext(t.Context(), redact.Parse("shop"))
	got, err = totalKind.Ask(restricted, q, tenant.Single, &totalRequest{Filter: filter, Start: 1, End: 4})
	if err != nil || got.Total != 6 || got.Spans != 0 {
		t.Errorf("a namespace-restricted user must see no statistics: %+v, %v", got, err)
	}
}
