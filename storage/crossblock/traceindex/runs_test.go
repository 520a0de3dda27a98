package traceindex

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestRuns sorts 20 times as many keys as fit into memory. In the soak tier, the runs have their
// real size.
func TestRuns(t *testing.T) {
	traces := effort.Rounds(t, 100_000, 100_000, 80_000_000)
	store, err := local.Open(vfs.OS{}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	atOnce, rng := min(traces/20, sortedAtOnce), rand.New(rand.NewPCG(1, 2))
	r := &runs{store: store, object: "a/traces/runs", pieces: make([][]piece, traces/atOnce+1)}
	defer r.close(t.Context())
	var keys []key
	var sum, last key
	for range traces {
		if len(keys) == atOnce {
			if err := r.add(t.Context(), keys); err != nil {
				t.Fatal(err)
			}
			keys = keys[:0]
		}
		keys = append(keys, key(rng.Uint64()))
		sum += keys[len(keys)-1]
	}
	err = r.each(t.Context(), keys, func(some []key) error {
		if len(some) > atOnce*9/8 || !slices.IsSorted(some) || some[0].trace() <= last.trace() {
			t.Fatalf("%d keys from %x, after %x", len(some), some[0], last)
		}
		for _, last = range some {
			sum, traces = sum-last, traces-1
		}
		return nil
	})
	if err != nil || sum != 0 || traces != 0 {
		t.Errorf("%d keys are missing: %v", traces, err)
	}
}
