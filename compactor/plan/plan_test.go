package plan

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// randomWorld has blocks of all sizes and levels, stored within a year, some of
// them at once and some in the future.
func randomWorld(rng *rand.Rand) *world {
	w := newWorld(time.Duration(rng.IntN(3)) * 40 * 24 * time.Hour)
	w.limits.BlockBytes = 1 << (10 + rng.IntN(20))
	w.limits.Exclude = map[ulid.ULID]bool{}
	at := w.limits.Now.AddDate(-1, 0, 0)
	for range rng.IntN(500) {
		at = at.Add(time.Duration(rng.Int64N(int64([]time.Duration{1, time.Minute, time.Hour, 20 * 24 * time.Hour}[rng.IntN(4)]))))
		e := entry(w.id(), at, rng.IntN(5), 1+w.limits.BlockBytes*rng.Uint64N(8)/4/bytesPerSpan/(1+rng.Uint64N(1000)))
		w.state.Blocks = append(w.state.Blocks, e)
		if rng.IntN(20) == 0 {
			w.limits.Exclude[e.ID] = true
		}
	}
	if spread := uint64(rng.IntN(3) * 15); spread > 0 { // hours by which spans are late
		w.limits.MedianStart = func(e *manifest.Entry) (time.Time, bool) {
			n := uint64(e.ID[15]) * 7
			return time.Unix(0, e.Committed).Add(-time.Duration(n%spread) * time.Hour), n%11 != 0
		}
	}
	return w
}

// TestPlan checks the plans for random manifests. Each plan must respect its limits, and repeated planning
// and merging must terminate.
func TestPlan(t *testing.T) {
	seed := testseed.New(t)
	jobs := 0
	for n := range uint64(300) {
		w := randomWorld(rand.New(rand.NewPCG(seed, n)))
		for round := 0; ; round++ {
			plan := Merges(&w.state, w.limits)
			jobs += len(plan)
			check(t, w, plan)
			if t.Failed() {
				t.Fatalf("list %d, round %d", n, round)
			}
			if len(plan) == 0 {
				break
			}
			if round > 8 {
				t.Fatalf("list %d: still %d merges after %d rounds", n, len(plan), round)
			}
			for i := range plan {
				w.merge(&plan[i])
			}
		}
	}
	if jobs < 1000 {
		t.Errorf("%d merges in all are no test", jobs)
	}
}

func check(t *testing.T, w *world, plan []Job) {
	seen := map[*manifest.Entry]bool{}
	for i := range plan {
		j := &plan[i]
		first, last := j.Inputs[0], j.Inputs[len(j.Inputs)-1]
		spans, bytes := uint64(0), uint64(0)
		for _, e := range j.Inputs {
			if seen[e] || w.limits.Exclude[e.ID] || !slices.Contains(w.state.Blocks, e) {
				t.Errorf("merge %d has block %s, which it may not", i, e.ID)
			}
			if int(e.Level) >= j.Level {
				t.Errorf("merge %d makes level %d of level %d", i, j.Level, e.Level)
			}
			seen[e] = true
			spans, bytes = spans+e.Rows(), bytes+e.Bytes()
		}
		if spans != j.Spans || bytes != j.Bytes || len(j.Inputs) < 2 || len(j.Inputs) > MaxInputs {
			t.Errorf("merge %d: %d inputs, %d spans of %d, %d bytes of %d", i, len(j.Inputs), j.Spans, spans, j.Bytes, bytes)
		}
		if outputs := (j.Spans + j.MaxSpans - 1) / j.MaxSpans; outputs > 1 && j.Bytes/outputs < w.limits.BlockBytes/2 || j.Bytes/outputs > 2*w.limits.BlockBytes {
			t.Errorf("merge %d: %d outputs of %d bytes, want about %d", i, outputs, j.Bytes/outputs, w.limits.BlockBytes)
		}
		if over := time.Duration(last.Committed - first.Committed); over < 0 || w.limits.Retention > 0 && over > max(time.Hour, w.limits.Retention/10) {
			t.Errorf("merge %d is of blocks stored within %v", i, over)
		}
		if last.Committed > w.limits.Now.UnixNano() && j.Level > 1 {
			t.Errorf("merge %d is of blocks from the future", i)
		}
		if i > 0 && len(plan[i-1].Inputs) < len(j.Inputs) {
			t.Errorf("merge %d has more inputs than the one before", i)
		}
	}
}
