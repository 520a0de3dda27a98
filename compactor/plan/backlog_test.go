package plan

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// timedWorld is a world that knows when the spans of its blocks start. A block's time range does not
// reveal that, because each block has one span that is days late and one from the time it was stored.
type timedWorld struct {
	*world
	starts map[*manifest.Entry][]time.Time // medians of the blocks of level 0 that it was made of, sorted
}

func newTimedWorld() *timedWorld {
	w := &timedWorld{newWorld(14 * 24 * time.Hour), map[*manifest.Entry][]time.Time{}}
	w.limits.MedianStart = func(e *manifest.Entry) (time.Time, bool) { return w.starts[e][len(w.starts[e])/2], true }
	return w
}

func (w *timedWorld) note(starts []time.Time) {
	for _, e := range w.state.Blocks {
		if w.starts[e] == nil {
			w.starts[e] = starts
			e.Normal.MinStart, e.Normal.MaxStart = uint64(e.Committed-int64(72*time.Hour)), uint64(e.Committed)
		}
	}
}

func (w *timedWorld) addOf(start time.Time, spans uint64) {
	w.add(spans)
	w.note([]time.Time{start})
}

// mergeSome runs a limited number of merges, and replans before each.
func (w *timedWorld) mergeSome(t *testing.T, most int) {
	for range most {
		jobs := Merges(&w.state, w.limits)
		if check(t, w.world, jobs); len(jobs) == 0 {
			return
		}
		var starts []time.Time
		for _, e := range jobs[0].Inputs {
			starts = append(starts, w.starts[e]...)
		}
		slices.SortFunc(starts, time.Time.Compare)
		w.merge(&jobs[0])
		w.note(starts)
	}
}

// TestBacklog stores a day of spans within minutes, with merges keeping up and falling behind. In the end
// a query for a few minutes must read at most a few hours of spans, and blocks must not be small.
func TestBacklog(t *testing.T) {
	seed := testseed.New(t)
	const blocks, spans = 83, 1_200_000
	for n := range uint64(200) {
		rng, w := rand.New(rand.NewPCG(seed, n)), newTimedWorld()
		w.limits.Now = w.limits.Now.Add(time.Duration(rng.IntN(60)) * time.Minute)
		end, order, eager := w.limits.Now, rng.Perm(blocks), rng.IntN(10)
		widest := 24 * time.Hour // of blocks that come in no order, the first ones of several hours are merged
		if n%4 != 0 {
			slices.Sort(order)
			widest = 3 * time.Hour
		} else if n%8 == 0 {
			eager, widest = 0, 3*time.Hour
			end = end.Truncate(time.Hour)
			w.limits.Now = end
		}
		if n%4 == 1 {
			slices.Reverse(order)
		}
		for _, k := range order {
			w.addOf(end.Add(-24*time.Hour*time.Duration(blocks-k)/blocks), spans)
			if w.limits.Now = w.limits.Now.Add(5 * time.Second); rng.IntN(10) < eager {
				w.mergeSome(t, 1)
			}
		}
		w.limits.Now = w.limits.Now.Add(2 * time.Hour)
		w.mergeSome(t, 2*blocks)
		if left := Merges(&w.state, w.limits); len(left) > 0 || len(w.state.Blocks) > 30 || w.rewrites > 2*w.arrived {
			t.Fatalf("backlog %d: %d merges left, %d blocks, %d of %d spans rewritten", n, len(left), len(w.state.Blocks), w.rewrites, w.arrived)
		}
		for _, e := range w.state.Blocks {
			if s := w.starts[e]; s[len(s)-1].Sub(s[0]) > widest {
				t.Fatalf("backlog %d: a block of level %d has the spans from %v to %v", n, e.Level, s[0], s[len(s)-1])
			}
		}
	}
}

// TestLateSpansAreNoBacklog checks that span times do not affect plans when most spans are on time.
func TestLateSpansAreNoBacklog(t *testing.T) {
	w := newTimedWorld()
	for range 300 {
		w.addOf(w.limits.Now.Add(-10*time.Minute), 1_200_000)
		blind := w.limits
		blind.MedianStart = nil
		if got, want := Merges(&w.state, w.limits), Merges(&w.state, blind); !reflect.DeepEqual(got, want) {
			t.Fatalf("at %v: %d merges, want %d", w.limits.Now, len(got), len(want))
		}
		w.mergeSome(t, 10)
		w.limits.Now = w.limits.Now.Add(time.Minute)
	}
	if w.merges < 10 {
		t.Errorf("%d merges are no test", w.merges)
	}
}
