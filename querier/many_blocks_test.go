package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestManyBlocks asks for a few traces among a thousand one-minute blocks. The cost must not grow with the
// number of blocks, except for one bloom filter per block while there is no trace index. TestResumedTrace
// covers searches with a trace index.
func TestManyBlocks(t *testing.T) {
	count := effort.Size(t, 300, 1000)
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	blocks := newMemoryBlocks(cache)
	blocks.read = cache.Wait // the cache admits entries asynchronously, which is slow on a busy machine
	var spans []*oSpan
	at := func(n int) uint64 { return base + uint64(n)*uint64(time.Minute) }
	for n := range count {
		var own []*oSpan
		for k := range 3 {
			// Every third trace goes on in the next block.
			id := [16]byte{0: byte(rng.IntN(256)), 12: byte(n >> 8), 13: byte(n), 15: byte(k)}
			if k == 0 && n > 0 {
				id = spans[len(spans)-1].trace
			}
			s := &oSpan{trace: id, id: [8]byte{0: byte(n >> 8), 1: byte(n), 2: byte(k), 7: 1}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), scope: "lib",
				start: at(n) + uint64(rng.Int64N(int64(time.Minute)))}
			s.end = s.start + uint64(rng.IntN(1e9))
			own = append(own, s)
		}
		spans = append(spans, own...)
		e := blocks.write(t, rng, setOf(t, encode(t, own)))
		blocks.objects(e.ID).local = false
	}
	q := newQuerier(sets(nil), blocks)
	for range 30 {
		query, limit := &storage.Query{Service: pick(rng, "a", "b", ""), Operation: pick(rng, "get", "put", "")}, pick(rng, 1, 20)
		if rng.IntN(2) == 0 {
			query.Start = at(rng.IntN(count))
			query.End = query.Start + uint64(rng.Int64N(int64(5*time.Hour)))
		}
		got, c, err := q.Search(t.Context(), tenant.Single, query, limit)
		if want := oracleSearch(spans, query, limit); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%+v limit %d: %v\ngot  %+v\nwant %+v", *query, limit, err, got, want)
		}
		// The bloom filters of all blocks, plus the index and columns of the blocks that are read.
		if c.Gets > int64(count)+500 {
			t.Errorf("%+v limit %d: %d reads: %+v", *query, limit, c.Gets, c)
		}
	}
	for range 50 {
		s := spans[rng.IntN(len(spans))]
		id := trace.ID(s.trace)
		want := countSpans(spans, id)
		within := storage.TimeRange{Start: s.start, End: s.end}
		for _, o := range spans {
			if o.trace == s.trace {
				within.Start, within.End = min(within.Start, o.start), max(within.End, o.end)
			}
		}
		tr, c, err := q.Trace(t.Context(), tenant.Single, id, within)
		if err != nil || tr == nil || len(tr.Spans) != want || c.Gets > int64(c.SourcesPlanned+2*want) || c.SourcesPlanned > want+2 {
			t.Fatalf("trace %s: %v, %+v, %v; want %d spans", id, tr, c, err, want)
		}
		tr, c, err = q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{})
		if err != nil || tr == nil || len(tr.Spans) != want || c.Gets > int64(c.SourcesPlanned+2*want) {
			t.Fatalf("trace %s: %v, %+v, %v; want %d spans", id, tr, c, err, want)
		}
	}
}
