package querier_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestPagesWhileMerging pages through results while blocks are merged and deleted between any two reads.
// Together the pages must be the complete result.
func TestPagesWhileMerging(t *testing.T) {
	seed := testseed.New(t)
	var merges, pages int
	for round := range effort.Size(t, 5, 20) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		var reads atomic.Int64 // left before the next merge
		blocks, merger := newMemoryBlocks(nil), rand.New(rand.NewPCG(seed, uint64(round)<<8))
		blocks.read = func() {
			if reads.Add(-1) == 0 {
				blocks.merge(t, merger)
				merges++
			}
		}
		live, _ := mixInto(t, rng, pushesOf(t, rng, spans), blocks)
		q := newQuerier(live, blocks)
		for _, text := range []string{
			`{ } | order by duration`, `{ } | order by duration asc`, `{ } | order by start asc`, `{ } | order by errors limit 5`,
			`{ name = "get" } | order by errors`, `{ }`, `{ } | count() > 1`,
		} {
			query, err := traceql.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			whole, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 1000})
			if err != nil || !whole.Complete() || whole.Next != nil {
				t.Fatalf("round %d: %s: %v, %+v", round, text, err, whole)
			}
			var joined []traceql.TraceMatch
			req := &traceql.SearchRequest{Query: query}
			for req.Limit = pick(rng, 1, 2, 3); ; pages++ {
				reads.Store(int64(1 + rng.IntN(20)))
				a, err := q.SearchTraceQL(t.Context(), tenant.Single, req)
				reads.Store(0)
				if err != nil || !a.Complete() || len(joined) > len(whole.Traces) {
					t.Fatalf("round %d: %s: page behind %+v: %v, %+v", round, text, req.After, err, a)
				}
				joined = append(joined, a.Traces...)
				if req.After = a.Next; a.Next == nil {
					break
				}
			}
			if len(joined) != len(whole.Traces) || len(joined) > 0 && !reflect.DeepEqual(joined, whole.Traces) {
				t.Errorf("round %d: %s: %d at a time\ngot  %+v\nwant %+v", round, text, req.Limit, joined, whole.Traces)
			}
		}
		query, err := traceql.Parse(`{ } | count_over_time() by (name, span.k1)`)
		if err != nil {
			t.Fatal(err)
		}
		req := &traceql.MetricsRequest{Query: query, Start: base - 3600e9, End: base + 24*3600e9, Step: 3600e9}
		whole, err := q.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil || !whole.Complete() || whole.Next != nil {
			t.Fatalf("round %d: %v, %+v", round, err, whole)
		}
		var joined []traceql.Series
		for req.MaxSeries = pick(rng, 1, 2, 3); ; pages++ {
			reads.Store(int64(1 + rng.IntN(20)))
			a, err := q.QueryMetrics(t.Context(), tenant.Single, req)
			reads.Store(0)
			if err != nil || !a.Complete() || len(joined) > len(whole.Series) {
				t.Fatalf("round %d: series behind %+v: %v, %+v", round, req.After, err, a)
			}
			joined = append(joined, a.Series...)
			if req.After = a.Next; a.Next == nil {
				break
			}
		}
		slices.SortFunc(joined, func(a, b traceql.Series) int { return timeseries.CompareLabels(a.Labels, b.Labels) })
		if len(joined) != len(whole.Series) || len(joined) > 0 && !reflect.DeepEqual(joined, whole.Series) {
			t.Errorf("round %d: %d series at a time\ngot  %+v\nwant %+v", round, req.MaxSeries, joined, whole.Series)
		}
	}
	t.Logf("%d merges, %d pages", merges, pages)
	if merges < effort.Size(t, 5, 20) {
		t.Errorf("only %d merges happened", merges)
	}
}
