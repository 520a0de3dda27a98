package simulation

import (
	"errors"
	"fmt"
	"maps"
	rand1 "math/rand"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// failed ends the run, and keeps what led to it.
func (w *world) failed(format string, args ...any) {
	if why := fmt.Sprintf(format, args...); w.why.CompareAndSwap(nil, &why) {
		w.note("%s", why)
	}
}

// choose takes some kinds of trouble for a run: what all of them hide, a few may show.
func (w *world) choose() []act {
	acts := slices.Concat(work, mends)
	for _, a := range trouble {
		if w.rng.IntN(3) == 0 {
			acts = append(acts, a)
		}
	}
	return acts
}

func (w *world) step(acts []act, idle bool) {
	total := 0
	for _, a := range acts {
		total += a.weight
	}
	pick := w.rng.IntN(total)
	pause := []time.Duration{time.Millisecond, 50 * time.Millisecond, time.Second, 5 * time.Second}[w.rng.IntN(4)]
	pause = time.Duration(w.rng.Int64N(int64(pause))) + 1
	for _, a := range acts {
		if pick -= a.weight; pick < 0 {
			if !idle {
				a.do(w)
			}
			break
		}
	}
	time.Sleep(pause)
}

// patience is how long everything may take to be as it should once all trouble has ended.
const patience = 15 * time.Minute

// heal ends all trouble. Then all answers are whole, and everything comes into blocks.
func (w *world) heal() {
	w.note("heal")
	for _, m := range mends {
		m.do(w)
	}
	for n := w.idle(); n != nil; n = w.idle() {
		n.start()
	}
	w.clients.Wait()
	w.await("not all is in blocks", func() string {
		for _, n := range w.up() {
			if s := n.process.peer.Stats(); s.Log.LiveBytes > 0 {
				return fmt.Sprintf("%s has %d bytes in its log", n.name, s.Log.LiveBytes)
			}
		}
		return ""
	})
	w.await("a lost disk is still needed", func() string { // only then may another one be lost
		for _, e := range w.observer.last.roster.Entries {
			if e.State == roster.Lost {
				return e.String()
			}
		}
		return ""
	})
	w.await("answers are not whole", func() (why string) {
		for _, q := range w.queriers {
			w.query(q, false, func(s string) { why = q.name + ": " + s })
		}
		return why
	})
	w.query(w.reader(), true, func(why string) { w.failed("blocks cannot be read: %s", why) })
	w.check()
	w.lost = false
}

// await fails if there is a reason for too long.
func (w *world) await(what string, why func() string) {
	for end := time.Now().Add(patience); w.why.Load() == nil; time.Sleep(5 * time.Second) {
		w.check()
		reason := why()
		if reason == "" {
			return
		}
		if time.Now().After(end) {
			w.failed("%s after %s without trouble: %s", what, patience, reason)
		}
	}
}

// history is what a seed makes of a cluster.
type history struct {
	seed    uint64
	without map[int]bool // steps that are left out
}

const (
	maxEras = 3
	steps   = 150 // of an era; at its end all is well again
)

// ids is where the random part of the IDs of blocks comes from.
var ids = ulid.DefaultEntropy().(*ulid.LockedMonotonicReader)

// run lives a history. Each step has numbers of its own, so that one can be left out and
// the others stay as they are.
func (h *history) run(t *testing.T) (w *world) {
	cryptotest.SetGlobalRandom(t, h.seed)
	ids.MonotonicReader = ulid.Monotonic(rand1.New(rand1.NewSource(int64(h.seed))), 0)
	testwait.Bubble(t, func(t *testing.T) {
		w = newWorld(t, h.seed)
		for era := range 1 + w.rng.IntN(maxEras) {
			w.rng = rand.New(rand.NewPCG(h.seed, uint64(era)))
			acts := w.choose()
			for n := era * steps; n < (era+1)*steps && w.why.Load() == nil; n++ {
				w.rng = rand.New(rand.NewPCG(h.seed, uint64(maxEras+n)))
				w.step(acts, h.without[n])
				w.check()
				w.look(w.queriers[n%len(w.queriers)])
			}
			if w.why.Load() == nil {
				w.heal()
			}
		}
		w.end()
	})
	runtime.GC() // pools have encoders with channels of that bubble
	runtime.GC()
	return w
}

// TestCluster runs clusters in random trouble: processes are killed and started, lose
// their disks, hang and do not reach each other, have wrong clocks, and the store is away.
// After each step the invariants must hold. At the end all is found that was acknowledged.
func TestCluster(t *testing.T) {
	if liveApart(t) {
		return
	}
	rounds, seed := effort.Rounds(t, 2, 2, 2000), testseed.New(t)
	all, began := tally{}, time.Now()
	for n := 1; n <= rounds; n++ {
		now := seed + uint64(n-1)
		o, err := again(t, now)
		if errors.Is(err, errUnsteady) {
			if n == 1 {
				t.Log(err)
			}
			o, err = (&history{seed: now, without: map[int]bool{}}).live(t), nil
		}
		if err != nil {
			t.Fatal(err)
		}
		all.add(&o.Counts)
		if o.Why != "" {
			t.Errorf("%s=%d: %s\nA shorter way to it:\n%s", envSeed, now, o.Why, o.Short)
			if file := os.Getenv("CLEW_SIMULATION_LOG"); file != "" {
				if err := os.WriteFile(file, o.Events, 0o600); err != nil {
					t.Error(err)
				}
			}
			return
		}
		if n%20 == 0 || n == rounds {
			t.Logf("%s=%d: %d clusters in %s: %s", envSeed, seed, n, time.Since(began).Round(time.Second), all.String())
		}
	}
}

// shrink leaves out steps without which a history fails as well, for some time.
func (h *history) shrink(t *testing.T, failed *world) *world {
	end := time.Now().Add(time.Minute)
	for size := maxEras * steps / 2; size > 0; size /= 2 {
		for from := 0; from < maxEras*steps; from += size {
			less := &history{h.seed, maps.Clone(h.without)}
			for n := from; n < from+size; n++ {
				less.without[n] = true
			}
			if len(less.without) == len(h.without) {
				continue
			}
			if time.Now().After(end) {
				return failed
			}
			if w := less.run(t); w.why.Load() != nil {
				h.without, failed = less.without, w
			}
		}
	}
	return failed
}

// reader is a querier that asks no ingester.
func (w *world) reader() *asker {
	h := w.newHost("reader")
	return &asker{h, w.newQuerier(h, nobody{})}
}
