package querier_test

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestFailureIsNotCached continues a trace in a block that is not in the trace index yet and is unreadable
// for a while. Afterwards the trace must be complete.
func TestFailureIsNotCached(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	span := func(trace, id byte) *oSpan {
		return &oSpan{trace: [16]byte{15: trace}, id: [8]byte{7: id}, name: "get", start: base + uint64(id)*1e9, end: base + uint64(id)*1e9}
	}
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 1), span(2, 1), span(3, 1)})))
	blocks.buildTraceTable(t)
	later := blocks.objects(blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 2)}))).ID)
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | count() > 1 | count_over_time()`), Start: base, End: base + 10e9, Instant: true}
	for good := int64(0); ; good++ { // reads before it fails
		q, from := newUncached(sets(nil), blocks), later.gets.Load()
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

// TestNewerBlocksAreComparedOnce uses blocks that are not in the trace index. A repeated query must not
// read them. It must notice when a trace continues in another block or in live columns, and when a block
// is removed.
func TestNewerBlocksAreComparedOnce(t *testing.T) {
	rng, blocks, live := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil), make(sets, 1)
	spansOf := func(id byte, traces ...byte) []byte {
		var spans []*oSpan
		for _, trace := range traces {
			spans = append(spans, &oSpan{trace: [16]byte{15: trace}, id: [8]byte{7: id}, name: "get", start: base + uint64(id)*1e9, end: base + uint64(id)*1e9})
		}
		return encode(t, spans)
	}
	live[0] = setOf(t, nil)
	blocks.write(t, rng, setOf(t, spansOf(1, 1, 2, 3, 4, 5, 6, 7, 8, 9)))
	blocks.buildTraceTable(t)
	second := blocks.write(t, rng, setOf(t, spansOf(2, 1, 20, 21)))
	q := newQuerier(live, blocks)
	ask := func(when string, want float64) (gets int64) {
		t.Helper()
		a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count() > 1 | count_over_time()`), Start: base, End: base + 10e9, Instant: true})
		if err != nil || !a.Complete() || len(a.Series) != 1 || a.Series[0].Points[0].Value != want {
			t.Fatalf("%s: %+v, %v; want %v spans", when, a, err, want)
		}
		return a.Gets
	}
	ask("at first", 2)
	blocks.write(t, rng, setOf(t, spansOf(3, 1, 2, 20)))
	ask("with a third block", 7)
	if gets := ask("again", 7); gets > 0 {
		t.Errorf("a refresh takes %d reads", gets)
	}
	live[0] = setOf(t, spansOf(4, 1, 3, 21))
	ask("with live spans", 12)
	blocks.replace([]*manifest.Entry{second})
	ask("without the second block", 7)
}
