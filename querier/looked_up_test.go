package querier_test

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestFailureIsNotRemembered: a trace goes on in a block that the table of traces does not know yet, and that cannot
// be read for a while. After that the trace is whole.
func TestFailureIsNotRemembered(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	span := func(trace, id byte) *oSpan {
		return &oSpan{trace: [16]byte{15: trace}, id: [8]byte{7: id}, name: "get", start: base + uint64(id)*1e9, end: base + uint64(id)*1e9}
	}
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 1), span(2, 1), span(3, 1)})))
	blocks.buildTraceTable(t)
	later := blocks.objects(blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 2)}))).ID)
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | count() > 1 | count_over_time()`), Start: base, End: base + 10e9, Instant: true}
	for good := int64(0); ; good++ { // reads before it fails
		q, from := newForgetful(sets(nil), blocks), later.gets.Load()
		later.read = func() { later.fail.Store(later.gets.Load()-from >= good) }
		a, err := q.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if a.Complete() && good > 0 {
			return
		}
		later.read = nil
		later.fail.Store(false)
		if a, err := q.QueryMetrics(t.Context(), tenant.Single, req); err != nil || !a.Complete() || len(a.Series) != 1 || a.Series[0].Points[0].Value != 2 {
			t.Fatalf("after the block has failed at read %d: %+v, %v; want the two spans of one trace", good+1, a, err)
		}
	}
}
