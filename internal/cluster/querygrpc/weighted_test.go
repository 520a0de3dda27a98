package querygrpc_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// countsNothing is a querier that answers every metrics query.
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

// weightedAs calls another method instead of those for weighted counts and for environments.
type weightedAs struct {
	*grpc.ClientConn
	method string
}

func (w weightedAs) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return w.ClientConn.NewStream(ctx, d, strings.NewReplacer("CountWeightedMetrics", w.method, "CountDistinctMetrics", w.method, "RollupsWithEnvironments", w.method, "RollupsWithFacts", w.method).Replace(method), opts...)
}

// TestWeightsBetweenReleases checks that a query with the hint extrapolate=true is answered only if both
// the frontend and the querier know the hint.
func TestWeightsBetweenReleases(t *testing.T) {
	conn, _ := querygrpctest.Serve(t, countsNothing{})
	oldQuerier, oldFrontend := weightedAs{conn, "NotThere"}, weightedAs{conn, "CountMetrics"}
	ask := func(conn grpc.ClientConnInterface, hint string) error {
		q, err := traceql.Parse("{ } | rate() with (extrapolate=" + hint + ")")
		if err != nil {
			t.Fatal(err)
		}
		_, err = querygrpc.NewClient("q", conn, 1<<20).CountMetrics(t.Context(), "t", &traceql.MetricsRequest{Query: q}, nil)
		return err
	}
	if err := errors.Join(ask(conn, "true"), ask(oldQuerier, "false"), ask(oldFrontend, "false")); err != nil {
		t.Error(err)
	}
	if err := ask(oldQuerier, "true"); !errors.As(err, new(*querygrpc.Unavailable)) || !strings.Contains(err.Error(), "upgrade the queriers") {
		t.Errorf("an older querier: %v", err)
	}
	if err := ask(oldFrontend, "true"); !errors.As(err, new(*traceql.RequestError)) || !strings.Contains(err.Error(), "upgrade the frontends") {
		t.Errorf("an older frontend: %v", err)
	}
}

func TestDistinctCountsBetweenReleases(t *testing.T) {
	conn, _ := querygrpctest.Serve(t, countsNothing{})
	q, err := traceql.Parse("({ } | rate()) / ({ } | count_distinct_over_time(.user)) with (extrapolate=true)")
	if err != nil {
		t.Fatal(err)
	}
	request := &traceql.MetricsRequest{Query: q}
	if _, err := querygrpc.NewClient("q", conn, 1<<20).CountMetrics(t.Context(), "t", request, nil); err != nil {
		t.Error(err)
	}
	_, err = querygrpc.NewClient("q", weightedAs{conn, "NotThere"}, 1<<20).CountMetrics(t.Context(), "t", request, nil)
	if !errors.As(err, new(*querygrpc.Unavailable)) || !strings.Contains(err.Error(), "count_distinct_over_time(): upgrade") {
		t.Errorf("an older querier: %v", err)
	}
}

// TestEnvironmentsBetweenReleases checks that a querier which would ignore a filter or a field is not asked.
func TestEnvironmentsBetweenReleases(t *testing.T) {
	conn, _ := querygrpctest.Serve(t, countsNothing{})
	current, old := querygrpc.NewClient("q", conn, 1<<20), querygrpc.NewClient("q", weightedAs{conn, "NotThere"}, 1<<20)
	if a, err := current.Rollups(t.Context(), "t", &rollups.Request{Environment: new("")}); err != nil || a.Rules != "only " {
		t.Errorf("the environment without a name: %+v, %v", a, err)
	}
	if _, err := old.Rollups(t.Context(), "t", &rollups.Request{By: rollups.ByAll | rollups.ByOperation}); err != nil {
		t.Error(err)
	}
	withFacts := &rollups.Request{By: rollups.ByFacts | rollups.ByNoParent}
	if _, err := current.Rollups(t.Context(), "t", withFacts); err != nil {
		t.Error(err)
	}
	if _, err := old.Rollups(t.Context(), "t", withFacts); !errors.As(err, new(*querygrpc.Unavailable)) || !errors.Is(err, rollups.ErrNoFacts) {
		t.Errorf("an older querier is asked for facts: %v", err)
	}
	for _, r := range []rollups.Request{{Environment: new("")}, {By: rollups.ByEnvironment}, {By: rollups.ByStage}, {By: rollups.ByNoParent}} {
		if _, err := old.Rollups(t.Context(), "t", &r); !errors.As(err, new(*querygrpc.Unavailable)) || !errors.Is(err, rollups.ErrNoEnvironments) {
			t.Errorf("an older querier, %+v: %v", r, err)
		}
	}
}
