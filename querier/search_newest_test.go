package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// mergedTraces is the number of traces of mergedBlock. Each has two spans.
const mergedTraces = 2000

// mergedBlock returns a block of 40 row groups in which the order of IDs says nothing about times. Some of its traces
// begin much earlier in a second block, and many begin together.
func mergedBlock(t *testing.T, rng *rand.Rand) (*memoryBlocks, *traceqltest.Data) {
	var merged, early []*oSpan
	for n := range mergedTraces {
		start := base + 10_000 + 10*rng.Uint64N(2000)
		root := &oSpan{trace: numberedTrace(n), id: [8]byte{1}, service: "web", name: "get", start: start, end: start + 9}
		call := *root
		call.id = [8]byte{2}
		call.parent = root.id
		call.name = "select"
		call.end += 100 * uint64(n%50/49)
		call.attrs = []oAttr{{"card", fmt.Sprint("card ", rng.Int64N(2e12))}, {"n", int64(n)}}
		merged = append(merged, root, &call)
		if n%20 == 0 {
			early = append(early, &oSpan{trace: root.trace, id: [8]byte{3}, service: "app", name: "tap", start: start - 10_000, end: start - 9_999})
		}
	}
	blocks := newMemoryBlocks(nil)
	blocks.writeGroups(t, rng, setOf(t, encode(t, merged)), 100, 50)
	blocks.writeGroups(t, rng, setOf(t, encode(t, early)), 100, 50)
	truth, err := traceqltest.Read(encode(t, slices.Concat(merged, early)))
	if err != nil {
		t.Fatal(err)
	}
	return blocks, truth
}

func spansEvaluated(plan []traceql.PlanStep) (n int64) {
	for _, step := range plan {
		if step.Step == "match" {
			n += step.Spans
		}
	}
	return n
}

func TestNewestInMergedBlock(t *testing.T) {
	blocks, truth := mergedBlock(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	search := answering(t, newQuerier(sets{}, blocks).SearchTraceQL)
	for _, c := range []struct {
		text    string
		end     uint64
		percent int64 // of the spans that the first page may evaluate
	}{
		{`{ }`, 0, 25},
		{`{ span.card =~ ".*[0-9]{13,16}.*" }`, 0, 35},
		{`{ span.card =~ ".*[0-9]{13,16}.*" }`, base + 20_000, 40},
		{`{ name = "get" } > { span.card =~ "(?i)CARD 1.*" }`, 0, 35},
		{`{ duration > 100ns }`, 0, 10},
		{`{ duration > 100ns || span.n = 1234 }`, 0, 105},
		{`{ name = "tap" } && { duration > 5ns }`, 0, 105},
		{`{ span.card =~ ".*1234.*" }`, 0, 105},
	} {
		req := &traceql.SearchRequest{Query: parse(t, c.text), End: c.end, Limit: 4, SpansPerSpanset: 3, Explain: true}
		for page := range 4 { // later pages ask the block again
			got := search(req)
			if diff := traceqltest.DiffSearch(got, truth.Search(req)); diff != "" {
				t.Fatalf("%s, page %d: %s", c.text, page, diff)
			}
			most := int64(105) // no trace is evaluated twice
			if page == 0 {
				most = c.percent
			}
			if n := spansEvaluated(got.Plan); n == 0 || n > 2*mergedTraces*most/100 {
				t.Errorf("%s, page %d: %d spans were evaluated, want at most %d%% of %d", c.text, page, n, most, 2*mergedTraces)
			}
			if got.Next == nil {
				break
			}
			req.After = got.Next
		}
	}
}
