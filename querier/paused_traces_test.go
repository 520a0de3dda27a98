package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// longTraces have spans over hours or days, with pauses between them.
func longTraces(rng *rand.Rand) (spans []*oSpan) {
	for n := range 8 {
		id := [16]byte{0: byte(rng.IntN(256)), 15: byte(n + 1)}
		at := base + uint64(rng.IntN(10))*uint64(time.Hour)
		for i := range 1 + rng.IntN(6) {
			s := &oSpan{trace: id, id: [8]byte{7: byte(i + 1)}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), scope: "lib",
				start: at, end: at + uint64(rng.Int64N(int64(3*time.Hour)))}
			at = s.end + uint64(rng.Int64N(int64(pick(rng, time.Minute, 3*time.Hour, 5*24*time.Hour))))
			spans = append(spans, s)
		}
	}
	return spans
}

// TestPauses spreads the spans of long traces over separate blocks. For any search range, each summary
// must cover the whole trace, however long its pauses.
func TestPauses(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 8, 60) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := longTraces(rng)
		blocks := newMemoryBlocks(nil)
		shuffled := slices.Clone(spans)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		for chunk := range slices.Chunk(shuffled, 1+rng.IntN(2)) {
			blocks.write(t, rng, setOf(t, encode(t, chunk)))
		}
		q := newQuerier(sets(nil), blocks)
		for range 10 {
			query := &storage.Query{Service: pick(rng, "", "a"), Operation: pick(rng, "", "get"), Start: base + uint64(rng.Int64N(int64(5*24*time.Hour)))}
			query.End = query.Start + uint64(rng.Int64N(int64(2*24*time.Hour)))
			got, c, err := q.Search(t.Context(), tenant.Single, query, 100)
			if want := oracleSearch(spans, query, 100); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("round %d: %+v: %v, %+v\ngot  %+v\nwant %+v", round, *query, err, c, got, want)
			}
		}
		for _, s := range spans {
			id := trace.ID(s.trace)
			tr, c, err := q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{})
			if err != nil || !c.Complete() || len(tr.Spans) != countSpans(spans, id) {
				t.Fatalf("round %d: trace %s: %v, %+v", round, id, err, c)
			}
			from, to := tr.Bounds()
			if tr, _, err := q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{Start: from, End: to + 1}); err != nil || len(tr.Spans) != countSpans(spans, id) {
				t.Fatalf("round %d: trace %s with its time: %v", round, id, err)
			}
		}
	}
}

// TestTimeOfTrace checks that a lookup with a time range returns the nearby spans and reads less.
func TestTimeOfTrace(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	id := trace.ID{1}
	for n := range 100 {
		at := base + uint64(n)*uint64(time.Hour)
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{{trace: id, id: [8]byte{byte(n + 1)}, start: at, end: at}})))
	}
	q := newQuerier(sets(nil), blocks)
	for _, c := range []struct {
		within storage.TimeRange
		spans  int
	}{
		{storage.TimeRange{}, 100},
		{storage.TimeRange{Start: base + uint64(10*time.Hour), End: base + uint64(11*time.Hour)}, 2},
		{storage.TimeRange{Start: base + uint64(98*time.Hour)}, 2},
		{storage.TimeRange{End: base}, 1},
		{storage.TimeRange{Start: base - uint64(3*time.Hour), End: base - uint64(2*time.Hour)}, 0},
	} {
		tr, done, err := q.Trace(t.Context(), tenant.Single, id, c.within)
		n := 0
		if tr != nil {
			n = len(tr.Spans)
		}
		if err != nil || n != c.spans || done.SourcesPlanned != c.spans {
			t.Errorf("%+v: %d spans, want %d; %+v, %v", c.within, n, c.spans, done, err)
		}
	}
}
