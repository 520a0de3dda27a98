package plan

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestSharedMergesAreStable finishes the merges of a large tenant in random order while blocks arrive. A merge
// that was planned must stay in the plan until it is done.
func TestSharedMergesAreStable(t *testing.T) {
	w, rng := newWorld(14*24*time.Hour), rand.New(rand.NewPCG(testseed.New(t), 0))
	w.limits.Shared = true
	running := map[string]Job{}
	for range 3 * 60 {
		for range 30 + rng.IntN(60) {
			w.add(500_000 + rng.Uint64N(1_000_000))
		}
		w.limits.Now = w.limits.Now.Add(time.Minute)
		planned := map[string]Job{}
		for _, j := range Merges(&w.state, w.limits) {
			name := ""
			for _, e := range j.Inputs {
				name += e.ID.String()
			}
			planned[name] = j
		}
		for name, j := range running {
			if _, still := planned[name]; !still {
				t.Fatalf("at %v, a merge of level %d has changed", w.limits.Now, j.Level)
			}
		}
		running = planned
		for _, name := range slices.Sorted(maps.Keys(planned)) {
			if j := planned[name]; rng.IntN(3) == 0 {
				w.merge(&j)
				delete(running, name)
			}
		}
	}
	if rewrites := float64(w.rewrites) / float64(w.arrived); rewrites < 1.5 || rewrites > 2 {
		t.Errorf("%.2f rewrites for each span", rewrites)
	}
}
