package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestCountsFromRollups compares rollups with a scan, over live spans and blocks of which one duplicates
// spans of another.
func TestCountsFromRollups(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(newCache(t, rand.New(rand.NewPCG(1, 1))))
	var last []*oSpan
	for minute := range 6 {
		spans := make([]*oSpan, 300)
		for i := range spans {
			at := base/60e9*60e9 + uint64(minute)*60e9 + uint64(rng.Int64N(90))*1e9
			spans[i] = &oSpan{trace: [16]byte{0: byte(i / 3), 15: byte(minute + 1)}, id: [8]byte{0: byte(i), 1: byte(i >> 8), 7: 1}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"),
				start: at, end: at + uint64(rng.Int64N(1e9)), status: rng.IntN(3)}
		}
		if minute == 5 {
			spans = append(spans, last[:50]...)
		}
		last = spans
		if minute < 5 {
			blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0)
		}
	}
	live := sets{setOf(t, encode(t, last))}
	again := setOf(t, encode(t, last[300:]))
	blocks.writeGroups(t, rng, again, 100, 0)
	q, uncached := newCaching(live, blocks, 1<<20), newUncached(live, blocks)
	for _, query := range []string{`{ } | rate() by (resource.service.name)`, `{ status = error && name = "get" } | count_over_time()`, `{ } | quantile_over_time(duration, .9) by (name)`} {
		for _, reader := range []string{"", "all"} {
			req := &traceql.MetricsRequest{Query: parse(t, query), Start: base/60e9*60e9 - 60e9, End: base/60e9*60e9 + 8*60e9, Step: 120e9, Explain: true}
			ctx := t.Context()
			if reader == "" {
				ctx = redact.NewContext(ctx, redact.Parse("n1"))
			}
			want, err := uncached.QueryMetrics(ctx, tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			got, err := q.QueryMetrics(ctx, tenant.Single, req)
			if err != nil || fmt.Sprint(got.Series, got.Spans, got.Traces) != fmt.Sprint(want.Series, want.Spans, want.Traces) {
				t.Errorf("%s: %v\n%v\nwant\n%v", query, err, got, want)
			}
			known := 0
			for _, s := range got.Plan {
				if s.Step == "count from the index" {
					known++
				}
			}
			if reader != "" && known < 4 { // a namespace-restricted user gets no plan
				t.Errorf("%s, reader %q: the indexes of %d blocks answer, want 4", query, reader, known)
			}
		}
	}
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | rate()`), Start: base / 60e9 * 60e9, End: base/60e9*60e9 + 300e9, Step: 60e9, Shard: storage.Shard{N: 0, Of: 2}, Explain: true}
	if got, err := q.QueryMetrics(t.Context(), tenant.Single, req); err != nil || len(got.Plan) == 0 || got.Plan[len(got.Plan)-1].Step == "count from the index" {
		t.Error("a part of the traces is counted by the index, which has all", err)
	}
}
