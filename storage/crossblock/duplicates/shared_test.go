package duplicates

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestSharedTraces compares lists of any two lengths, in which hashes repeat, with brute force.
func TestSharedTraces(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pool := make([]uint64, 400)
	for i := range pool {
		pool[i] = rng.Uint64()
	}
	for range 200 {
		var lists [2][]uint64
		for k := range lists {
			for range rng.IntN(1 << rng.IntN(9)) {
				lists[k] = append(lists[k], pool[rng.IntN(len(pool))])
			}
		}
		var want []Shared
		for later, hash := range lists[1] {
			for earlier := range lists[0] {
				if lists[0][earlier] == hash {
					want = append(want, Shared{uint32(earlier), uint32(later)})
				}
			}
		}
		if got := NewHashes(lists[0]).In(NewHashes(lists[1])); !slices.Equal(got, want) {
			t.Fatalf("%x and %x share %v, want %v", lists[0], lists[1], got, want)
		}
	}
}
