package querier_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// retriedBlocks returns n blocks. Each has two new spans, and duplicates of the previous block's.
// If newestFirst is set, each block has older spans than the previous one, as after a backfill.
func retriedBlocks(t *testing.T, n int, newestFirst bool) *memoryBlocks {
	rng, blocks := rand.New(rand.NewPCG(1, 0)), newMemoryBlocks(nil)
	var spans []*oSpan
	for i := range n {
		at := base + uint64(i)*1e9
		if newestFirst {
			at = base + uint64(n-i)*1e9
		}
		for k := range 2 {
			spans = append(spans, &oSpan{trace: [16]byte{1, byte(i), byte(k)}, id: [8]byte{1}, service: "a", name: "get", kind: 2, start: at, end: at + 1})
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans[max(0, 2*i-2):])), 1, 1)
	}
	blocks.buildTraceTable(t)
	return blocks
}

// spansAndFailures answers a metrics query with one series, or counts operations if text is empty.
func spansAndFailures(ctx context.Context, t *testing.T, q *querier.Querier, text string) (spans, failed int) {
	if text == "" {
		a, err := q.Rollups(ctx, tenant.Single, &rollups.Request{To: 1 << 25, Step: 1 << 25})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range a.Series {
			spans += int(s.Total().Calls)
		}
		return spans, len(a.Completeness.Failed)
	}
	a, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base - 1e9, End: base + 100e9, Instant: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range a.Series {
		spans += int(s.Points[0].Value)
	}
	return spans, len(a.Failed)
}

// TestOutOfTimeKeepsWhatWasCounted runs out of time among blocks that each have duplicates of the next
// one to be read. Starting again without the unread blocks would lose the others one after the other.
func TestOutOfTimeKeepsWhatWasCounted(t *testing.T) {
	const n = 60
	blocks := retriedBlocks(t, n, false)
	for _, e := range blocks.list() {
		blocks.objects(e.ID).read = func() { time.Sleep(50 * time.Millisecond) }
	}
	for _, text := range []string{"", `{ name =~ "g.*" && duration > 0 } | count_over_time()`, `{ } | count() > 0 | count_over_time()`} {
		for _, cached := range []bool{true, false} {
			cfg := querier.DefaultConfig()
			if cfg.Concurrency = 1; !cached {
				cfg.CountsCacheBytes = 0
			}
			testwait.Bubble(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
				defer cancel()
				if spans, failed := spansAndFailures(ctx, t, querier.New(cfg, sets{}, blocks, querier.Options{}), text); failed == 0 || spans == 0 || spans < 2*(n-failed) || spans > 2*n {
					t.Errorf("%q, cached %t: %d spans of %d, and %d blocks are missing", text, cached, spans, 2*n, failed)
				}
			})
		}
	}
}

// TestHalfReadOriginalsCountOnce makes a block fail after each of its reads in turn. A block that is
// read in a later round has duplicates of its spans.
func TestHalfReadOriginalsCountOnce(t *testing.T) {
	blocks := retriedBlocks(t, 3, true)
	cfg := querier.DefaultConfig()
	cfg.Concurrency, cfg.CountsCacheBytes = 1, 0
	bad := blocks.objects(blocks.list()[1].ID)
	for after := int64(0); ; after++ {
		before := bad.gets.Load()
		bad.refuse.Store(new(func() bool { return bad.gets.Load()-before >= after }))
		spans, failed := spansAndFailures(t.Context(), t, querier.New(cfg, sets{}, blocks, querier.Options{}), `{ span:id = "0100000000000000" } | count_over_time()`)
		if spans != 6 { // the other blocks have all spans of this one
			t.Errorf("the block fails after %d reads: %d spans, want 6", after, spans)
		}
		if failed == 0 {
			return
		}
	}
}
