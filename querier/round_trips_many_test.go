package querier_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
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
		checkSummariesAhead(t, store)
	})
}

// farCorrections has a latency for each correction and summary.
type farCorrections struct {
	*memoryBlocks
	reads *atomic.Int64
}

func (s farCorrections) Correction(ctx context.Context, id tenant.ID, n corrections.Name) ([]byte, bool) {
	s.reads.Add(1)
	time.Sleep(away)
	return s.memoryBlocks.Correction(ctx, id, n)
}

// checkSummariesAhead summarizes some blocks, and checks that a query requests all summaries together, and each once.
func checkSummariesAhead(t *testing.T, store *memoryBlocks) {
	const blocks = 60 // later spans are out of window
	(&fleet{t: t, blocks: store}).summarize()
	far := farCorrections{store, new(atomic.Int64)}
	waits := coldWaitsAs(t.Context(), t, store, far, func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
		got, err := q.CountErrors(ctx, tenant.Single, &errorcount.Request{Where: allErrors, Start: base, End: base + blocks*60e9, Step: time.Hour, Groups: 10, Messages: 10, Listed: 10})
		if err != nil {
			t.Fatal(err)
		}
		return int(far.reads.Load()), got.Completeness.Completeness
	})
	if reads := far.reads.Load(); waits != 1 || reads != blocks {
		t.Errorf("errors from summaries: waits %d times for %d reads, want once for %d", waits, reads, blocks)
	}
}

// TestRoundTripsOfManySmallBlocks has blocks that share traces and spans with their neighbours. No duplicate index covers
// them, as with out-of-window traces, and they have no stored corrections yet.
func TestRoundTripsOfManySmallBlocks(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T) {
		const few, many, variation = 8, 80, 6
		before, after := waitsOfSmallBlocks(t, few), waitsOfSmallBlocks(t, many)
		for name := range before {
			report := t.Logf
			if after[name] > before[name]+variation {
				report = t.Errorf
			}
			report("%s: waits %d times for %d blocks, and %d times for %d", name, before[name], few, after[name], many)
		}
	})
}

func waitsOfSmallBlocks(t *testing.T, blocks int) map[string]int {
	spans := blocks*1200 - 40 // so many late spans of the last minute are in no block
	end := base + uint64(blocks)*60e9
	count := func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
		got, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time()`), Start: base, End: end, Step: 60e9})
		if err != nil {
			t.Fatal(err)
		}
		sum := 0.0
		for _, p := range got.Series[0].Points {
			sum += p.Value
		}
		if sum != float64(spans) {
			t.Errorf("counted %v spans, want %d", sum, spans)
		}
		return len(got.Series), got.Completeness.Completeness
	}
	edges := func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
		got, err := q.Rollups(ctx, tenant.Single, &rollups.Request{Subject: rollups.Edges, From: rollups.OfNanos(base), To: rollups.OfNanos(end), Step: 1})
		if err != nil {
			t.Fatal(err)
		}
		return len(got.Series), got.Completeness
	}
	store := remoteTraces(t, blocks, 1)
	store.copies.Store(nil)
	return map[string]int{
		"count": coldWaitsAs(t.Context(), t, store, inBucket{store}, count),
		"edges": coldWaitsAs(t.Context(), t, store, inBucket{store}, edges),
	}
}
