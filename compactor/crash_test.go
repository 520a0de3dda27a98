package compactor

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestPowerCuts repeatedly cuts the power at a random disk operation: while outputs are written and
// verified, while the manifest changes, while objects are deleted, and during startup. No span may be
// lost, no live block may lack an object, and nothing may be left over in the end.
func TestPowerCuts(t *testing.T) {
	histories := effort.Rounds(t, 5, 12, 3000)
	seed := testseed.New(t)
	cuts, merges := map[string]int{}, 0
	everywhere := func() bool {
		return merges >= histories && cuts["Rename"]+cuts["SyncDir"] > 0 && cuts["Remove"]+cuts["RemoveAll"] > 0
	}
	for h := 0; h < histories || !everywhere() && h < 10*histories; h++ { // by chance it takes some more
		rng := rand.New(rand.NewPCG(seed, uint64(h)))
		mem := vfs.NewMemory()
		l := newLab(t, openStore(t, mem), rng.Uint64())
		l.age = 3 * time.Hour
		for range 2 + rng.IntN(4) {
			for range 1 + rng.IntN(6) {
				l.add("a", 1)
			}
			l.store.Close()
			reached := "the end"
			fs := cutAtChange(mem, 1+rng.IntN(80), func(op string) { reached = op })
			store, err := local.Open(fs, "store")
			if err == nil {
				l.restart(store)
				merges += l.live()
			}
			cuts[reached]++
			mem = mem.Crash(rng)
			l.restart(openStore(t, mem))
			l.check(nil)
		}
		merges += l.live()
		last := l.compactor(DefaultConfig())
		for range 2 { // if a day has just ended, the inputs of its merge are still in their grace period
			noError(t, last.retireAll(t.Context()))
			l.now = l.now.Add(DefaultConfig().Grace)
		}
		l.check(nil)
		if live, objects := len(l.blocks("a")), len(l.folders("a")); live != objects {
			t.Errorf("history %d: %d live blocks, %d have objects", h, live, objects)
		}
		if t.Failed() {
			t.Fatalf("history %d", h)
		}
	}
	t.Logf("%d merges; power was cut at %v", merges, cuts)
	if !everywhere() {
		t.Error("no cut fell into a merge or a deletion")
	}
}

// cutAtChange returns a disk on which the nth change and all later operations fail. It calls onCut with
// that change. The compactor reads from several goroutines, so the count is locked.
func cutAtChange(fs vfs.FS, n int, onCut func(op string)) vfs.FS {
	reads := []string{"Open", "ReadAt", "ReadDir", "Stat", "Close", "Free"}
	var mu sync.Mutex
	return &vfs.Faulty{FS: fs, Hook: func(op, _ string) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		if n > 0 && !slices.Contains(reads, op) {
			n--
			if n == 0 {
				onCut(op)
			}
		}
		if n > 0 {
			return 0, nil
		}
		return 0, errors.New("power cut")
	}}
}

// live runs a compactor for a while, ignoring failures, and returns the number of merges that it
// completed.
func (l *lab) live() (merges int) {
	c := l.compactor(DefaultConfig())
	_ = c.sweep(l.t.Context())
	for range 3 {
		_, _ = c.mergeAndCompare(l.t.Context()), c.retireAll(l.t.Context())
		l.now = l.now.Add(c.env.Config.Grace)
	}
	for _, m := range c.Status().Last {
		if m.Error == "" {
			merges++
		}
	}
	return merges
}
