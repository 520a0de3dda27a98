package querier_test

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRoundTripsOfManyBlocks checks that a query does not wait for object storage once for each round of blocks.
func TestRoundTripsOfManyBlocks(t *testing.T) {
	const blocks = 96 // six times querier.concurrency
	end := base + blocks*60e9
	metrics := func(query string) farQuestion {
		return func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base, End: end, Step: 60e9})
			if err != nil {
				t.Fatal(err)
			}
			return len(got.Series), got.Completeness.Completeness
		}
	}
	values := func(field *traceql.Field) farQuestion {
		return func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: field, Start: base, End: end})
			if err != nil {
				t.Fatal(err)
			}
			return len(got.Values), got.Completeness.Completeness
		}
	}
	search := func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
		got, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ duration > 997ms }`), Start: base, End: end, Limit: 5000, SpansPerSpanset: 3})
		if err != nil {
			t.Fatal(err)
		}
		return len(got.Traces), got.Completeness.Completeness
	}
	inSimulatedTime(t, func(t *testing.T) {
		store := remoteBlocks(t, nil, blocks, 2, false)
		store.buildTraceTable(t)
		for _, c := range []struct {
			name string
			ask  farQuestion
			most int
		}{
			{"metrics from rollups", metrics(`{ } | rate() by (resource.service.name)`), 3},
			{"metrics from a scan", metrics(`{ } | rate() by (span.user)`), 3},
			{"services", values(&traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}), 3},
			{"values", values(&traceql.Field{Name: "user"}), 3},
			{"search for all", search, 8},
		} {
			waits := coldWaits(t.Context(), t, store, c.ask)
			t.Logf("%s: %d waits", c.name, waits)
			if waits > c.most {
				t.Errorf("%s: waits %d times for the store, want %d at most", c.name, waits, c.most)
			}
		}
	})
}
