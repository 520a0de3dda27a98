package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// rootedSpans returns traces with any number of roots, orphans and cycles. With shared, servers have the IDs of clients.
func rootedSpans(rng *rand.Rand, shared bool) (spans []*oSpan) {
	for n := range 1 + rng.IntN(20) {
		for i := range 1 + rng.IntN(6) {
			s := &oSpan{trace: [16]byte{0: byte(n * 12), 15: 1}, id: [8]byte{7: byte(i + 1)}, parent: [8]byte{7: byte(rng.IntN(2) * rng.IntN(8))},
				service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), kind: 2 + rng.IntN(2), start: base + uint64(rng.IntN(100e9)),
				resource: []oAttr{{"k8s.namespace.name", pick(rng, "n0", "n1")}}}
			if s.end = s.start + 1 + uint64(rng.IntN(1e6)); shared && rng.IntN(4) == 0 {
				s.id[7] = 1
			}
			spans = append(spans, s)
		}
	}
	return spans
}

// TestRootsOfSplitTraces queries roots while spans arrive and are flushed. The answers must equal those
// from a single set of live columns, where no trace is split.
func TestRootsOfSplitTraces(t *testing.T) {
	seed, remembered := testseed.New(t), 0
	for round := range effort.Size(t, 30, 150) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		shared := round%2 == 0
		pushes := pushesOf(t, rng, rootedSpans(rng, shared))
		live, blocks := mix(t, rng, pushes[:len(pushes)/2], newCache(t, rng))
		live = append(live, setOf(t, nil))
		q := newQuerier(pick[querier.Recent](rng, live, overGRPC(t, live, pushdown.Evaluate), overGRPC(t, live, nil)), blocks)
		for n := len(pushes) / 2; n < len(pushes) && n < len(pushes)/2+4; n++ {
			if rng.IntN(2) == 0 {
				blocks.write(t, rng, setOf(t, pushes[n]))
			} else if _, err := live[len(live)-1].Append(pushes[n], base); err != nil {
				t.Fatal(err)
			}
			whole := newQuerier(sets{setOf(t, slices.Concat(pushes[:n+1]...))}, newMemoryBlocks(nil))
			query := pick(rng, `{ nestedSetParent < 0 && true }`, `{ nestedSetParent >= 0 }`, `{ !(nestedSetParent = -1) || name = "get" }`, `{ nestedSetParent = 0 }`) +
				pick(rng, ` | rate() by (resource.service.name)`, ` | histogram_over_time(duration)`, ` | compare({ name = "put" })`)
			req := &traceql.MetricsRequest{Query: parse(t, query), Start: base + uint64(rng.IntN(2))*40e9, End: base + 120e9, Step: 40e9, Exemplars: 5 * rng.IntN(2),
				Explain: true, Shard: pick(rng, storage.Shard{}, storage.Shard{}, storage.Shard{N: 0, Of: 2}, storage.Shard{N: 1, Of: 2})}
			ctx := pick(rng, t.Context(), t.Context(), redact.NewContext(t.Context(), redact.Parse("n0")))
			ask := func(ctx context.Context, q *querier.Querier) *traceql.MetricsAnswer {
				a, err := q.QueryMetrics(ctx, tenant.Single, req)
				if err != nil || !a.Complete() {
					t.Fatal(query, a, err)
				}
				return a
			}
			want := fmt.Sprint(ask(ctx, whole).Series)
			for again := range 2 {
				got := ask(ctx, q)
				if fmt.Sprint(got.Series) != want {
					t.Fatalf("round %d, push %d, %s, %+v:\ngot  %v\nwant %v", round, n, query, req, got.Series, want)
				}
				has := func(name string) bool {
					return slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == name })
				}
				if again == 1 && has("count from memory") {
					remembered++
				}
				if !shared && has("count traces of several sources") && req.Exemplars == 0 && query[2:21] != "nestedSetParent = 0" {
					t.Fatalf("round %d, %s: traces were put together: %+v", round, query, got.Plan)
				}
			}
		}
	}
	if remembered == 0 {
		t.Error("no block was counted from memory")
	}
}
