package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestMergedMeanwhile merges blocks and deletes their objects between any two reads of a query. The answer
// must not change.
func TestMergedMeanwhile(t *testing.T) {
	seed := testseed.New(t)
	merges := 0
	for round := range effort.Size(t, 10, 40) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		var reads atomic.Int64 // left before the next merge
		blocks, merger := newMemoryBlocks(nil), rand.New(rand.NewPCG(seed, uint64(round)<<8))
		blocks.read = func() {
			if reads.Add(-1) == 0 {
				blocks.merge(t, merger)
				merges++
			}
		}
		live, _ := mixInto(t, rng, pushesOf(t, rng, spans), blocks)
		q := newQuerier(live, blocks)
		for range 12 {
			query, limit := randomQuery(rng)
			reads.Store(int64(1 + rng.IntN(30)))
			got, c, err := q.Search(t.Context(), tenant.Single, query, limit)
			reads.Store(0)
			if want := oracleSearch(spans, query, limit); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("round %d: %+v limit %d: %v, %+v\ngot  %+v\nwant %+v", round, *query, limit, err, c, got, want)
			}
			id := trace.ID(spans[rng.IntN(len(spans))].trace)
			reads.Store(int64(1 + rng.IntN(5)))
			tr, c, err := q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{})
			reads.Store(0)
			if want := countSpans(spans, id); err != nil || !c.Complete() || tr == nil || len(tr.Spans) != want {
				t.Fatalf("round %d: trace %s: %+v, %+v, %v; want %d spans", round, id, tr, c, err, want)
			}
		}
	}
	if merges < effort.Size(t, 10, 40) {
		t.Errorf("only %d merges happened during queries", merges)
	}
}

func countSpans(spans []*oSpan, id trace.ID) (n int) {
	for _, s := range spans {
		if trace.ID(s.trace) == id {
			n++
		}
	}
	return n
}

// TestLostObjects checks that a listed block without objects is reported as missing, not treated as empty.
func TestLostObjects(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	spans := randomSpans(rng)
	blocks := newMemoryBlocks(nil)
	blocks.write(t, rng, setOf(t, encode(t, spans)))
	e := blocks.list()[0]
	blocks.objects(e.ID).gone.Store(true)
	q := newQuerier(sets(nil), blocks)
	want := "block " + e.ID.String()
	if tr, c, err := q.Trace(t.Context(), tenant.Single, trace.ID(spans[0].trace), storage.TimeRange{}); tr != nil || err != nil || len(c.Failed) == 0 || c.Failed[0].Name != want {
		t.Errorf("trace: %v, %+v, %v", tr, c, err)
	}
	if got, c, err := q.Search(t.Context(), tenant.Single, &storage.Query{}, 10); len(got) != 0 || err != nil || len(c.Failed) == 0 || c.Failed[0].Name != want {
		t.Errorf("search: %v, %+v, %v", got, c, err)
	}
}

// TestDeletedTraces checks that once the manifest has a tombstone, its traces appear in no answer from any
// source.
func TestDeletedTraces(t *testing.T) {
	seed := testseed.New(t)
	for round := range 20 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		live, blocks := mix(t, rng, pushesOf(t, rng, spans), nil)
		q := newQuerier(live, blocks)
		for range 3 {
			gone := trace.ID(spans[rng.IntN(len(spans))].trace)
			blocks.markDeleted(gone)
			spans = slices.DeleteFunc(spans, func(s *oSpan) bool { return trace.ID(s.trace) == gone })
			if tr, c, err := q.Trace(t.Context(), tenant.Single, gone, storage.TimeRange{}); tr != nil || err != nil || !c.Complete() {
				t.Fatalf("round %d: a deleted trace is there: %+v, %v", round, c, err)
			}
			for range 5 {
				query, limit := randomQuery(rng)
				got, c, err := q.Search(t.Context(), tenant.Single, query, limit)
				if want := oracleSearch(spans, query, limit); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("round %d: %+v limit %d: %v\ngot  %+v\nwant %+v", round, *query, limit, err, got, want)
				}
			}
			if len(spans) == 0 {
				break
			}
		}
	}
}
