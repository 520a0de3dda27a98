package querygrpc_test

import (
	"context"
	"errors"
	"path"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// countsNothing is a querier that answers every metrics query, and every request for rollups or values.
type countsNothing struct{ querygrpc.Querier }

func (countsNothing) CountMetrics(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	return &wire.MetricsCount{}, nil
}

func (countsNothing) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a := new(rollups.Answer)
	if r.Environment != nil {
		a.Rules = "only " + *r.Environment
	}
	return a, nil
}

func (countsNothing) TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return &traceql.TagValuesAnswer{}, nil
}

// watched notes the method of the last call, and appends a suffix to its name.
type watched struct {
	*grpc.ClientConn
	method, suffix string
}

func (w *watched) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	w.method = path.Base(method)
	return w.ClientConn.NewStream(ctx, d, method+w.suffix, opts...)
}

// TestMethodsOfRelease checks that calls are sent and served under the names that release 0.6.0 uses for them,
// unless it cannot parse them.
func TestMethodsOfRelease(t *testing.T) {
	served, _ := querygrpctest.Serve(t, countsNothing{})
	conn := &watched{ClientConn: served}
	client := querygrpc.NewClient("q", conn, 1<<20)
	count := func(text string) call.Call {
		q, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return call.Call{Kind: call.CountMetrics, Tenant: "t", Request: &call.Count{Query: q}}
	}
	rollUp := func(r rollups.Request) call.Call { return call.Call{Kind: call.Rollups, Tenant: "t", Request: &r} }
	valuesOf := func(scope traceql.Scope) call.Call {
		return call.Call{Kind: call.TagValues, Tenant: "t", Request: &traceql.TagValuesRequest{Field: &traceql.Field{Scope: scope, Name: "user"}}}
	}
	half := storage.Shard{N: 1, Of: 2}
	for _, c := range []struct {
		call call.Call
		want string
	}{
		{count("{ } | rate()"), "CountMetrics"},
		{count("{ } | rate() with (extrapolate=false)"), "CountMetrics"},
		{count("{ } | rate() with (extrapolate=true)"), "CountWeightedMetrics"},
		{count("({ } | rate()) / ({ } | count_distinct_over_time(.user)) with (extrapolate=true)"), "CountDistinctMetrics"},
		{count("{ } | count_distinct_over_time(.trace.user)"), "CountDistinctMetrics"},
		{count("{ } | count_distinct_over_time(trace.user)"), "CountMetricsWithTraceScope"},
		{count("{ } | rate() by (trace.user) with (extrapolate=true)"), "CountMetricsWithTraceScope"},
		{valuesOf(traceql.ScopeSpan), "TagValues"},
		{valuesOf(traceql.ScopeTrace), "TagValuesWithTraceScope"},
		{rollUp(rollups.Request{By: rollups.ByAll | rollups.ByOperation}), "Rollups"},
		{rollUp(rollups.Request{Environment: new("")}), "RollupsWithEnvironments"},
		{rollUp(rollups.Request{By: rollups.ByEnvironment}), "RollupsWithEnvironments"},
		{rollUp(rollups.Request{By: rollups.ByStage}), "RollupsWithEnvironments"},
		{rollUp(rollups.Request{By: rollups.ByNoParent}), "RollupsWithEnvironments"},
		{rollUp(rollups.Request{By: rollups.ByFacts | rollups.ByNoParent}), "RollupsWithFacts"},
	} {
		for _, with := range []struct {
			task   plan.Task
			suffix string
		}{
			{plan.Task{Totals: true}, ""},
			{plan.Task{Shard: half}, "Shard"},
			{plan.Task{Shard: half, Handover: &plan.Handover{}}, "LedShard"},
			{plan.Task{Large: true}, "LedShard"},
		} {
			ctx, _ := plan.WithTask(t.Context(), with.task)
			if _, err := client.Run(ctx, c.call); err != nil || conn.method != c.want+with.suffix {
				t.Errorf("sent as %s, want %s: %v", conn.method, c.want+with.suffix, err)
			}
		}
	}
}

func TestEnvironmentWithoutNameArrives(t *testing.T) {
	c, _, _ := dial(t, countsNothing{}, 1<<20)
	if a, err := c.Rollups(t.Context(), "t", &rollups.Request{Environment: new("")}); err != nil || a.Rules != "only " {
		t.Errorf("%+v, %v", a, err)
	}
}

// A querier that lacks a method is unavailable, so that another one is tried.
func TestUnknownMethodAsksForUpgrade(t *testing.T) {
	served, _ := querygrpctest.Serve(t, countsNothing{})
	_, err := querygrpc.NewClient("q", &watched{ClientConn: served, suffix: "OfTomorrow"}, 1<<20).Rollups(t.Context(), "t", &rollups.Request{})
	if !errors.As(err, new(*querygrpc.Unavailable)) || !strings.HasSuffix(err.Error(), "upgrade the queriers") {
		t.Errorf("got %v", err)
	}
}
