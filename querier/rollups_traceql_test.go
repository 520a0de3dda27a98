package querier_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const repeating, repeated = 4, 9 // blocks, and spans of each block that the next one duplicates

// writeRepeating writes blocks of 90 seconds each, with one rare service and with trace IDs that share a
// prefix. It returns the number of unique spans per block.
func writeRepeating(t *testing.T, rng *rand.Rand, blocks *memoryBlocks, traces int) (own []int) {
	var last []*oSpan
	for n := range repeating {
		var spans []*oSpan
		for k := range traces {
			id := [16]byte{0: byte(rng.IntN(3)), 13: byte(k), 14: byte(k >> 8), 15: byte(n + 1)}
			at := base/60e9*60e9 + uint64(n)*60e9 + uint64(1+rng.Int64N(90))*1e9
			for i := range 1 + rng.IntN(4) {
				s := &oSpan{trace: id, id: [8]byte{7: byte(i + 1)}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), start: at, end: at + uint64(rng.Int64N(1e9)), status: rng.IntN(3)}
				if rng.IntN(1000) == 0 {
					s.service = "rare"
				}
				if rng.IntN(200) == 0 { // on and beside the bounds of buckets
					s.end = at + 1<<rng.IntN(30) + uint64(rng.IntN(3)) - 1
				}
				spans = append(spans, s)
			}
		}
		again := last
		if last, own = spans, append(own, len(spans)); again != nil {
			spans = append(spans, again[rng.IntN(traces-repeated):][:repeated]...)
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0)
	}
	return own
}

func inMinutes(t *testing.T, query string, from uint64, exemplars int) *traceql.MetricsRequest {
	first := base / 60e9 * 60e9
	return &traceql.MetricsRequest{Query: parse(t, query), Start: first + from*60e9, End: first + 8*60e9, Step: 60e9, Exemplars: exemplars, Explain: true}
}

// TestRollupsWithDuplicatesAndExemplars: rollups give the numbers of a scan, and read few spans. The blocks
// are small enough to be searched whole, so the exemplars are the same too.
func TestRollupsWithDuplicatesAndExemplars(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(nil)
	writeRepeating(t, rng, blocks, 3000)
	for _, c := range []struct {
		query              string
		exemplars, byIndex int
		cheap              bool
	}{
		{`{ status = error } | rate()`, 100, repeating, false},
		{`{ status = error } | rate()`, 0, repeating, true},
		{`{ } | rate() by (resource.service.name)`, 100, repeating, false},
		{`{ name = "get" } | count_over_time() by (status, name)`, 2, repeating, false},
		{`{ } | quantile_over_time(duration, .9) by (resource.service.name)`, 0, repeating, true},
		{`{ } | quantile_over_time(duration, .01, .99) by (resource.service.name, status)`, 100, repeating, false},
		{`{ } | histogram_over_time(duration)`, 100, repeating, false},
		{`{ name = "put" } | histogram_over_time(duration) by (resource.service.name)`, 10_000, repeating, false},
	} {
		for _, reader := range []*redact.Reader{nil, redact.Parse("n1")} {
			ctx, req := redact.NewContext(t.Context(), reader), inMinutes(t, c.query, uint64(rng.IntN(3)), c.exemplars)
			var answers [3]*traceql.MetricsAnswer // from a scan, from rollups, from the cache
			var read [3]block.Usage
			q := newUncached(sets(nil), blocks)
			for i := range answers {
				if i == 1 {
					q = newCaching(sets(nil), blocks, 8<<20)
				}
				_, err := q.QueryMetrics(ctx, tenant.Single, inMinutes(t, `{ } | min_over_time(duration)`, 0, 0)) // finds the duplicates
				if err == nil {
					answers[i], err = q.QueryMetrics(block.WithUsage(ctx, &read[i]), tenant.Single, req)
				}
				if err != nil {
					t.Fatal(err)
				}
				if got, want := answers[i], answers[0]; fmt.Sprint(got.Series, got.Spans, got.Traces) != fmt.Sprint(want.Series, want.Spans, want.Traces) {
					t.Fatalf("%s:\n%v\nwant\n%v", c.query, got, want)
				}
			}
			steps, exemplars := map[string]int{}, 0
			for _, s := range answers[1].Plan {
				steps[s.Step]++
			}
			for _, s := range answers[1].Series {
				exemplars += len(s.Exemplars)
			}
			// A namespace-restricted user gets no plan. The number of reads shows that rollups were used.
			if reader == nil && steps["count from the index"] != c.byIndex || exemplars > 0 != (c.exemplars > 0) {
				t.Errorf("%s: %d exemplars, and steps are %v, want %d by the index", c.query, exemplars, steps, c.byIndex)
			}
			if few, all := read[1].Gets.Load(), read[0].Gets.Load(); c.cheap && few > all*2/3 {
				t.Errorf("%s takes %d reads, and %d from spans", c.query, few, all)
			}
		}
	}
}

// TestRollupOfFailingBlock makes a block fail after any number of reads. Either the block counts in full,
// or it is reported and its duplicates in the next block count. No wrong result may be cached.
func TestRollupOfFailingBlock(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(nil)
	own, all := writeRepeating(t, rng, blocks, 200), 0
	for _, n := range own {
		all += n
	}
	second, left := blocks.files[blocks.state.Blocks[1].ID], new(atomic.Int64)
	second.read = func() { second.fail.Store(left.Add(-1) < 0) }
	for reads := int64(0); ; reads++ {
		q := newCaching(sets(nil), blocks, 8<<20)
		for _, limit := range []int64{reads, 1 << 30} {
			left.Store(limit)
			got, err := q.QueryMetrics(t.Context(), tenant.Single, inMinutes(t, `{ } | count_over_time()`, 0, 100))
			if err != nil {
				t.Fatal(err)
			}
			sum, want := 0.0, all
			for _, s := range got.Series[0].Points {
				sum += s.Value
			}
			if len(got.Failed) > 0 && limit == reads {
				want += repeated - own[1]
			}
			if int(sum) != want {
				t.Fatalf("failing after %d reads: %v spans, want %d of %d; %v failed", limit, sum, want, all, got.Failed)
			}
			if limit == reads && left.Load() >= 0 {
				return
			}
		}
	}
}
