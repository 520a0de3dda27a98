package split

import (
	"math/rand/v2"
	"testing"
)

// TestWordFilter checks the rate of false positives, on which the memory of a comparison depends.
func TestWordFilter(t *testing.T) {
	const traces = 100_000
	filter, rng, again := make(wordFilter, filterBytes*traces/8), rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(1, 2))
	for range traces {
		filter.add(rng.Uint64())
	}
	wrong := 0
	for range traces {
		if hash := again.Uint64(); !filter.has(hash) || !filter.add(hash) {
			t.Fatalf("%x is missing", hash)
		}
		if filter.has(rng.Uint64()) {
			wrong++
		}
	}
	if wrong > traces/1500 {
		t.Errorf("%d of %d tests are false positives", wrong, traces)
	}
}
