package search

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func randomCandidates(rng *rand.Rand, n int) []split.Trace {
	list := make([]split.Trace, n)
	spread := []uint64{1, 3, 1000, 1 << 40, 1<<64 - 1}[rng.IntN(5)]
	for i := range list {
		list[i].Start = 1e18 + rng.Uint64N(spread)
		if rng.IntN(50) == 0 {
			list[i].Start = []uint64{0, 1<<64 - 1, 1 << 63}[rng.IntN(3)]
		}
		list[i].ID[15], list[i].ID[3] = byte(rng.Uint32()), byte(rng.Uint32())
		list[i].Found.Ordinal = uint32(i)
	}
	return list
}

// TestNewest compares the ways of choosing and sorting with the plain one.
func TestNewest(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	for range 300 {
		list := randomCandidates(rng, rng.IntN(300))
		want := slices.Clone(list)
		slices.SortFunc(want, func(a, b split.Trace) int { return newer(&a, &b) })
		got, err := sortNewest(t.Context(), list)
		if err != nil {
			t.Fatal(err)
		}
		for i := range want {
			if newer(&got[i], &want[i]) != 0 {
				t.Fatalf("place %d of %d: %+v, want %+v", i, len(want), got[i], want[i])
			}
		}
		best := newestTraces{limit: 1 + rng.IntN(320)}
		for i := range list {
			best.offer(list[i])
		}
		top, err := best.sorted(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(top) != min(best.limit, len(list)) {
			t.Fatalf("%d of %d, limit %d", len(top), len(list), best.limit)
		}
		for i := range top {
			if newer(&top[i], &want[i]) != 0 {
				t.Fatalf("place %d: %+v, want %+v", i, top[i], want[i])
			}
		}
		if len(list) < 2 {
			continue
		}
		n := 1 + rng.IntN(len(list)-1)
		selectNewest(list, n)
		for _, c := range list[:n] {
			if c.Start < want[n-1].Start {
				t.Fatalf("selected start %d, want at least %d", c.Start, want[n-1].Start)
			}
		}
	}
}
