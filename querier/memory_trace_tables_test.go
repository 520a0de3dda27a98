package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// anyBudget returns either no budget, or a large one that is so full that a query releases everything that
// it can read again.
func anyBudget(rng *rand.Rand) *memory.Budget {
	if rng.IntN(2) == 0 {
		return nil
	}
	return scarceBudget()
}

// scarceBudget is never plentiful, but refuses nothing.
func scarceBudget() *memory.Budget {
	b := memory.New(1, "key", func() int64 { return 6 << 40 }, nil)
	others, _ := b.Account(context.Background())
	memory.Of(others).Try(1 << 40)
	return b
}

// chainOfBlocks returns one block of short traces per minute. A few traces continue in the next block,
// which also has duplicates of their first spans.
func chainOfBlocks(t *testing.T, n, traces int) *memoryBlocks {
	cache, err := block.NewCache(64<<10, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(cache)
	var late []*oSpan
	for minute := range n {
		spans := late
		late = nil
		for i := range traces {
			s := &oSpan{trace: [16]byte{byte(rng.IntN(256)), byte(i >> 8), byte(i), byte(minute), 15: 1}, id: [8]byte{1}, service: "shop", name: "get", kind: 3,
				start: base + uint64(minute)*uint64(time.Minute) + rng.Uint64N(50e9)}
			s.end, spans = s.start+rng.Uint64N(1e9), append(spans, s)
			if i < 3 {
				late = append(late, s, &oSpan{trace: s.trace, id: [8]byte{2}, parent: s.id, service: "stock", name: "put", kind: 2, status: 2, start: s.end, end: s.end + 1e6})
			}
		}
		blocks.objects(blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 1000, 250).ID).local = true
	}
	blocks.buildTraceTable(t)
	return blocks
}

// wholeAnswers runs queries that need every block, and returns the answers by query.
func wholeAnswers(t *testing.T, q *querier.Querier) map[string]string {
	t.Helper()
	out := map[string]string{}
	note := func(query string, c storage.Completeness, n int, answer any) {
		t.Helper()
		if out[query] = fmt.Sprint(answer); n == 0 || !c.Complete() {
			t.Errorf("%s: %d found, and %d sources lack: %v", query, n, len(c.Failed), c.Failed[:min(1, len(c.Failed))])
		}
	}
	for _, text := range []string{`{ } | rate() by (name)`, `{ nestedSetParent < 0 } | rate()`, `{ kind = client } >> { status = error } | rate()`, `{ } | compare({ status = error })`} {
		a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base - 1, End: base + uint64(time.Hour), Instant: true})
		if err != nil {
			t.Fatal(text, err)
		}
		note(text, a.Completeness.Completeness, len(a.Series), a.Series)
	}
	const slowest = `{ } | order by duration desc`
	for _, text := range []string{slowest, `{ } | order by errors desc`, `{ kind = client } >> { status = error }`, `{ duration > 999500us }`} {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, text), Limit: 150})
		if err != nil {
			t.Fatal(text, err)
		}
		answer := []any{a.Traces, a.Spans}
		if text == slowest { // how many spans it may skip depends on how many blocks it reads at a time
			answer = answer[:1]
		}
		note(text, a.Completeness.Completeness, len(a.Traces), answer)
	}
	found, c, err := q.Search(t.Context(), tenant.Single, &storage.Query{Service: "stock"}, 150)
	if err != nil {
		t.Fatal(err)
	}
	note("Jaeger's search", c, len(found), found)
	graph, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
	if err != nil {
		t.Fatal(err)
	}
	note("the service graph", graph.Completeness, len(graph.Series), graph.Series)
	return out
}

// TestTraceTablesOutgrowTheBudget uses blocks whose trace tables are several times the memory budget. The
// answers must be complete, and cached results must not keep a block in memory.
func TestTraceTablesOutgrowTheBudget(t *testing.T) {
	effort.Require(t, effort.Full)
	blocks := chainOfBlocks(t, 40, 5000)
	want := wholeAnswers(t, newQuerier(sets{}, blocks))
	inUse := func() int64 {
		runtime.GC()
		runtime.GC() // which empties pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	q := querier.New(querier.DefaultConfig(), sets{}, blocks, querier.Options{Memory: memory.New(4<<20, "key", nil, nil)})
	for query, got := range wholeAnswers(t, q) {
		if got != want[query] {
			t.Errorf("%s:\ngot  %.300s\nwant %.300s", query, got, want[query])
		}
	}
	with := inUse()
	runtime.KeepAlive(q)
	const hashBytes = 20 // per trace, for finding duplicates
	if kept := with - inUse(); kept > 40*5000*hashBytes+1<<20 {
		t.Errorf("the querier keeps %d bytes", kept)
	}
	runtime.KeepAlive(blocks)
}
