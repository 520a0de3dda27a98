package querier_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testseed"
)

// writeWithLateSpans writes blocks of two minutes. The last trace of each is of the minute before, and has the service late.
func writeWithLateSpans(t *testing.T, rng *rand.Rand, late string) *memoryBlocks {
	blocks := newMemoryBlocks(nil)
	for n := range uint64(4) {
		var spans []*oSpan
		for k := range 3000 {
			s := &oSpan{trace: [16]byte{0: byte(k >> 8), 1: byte(k), 15: byte(n + 1)}, id: [8]byte{7: 1}, service: pick(rng, "a", "b"), name: "get"}
			if s.start = base/60e9*60e9 + 120e9*n + uint64(1+rng.Int64N(119e9)); k == 2999 && n > 0 {
				s.start, s.service = base/60e9*60e9+120e9*n-1e9, late
			}
			s.end = s.start + uint64(rng.Int64N(1e9))
			spans = append(spans, s)
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0)
	}
	return blocks
}

func stepsNamed(a *traceql.MetricsAnswer, name string) (n int) {
	for _, s := range a.Plan {
		if s.Step == name {
			n++
		}
	}
	return n
}

// TestExemplarsOfLateSpans: a block is searched to its end only for a span that is shown, and only once.
func TestExemplarsOfLateSpans(t *testing.T) {
	for late, searched := range map[string]int{"a": 0, "rare": 3} {
		blocks := writeWithLateSpans(t, rand.New(rand.NewPCG(1, 0)), late)
		for _, query := range []string{`{ } | rate() by (resource.service.name)`, `{ } | quantile_over_time(duration, .9) by (resource.service.name)`} {
			var answers [3]*traceql.MetricsAnswer // from spans, by indexes, from memory
			var read [3]block.Usage
			q := newForgetful(sets(nil), blocks)
			for i := range answers {
				if i == 1 {
					q = newRemembering(sets(nil), blocks, 8<<20)
				}
				_, err := q.QueryMetrics(t.Context(), tenant.Single, inMinutes(t, `{ } | min_over_time(duration)`, 0, 0)) // looks for copies
				if err == nil {
					answers[i], err = q.QueryMetrics(block.WithUsage(t.Context(), &read[i]), tenant.Single, inMinutes(t, query, 0, 100))
				}
				if err != nil {
					t.Fatal(err)
				}
				if got, want := fmt.Sprint(answers[i].Series), fmt.Sprint(answers[0].Series); got != want {
					t.Fatalf("%s:\n%v\nwant\n%v", query, got, want)
				}
			}
			if first, again := stepsNamed(answers[1], "find exemplars"), stepsNamed(answers[2], "find exemplars"); first != searched || again != 0 {
				t.Errorf("%s with late spans of %s: %d blocks are searched further, then %d; want %d and 0", query, late, first, again, searched)
			}
			if few, all := read[1].Gets.Load(), read[0].Gets.Load(); searched == 0 && few > all/3 {
				t.Errorf("%s takes %d reads, and %d from spans", query, few, all)
			}
		}
	}
}

// TestResumedExemplars asks one querier for other times and numbers of exemplars, so that each query goes on where
// others have paused.
func TestResumedExemplars(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(nil)
	writeRepeating(t, rng, blocks, 1500)
	q, plain, resumed := newRemembering(sets(nil), blocks, 8<<20), newForgetful(sets(nil), blocks), 0
	for range 150 {
		req := inMinutes(t, pick(rng,
			`{ } | rate() by (resource.service.name, status)`,
			`{ } | quantile_over_time(duration, .001, .99) by (resource.service.name)`,
			`{ name = "put" } | histogram_over_time(duration)`,
			`({ status = error } | rate() by (resource.service.name)) / ({ } | rate() by (resource.service.name))`,
		), uint64(rng.IntN(4)), pick(rng, 1, 2, 3, 100))
		req.Step = pick[uint64](rng, 60e9, 60e9, 120e9, 600e9)
		req.End = req.Start + uint64(1+rng.IntN(6))*req.Step
		got, err := q.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		want, err := plain.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if fmt.Sprint(got.Series) != fmt.Sprint(want.Series) {
			t.Fatalf("%+v:\n%v\nwant\n%v", req, got.Series, want.Series)
		}
		resumed += stepsNamed(got, "find exemplars")
	}
	if resumed == 0 {
		t.Error("no search was resumed")
	}
}

// TestResumedExemplarsOfFailingBlock has a block fail from any read on: the next answer has the right ones.
func TestResumedExemplarsOfFailingBlock(t *testing.T) {
	blocks := writeWithLateSpans(t, rand.New(rand.NewPCG(1, 0)), "rare")
	req := inMinutes(t, `{ } | rate() by (resource.service.name)`, 0, 100)
	want, err := newForgetful(sets(nil), blocks).QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil {
		t.Fatal(err)
	}
	second, left := blocks.files[blocks.state.Blocks[1].ID], new(atomic.Int64)
	second.read = func() { second.fail.Store(left.Add(-1) < 0) }
	for reads, failed := int64(0), true; failed; reads += 3 {
		q := newRemembering(sets(nil), blocks, 8<<20)
		left.Store(reads)
		if _, err := q.QueryMetrics(t.Context(), tenant.Single, req); err != nil {
			t.Fatal(err)
		}
		failed = left.Swap(1<<30) < 0
		if got, err := q.QueryMetrics(t.Context(), tenant.Single, req); err != nil || fmt.Sprint(got.Series) != fmt.Sprint(want.Series) {
			t.Fatalf("after a failure at read %d: %v, %v; want %v", reads, got, err, want.Series)
		}
	}
}

// TestResumedExemplarsOutgrowTheirRoom has the counts of a block fit into the cache until all of it is searched. Then
// one answer shows other spans, and not each refresh.
func TestResumedExemplarsOutgrowTheirRoom(t *testing.T) {
	blocks := writeWithLateSpans(t, rand.New(rand.NewPCG(1, 0)), "rare")
	ask := func(q *querier.Querier) string {
		got, err := q.QueryMetrics(t.Context(), tenant.Single, inMinutes(t, `{ } | quantile_over_time(duration, .9) by (resource.service.name)`, 0, 100))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(got.Series)
	}
	want, outgrown := ask(newForgetful(sets(nil), blocks)), 0
	for room := setting.Bytes(4 << 10); room < 1<<20; room += room / 16 {
		q := newRemembering(sets(nil), blocks, room)
		if ask(q) == want {
			continue
		}
		if outgrown++; ask(q) != want {
			t.Errorf("with a cache of %s the refresh shows other spans too", room)
		}
	}
	if outgrown == 0 {
		t.Error("no search has outgrown its room")
	}
}
