package tags

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestTextSet compares the order of texts with the plain one: some are long and begin
// alike, some end with zeros, many are there more than once.
func TestTextSet(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 200 {
		var sets [2]textSet
		var all []string
		alike := strings.Repeat("/", rng.IntN(2*longPrefix))
		for range rng.IntN(2000) {
			b := []byte(alike[:rng.IntN(len(alike)+1)/9*9])
			for range rng.IntN(12) {
				b = append(b, "\x00\x00ab\xff"[rng.IntN(5)])
			}
			s := string(b)
			all = append(all, s)
			sets[rng.IntN(2)].add(s)
		}
		sets[0].ctx, sets[1].ctx = t.Context(), t.Context()
		if rng.IntN(2) == 0 {
			sets[1].sort()
		}
		sets[0].merge(&sets[1])
		sets[0].sort()
		slices.Sort(all)
		if all = slices.Compact(all); !slices.Equal(sets[0].strings(), all) {
			t.Fatalf("%d texts that begin with up to %d equal bytes: not in order, or not each once", len(all), len(alike))
		}
	}
}
