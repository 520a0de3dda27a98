package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

func numberedTrace(n int) trace.ID { return trace.ID{1, byte(n >> 8), byte(n)} }

// blocksWithRareUser returns two large local blocks of 17 row groups, and the spans of the user ann.
func blocksWithRareUser(t *testing.T) (blocks *memoryBlocks, otlp []byte) {
	root := func(n int, user string) *oSpan {
		start := base + uint64(n)
		return &oSpan{trace: numberedTrace(n), id: [8]byte{1, byte(n)}, service: "web", name: "get", start: start, end: start + 9, attrs: []oAttr{{"user", user}}}
	}
	call := func(n int) *oSpan {
		start := base + uint64(n)
		return &oSpan{trace: numberedTrace(n), id: [8]byte{2}, parent: [8]byte{1, byte(n)}, service: "cart", name: "add", start: start + 1, end: start + 20}
	}
	// Trace 300 is whole, 303 has no call, 9000 and 18000 are split, and 27000 has a duplicate.
	own := [][]*oSpan{
		{root(300, "ann"), call(300), root(303, "ann"), root(9000, "ann"), call(18000), root(27000, "ann"), call(27000)},
		{call(9000), root(18000, "ann"), root(27000, "ann")},
	}
	blocks = newMemoryBlocks(nil)
	rng := rand.New(rand.NewPCG(1, 0))
	for b, list := range own {
		for n := range 16_500 {
			list = append(list, root(3*n+1+b, fmt.Sprint("u", n)))
		}
		o := blocks.objects(blocks.writeGroups(t, rng, setOf(t, encode(t, list)), 1000, 100).ID)
		o.local = true
		o.cached = nil
	}
	return blocks, encode(t, slices.Concat(own...))
}

// TestRareValueCostsItsHits counts what searches for a few traces decode of large blocks.
func TestRareValueCostsItsHits(t *testing.T) {
	blocks, otlp := blocksWithRareUser(t)
	truth, err := traceqltest.Read(otlp)
	if err != nil {
		t.Fatal(err)
	}
	emptyCache := func() {
		if blocks.cache, err = block.NewCache(block.DefaultCacheBytes, nil); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(blocks.cache.Close)
	}
	held := func(part string) int64 {
		blocks.cache.Wait()
		parts := blocks.cache.Stats().Parts
		return parts[slices.IndexFunc(parts, func(p block.CachePartStats) bool { return p.Part == part })].Bytes
	}
	search := func(text string, only *traceql.TraceFilter, traces int) {
		t.Helper()
		req := &traceql.SearchRequest{Query: parse(t, text), Limit: 10, SpansPerSpanset: 10, Only: only}
		got := answering(t, newQuerier(sets{}, blocks).SearchTraceQL)(req)
		if diff := traceqltest.DiffSearch(got, truth.Search(req)); diff != "" || len(got.Traces) != traces {
			t.Errorf("%s finds %d traces, want %d: %s", text, len(got.Traces), traces, diff)
		}
	}

	byID := &traceql.TraceFilter{MaxHash: math.MaxUint64}
	for _, n := range []int{300, 303, 9000, 18000, 27000} {
		byID.IDs = append(byID.IDs, numberedTrace(n))
	}
	for _, c := range []struct {
		text   string
		only   *traceql.TraceFilter
		traces int
	}{
		{`{ span.user = "ann" }`, nil, 5},
		{`{ resource.service.name = "cart" } && { span.user = "ann" }`, nil, 4},
		{`{ name = "add" } !< { span.user = "ann" }`, nil, 1},
		{`{ span.user = "ann" && trace:duration > 10ns && trace:rootName = "get" }`, nil, 4},
		{`{ nestedSetParent < 0 } | select(span:parentID, span.user)`, byID, 5},
	} {
		emptyCache()
		search(c.text, c.only, c.traces)
		if held("traces") > 0 {
			t.Errorf("%s has decoded a trace table", c.text)
		}
	}

	emptyCache()
	found := tracesOfSearch(t.Context(), t, newQuerier(sets{}, blocks), &storage.Query{Tags: []storage.Tag{{Key: "user", Value: "ann"}}})
	slices.Reverse(found)
	if !slices.Equal(found, byID.IDs) || held("traces") > 0 {
		t.Errorf("Jaeger's search finds %v with %d bytes of trace tables", found, held("traces"))
	}

	// The cache takes entries in the background, so the first search may have counted its pages in one that was dropped.
	for range 2 {
		search(`{ span.user = "ann" }`, nil, 5)
	}
	if held("traces") == 0 {
		t.Error("the trace table is not cached, although searches have spent more on pages")
	}

	// "get" passes the value filter as a span name, so this caches only what finding a user takes.
	emptyCache()
	search(`{ span.user = "get" }`, nil, 0)
	before := held("column")
	inEach := &traceql.SearchRequest{Query: parse(t, `{ resource.service.name = "web" } && { span.user = "u5000" }`), Limit: 10}
	for run := range 3 {
		var got *traceql.SearchAnswer
		_, read := readsOf(blocks, func() { got = answering(t, newQuerier(sets{}, blocks).SearchTraceQL)(inEach) })
		const wholeTimes = 2 * 16 * 1000 // the starts and durations of two row groups
		if cached := held("column") - before; len(got.Traces) != 2 || cached >= wholeTimes || run == 2 && read > 0 {
			t.Errorf("run %d: %d traces for %d bytes read and %d cached", run, len(got.Traces), read, cached)
		}
	}

	blocks.markDeleted(numberedTrace(300), numberedTrace(9000))
	left := explained(t.Context(), t, newQuerier(sets{}, blocks), `{ name = "add" } && { span.user = "ann" }`)
	if len(left.Traces) != 2 {
		t.Errorf("after a deletion: %+v", left.Traces)
	}
}
