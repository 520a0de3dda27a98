package querier_test

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestTraceQLFailingBlocks makes the reads of some blocks fail. An answer that does not report a failure
// must be exact.
func TestTraceQLFailingBlocks(t *testing.T) {
	seed := testseed.New(t)
	whole, partial := 0, 0
	for round := range effort.Size(t, 15, 60) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		pushes := traceqltest.RandomSet(rng).OTLP()
		d, err := traceqltest.Read(pushes...)
		if err != nil {
			t.Fatal(err)
		}
		live, blocks := mix(t, rng, pushes, newCache(t, rng))
		list := blocks.list()
		if len(list) == 0 {
			continue
		}
		e := traceqltest.EngineOf(newWithin(anyBudget(rng), live, blocks.inRound(round), 64<<20))
		for range 10 {
			search, metrics := traceqltest.RandomSearch(rng), traceqltest.RandomMetrics(rng)
			bad := blocks.objects(list[rng.IntN(len(list))].ID)
			bad.fail.Store(true)
			found, err := e.Search(t.Context(), search)
			if err != nil {
				t.Fatalf("round %d: %v: %v", round, search.Query, err)
			}
			counted, err := e.Metrics(t.Context(), metrics)
			if err != nil {
				t.Fatalf("round %d: %v: %v", round, metrics.Query, err)
			}
			bad.fail.Store(false)
			for _, a := range []struct {
				query    any
				complete bool
				diff     func() string
			}{
				{search.Query, found.Complete(), func() string { return traceqltest.DiffSearch(found, d.Search(search)) }},
				{metrics.Query, counted.Complete(), func() string { return traceqltest.DiffMetrics(counted, d.Metrics(metrics)) }},
			} {
				if !a.complete {
					partial++
				} else if whole++; a.diff() != "" {
					t.Errorf("round %d: %v: nothing is said of a block that cannot be read, and %s", round, a.query, a.diff())
				}
			}
		}
		if t.Failed() {
			t.FailNow()
		}
	}
	t.Logf("%d answers were whole, %d said that they were not", whole, partial)
	if whole == 0 || partial == 0 {
		t.Error("blocks did not fail, or nothing else happened")
	}
}
