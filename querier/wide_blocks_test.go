package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testseed"
)

// TestWideBlocks: each block has the spans of some minutes, one that is older than all and one that is newer.
// A query reads those that have a span in its minutes, and no others.
func TestWideBlocks(t *testing.T) {
	const count, minute = 12, uint64(time.Minute)
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 1)), newMemoryBlocks(nil)
	first := base - base%minute - 10*60*minute
	starts := make([][]uint64, count)
	for n := range starts {
		starts[n] = []uint64{first, first + 400*minute}
		for range 20 { // often at an end of their minute
			starts[n] = append(starts[n], first+uint64(10+30*n+rng.IntN(8))*minute+pick(rng, 0, 1, minute/2, minute-1))
		}
		var spans []*oSpan
		for i, start := range starts[n] {
			spans = append(spans, &oSpan{trace: [16]byte{byte(1 + i), byte(n)}, id: [8]byte{7: 1}, service: "a", name: "get", start: start, end: start + 5})
		}
		blocks.write(t, rng, setOf(t, encode(t, spans)))
	}
	q := newQuerier(sets(nil), blocks)
	for range 300 {
		from := first + uint64(1+rng.IntN(380))*minute + pick(rng, 0, 1, minute-1)
		to := from + uint64(rng.IntN(15))*minute + pick(rng, 1, 2, minute)
		spans, needed := 0, 0 // in [from, to)
		for _, list := range starts {
			near := 0
			for _, start := range list {
				if start >= from && start < to {
					spans++
				}
				if start/minute >= from/minute && start/minute <= (to-1)/minute {
					near = 1
				}
			}
			needed += near
		}
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ duration > 1ns } | count_over_time()`), Start: from - 1, End: to - 1, Instant: true})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		counted := 0
		if len(m.Series) > 0 && len(m.Series[0].Points) > 0 {
			counted = int(m.Series[0].Points[0].Value)
		}
		if counted != spans || m.SourcesRead != needed || m.SourcesPruned != count-needed {
			t.Fatalf("[%d, %d): %d spans in %d blocks, %d not needed; want %d in %d", from, to, counted, m.SourcesRead, m.SourcesPruned, spans, needed)
		}
		req := &minutes.Request{From: minutes.OfNanos(from), To: minutes.OfNanos(to-1) + 1, Step: 1, Subject: pick(rng, minutes.Operations, minutes.Edges)}
		if a, err := q.Minutes(t.Context(), tenant.Single, req); err != nil || !a.Completeness.Complete() || a.Completeness.SourcesRead != needed {
			t.Fatalf("[%d, %d): minutes %+v, want those of %d blocks: %v", from, to, a, needed, err)
		}
		found, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ duration > 1ns }`), Start: from, End: to, Limit: 1000})
		if err != nil || !found.Complete() || len(found.Traces) != spans || found.SourcesRead != needed {
			t.Fatalf("[%d, %d): found %+v, want %d traces in %d blocks: %v", from, to, found, spans, needed, err)
		}
	}
}
