package ingester_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// objects returns the objects of a store whose keys have a prefix.
func objects(t *testing.T, store backend.Store, prefix string) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	must(t, store.List(t.Context(), prefix, func(o backend.Object) error { out[o.Key] = nil; return nil }))
	for key := range out {
		var err error
		out[key], _, err = store.Read(t.Context(), key, "")
		must(t, err)
	}
	return out
}

// restore makes the objects with a prefix those of a backup. An empty backup removes them.
func restore(t *testing.T, store backend.Store, prefix string, backup map[string][]byte) {
	t.Helper()
	for key := range objects(t, store, prefix) {
		must(t, store.Delete(t.Context(), key))
	}
	for key, content := range backup {
		must(t, store.Put(t.Context(), key, content))
	}
}

// listOf reads the newest manifest of tenant a.
func listOf(t *testing.T, store backend.Store) *manifest.State {
	t.Helper()
	lists, err := manifest.Open(store, manifest.Options{})
	must(t, err)
	list, err := lists.Read(t.Context(), "a", 0)
	must(t, err)
	return list
}

func has(t *testing.T, in *ingestertest.Instance, id tenant.ID, k uint64) bool {
	t.Helper()
	tr, err := in.Spans(id, traceID(k))
	must(t, err)
	return tr != nil
}

// TestRemovedStaysRemoved flushes traces 1 and 2 into a block each, leaves trace 3 in the WAL, and
// takes the second block away in each way that an operator can.
func TestRemovedStaysRemoved(t *testing.T) {
	for name, tc := range map[string]struct {
		remove    func(t *testing.T, store backend.Store, second string, backup map[string][]byte)
		keepFirst bool
	}{
		"the tenant is removed": {remove: func(t *testing.T, store backend.Store, _ string, _ map[string][]byte) { restore(t, store, "a/", nil) }},
		"a block is dropped": {keepFirst: true, remove: func(t *testing.T, store backend.Store, second string, _ map[string][]byte) {
			restore(t, store, second, nil)
			lists, err := manifest.Open(store, manifest.Options{})
			must(t, err)
			_, err = lists.Rebuild(t.Context(), "a", true)
			must(t, err)
		}},
		"an older manifest is restored": {keepFirst: true, remove: func(t *testing.T, store backend.Store, _ string, backup map[string][]byte) {
			restore(t, store, "a/manifest/", backup)
		}},
	} {
		for _, recovered := range []string{"", "b", "a", "*"} {
			t.Run(fmt.Sprintf("%s, recover %q", name, recovered), func(t *testing.T) {
				mem, store := vfs.NewMemory(), &backendtest.Memory{}
				in := openOn(t, mem, store)
				a, b := newClient(in, "a"), newClient(in, "b")
				must(t, errors.Join(a.push(t, in, payload(1, 0, 5), 5), b.push(t, in, payload(1, 0, 5), 5), in.Flush(t.Context())))
				backup, first := objects(t, store, "a/manifest/"), blocksOf(in, "a")[0].ID
				must(t, errors.Join(a.push(t, in, payload(2, 0, 5), 5), in.Flush(t.Context()), a.push(t, in, payload(3, 0, 5), 5)))
				var second string
				for _, e := range blocksOf(in, "a") {
					if e.ID != first {
						second = backend.BlockPrefix("a", e.ID)
					}
				}
				crash := func() {
					after := mem.Crash(nil)
					in.Kill()
					mem = after
				}
				crash()
				tc.remove(t, store, second, backup)

				cfg, back := smallConfig(), recovered == "a" || recovered == "*"
				cfg.RecoverFromWAL = strings.Fields(recovered)
				for start := range 3 { // what was recovered stays, without the key and before a flush
					var err error
					in, err = ingestertest.OpenOn(t, mem, "data", cfg, store)
					must(t, err)
					if start == 1 {
						must(t, in.Flush(t.Context()))
					}
					got := [4]bool{has(t, in, "a", 1), has(t, in, "a", 2), has(t, in, "a", 3), has(t, in, "b", 1)}
					if want := [4]bool{back || tc.keepFirst, back, true, true}; got != want {
						t.Errorf("start %d: traces 1, 2, 3 and the other tenant's are found: %v, want %v", start, got, want)
					}
					crash()
					cfg.RecoverFromWAL = nil
				}
			})
		}
	}
}

// TestRemovedAfterPowerCut cuts the power at each operation of a push, a flush and another push,
// and then removes the tenant. A flush that had returned holds, and what no manifest had covered
// is found. In between, one start before the removal makes the flush hold.
func TestRemovedAfterPowerCut(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	inBubble(t, func(t *testing.T) {
		for step, over := int64(1), false; !over; step++ {
			for _, restartFirst := range []bool{false, true} {
				var left atomic.Int64
				left.Store(math.MaxInt64)
				power := func() error {
					if left.Add(-1) <= 0 {
						return errPower
					}
					return nil
				}
				mem, store := vfs.NewMemory(), &backendtest.Memory{}
				in := openOn(t, &vfs.Faulty{FS: mem, Hook: func(string, string) (int, error) { return 0, power() }},
					store.Client(func(_, _ string, do func() error) error {
						if err := power(); err != nil {
							return err
						}
						return do()
					}))
				left.Store(step)
				c := newClient(in, "a")
				acked := c.push(t, in, payload(1, 0, 5), 5) == nil
				flushed := acked && in.Flush(timeout(t, time.Second)) == nil
				later := flushed && c.push(t, in, payload(2, 0, 5), 5) == nil
				over = left.Load() > 0
				left.Store(0)
				in.Kill()
				mem = mem.Crash(rng)

				listed := len(listOf(t, store).Blocks) > 0
				if restartFirst && listed {
					in, flushed = openOn(t, mem, store), true
					after := mem.Crash(rng)
					in.Kill()
					mem = after
				}
				restore(t, store, "a/", nil)
				in = openOn(t, mem, store)
				must(t, in.Flush(t.Context()))
				if found := has(t, in, "a", 1); flushed && found || acked && !listed && !found {
					t.Errorf("step %d: acknowledged %t, in the manifest %t, flushed %t, found %t", step, acked, listed, flushed, found)
				}
				if later && !has(t, in, "a", 2) {
					t.Errorf("step %d: a span that was not flushed is lost", step)
				}
				in.Stop()
			}
		}
	})
}

// TestJournalOnFullDisk lets the WAL shrink although the flush journal cannot be written.
func TestJournalOnFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var full atomic.Bool
		mem, store := vfs.NewMemory(), &backendtest.Memory{}
		in := openOn(t, &vfs.Faulty{FS: mem, Hook: func(_, name string) (int, error) {
			if full.Load() && strings.Contains(name, "flushed") {
				return 0, syscall.ENOSPC
			}
			return 0, nil
		}}, store)
		full.Store(true)
		must(t, newClient(in, "a").push(t, in, payload(1, 0, 5), 5))
		if err := in.Flush(t.Context()); !errors.Is(err, syscall.ENOSPC) || in.Stats().Log.LiveBytes != 0 {
			t.Errorf("the flush returns %v, and leaves %+v", err, in.Stats().Log)
		}
		full.Store(false)
		time.Sleep(2 * time.Second)
		after := mem.Crash(nil)
		in.Kill()
		restore(t, store, "a/", nil)
		in = openOn(t, after, store)
		defer in.Stop()
		if has(t, in, "a", 1) {
			t.Error("the journal was not written when there was space again")
		}
	})
}

// TestRecordFlushed has a data directory without a journal, as earlier releases leave it.
func TestRecordFlushed(t *testing.T) {
	mem, store := vfs.NewMemory(), &backendtest.Memory{}
	must(t, ingester.RecordFlushed(context.Background(), mem, "data/ingester", "a", &manifest.State{}))
	in := openOn(t, mem, store)
	c := newClient(in, "a")
	must(t, errors.Join(c.push(t, in, payload(1, 0, 5), 5), in.Flush(t.Context()), c.push(t, in, payload(2, 0, 5), 5)))
	list := in.List("a")
	after := mem.Crash(nil)
	in.Kill()
	must(t, after.Remove("data/ingester/flushed.jsonl"))
	must(t, ingester.RecordFlushed(t.Context(), after, "data/ingester", "a", list))
	restore(t, store, "a/", nil)
	in = openOn(t, after, store)
	defer in.Stop()
	if has(t, in, "a", 1) || !has(t, in, "a", 2) {
		t.Errorf("the flushed trace is found: %t; the other: %t", has(t, in, "a", 1), has(t, in, "a", 2))
	}
}

// TestRemovedInCluster flushes, kills all ingesters, removes the tenant and starts them again.
// No replica may bring the flushed spans back, and later spans must all be there.
func TestRemovedInCluster(t *testing.T) {
	flush := func(c *cluster, nodes ...int) {
		for _, k := range nodes {
			must(c.T, c.nodes[k].Flush(c.Context()))
		}
	}
	for name, tc := range map[string]struct {
		before func(c *cluster) // gets all spans into blocks
		starts [][]int          // the groups start two minutes apart
	}{
		"right after the flush":  {func(c *cluster) { flush(c, 0, 1, 2) }, [][]int{{0, 1, 2}}},
		"one by one":             {func(c *cluster) { flush(c, 0, 1, 2) }, [][]int{{0}, {1}, {2}}},
		"a builder never starts": {func(c *cluster) { flush(c, 0, 1, 2) }, [][]int{{0, 1}}},
		"flushed by age":         {func(c *cluster) { time.Sleep(c.cfg.Block.MaxSmallAge + 8*time.Second) }, [][]int{{2}, {1}, {0}}},
		"an ingester was down": {func(c *cluster) {
			c.kill(2)
			time.Sleep(2 * time.Minute) // the others take its spans over
			flush(c, 0, 1)
			c.kill(0)
			c.start(0) // it deletes its WAL segments
			time.Sleep(24 * time.Second)
		}, [][]int{{0, 1}, {2}}},
		"an ingester was down, and all start together": {func(c *cluster) {
			c.kill(2)
			time.Sleep(2 * time.Minute)
			flush(c, 0, 1)
		}, [][]int{{2, 0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				for k := range uint64(12) {
					c.push(k, int(k%3), int((k+1)%3), int((k+2)%3))
				}
				tc.before(c)
				rows := uint64(0)
				for _, e := range listOf(c.T, c.store).Blocks {
					rows += e.Rows()
				}
				if rows != 120 {
					c.Fatalf("%d spans in blocks, want 120", rows)
				}
				removed := c.acked
				c.acked = nil
				c.push(100, 0, 1, 2)
				c.push(101, 1, 2, 0)
				later := c.acked
				c.killAll()
				restore(c.T, c.store, "a/", nil)

				wantRemoved := func(when string) {
					c.acked = removed
					if spans, _, _ := c.query(); spans > 0 {
						c.Errorf("%s: %d removed spans are back", when, spans)
					}
					c.acked = later
				}
				for _, group := range tc.starts {
					for _, k := range group {
						c.start(k)
					}
					time.Sleep(3 * time.Second)
					wantRemoved("after the start")
					time.Sleep(2 * time.Minute)
					wantRemoved("after two minutes")
				}
				c.wantComplete("in memory")
				for _, group := range tc.starts {
					flush(c, group...)
				}
				time.Sleep(20 * time.Second)
				wantRemoved("in blocks")
				c.wantComplete("in blocks")
				for _, n := range c.nodes {
					if n.Instance != nil && (n.Stats().Log.LiveBytes != 0 || n.LiveBytes() != 0) {
						c.Errorf("%s still has %+v", n.name, n.Stats())
					}
				}
			})
		})
	}
}

// TestReturningBuilder has a builder come back with two traces in one head. Only the first was
// flushed by a replica and removed; the replicas never got the second.
func TestReturningBuilder(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.push(1, 0, 1, 2)
		c.setReachable(1, false)
		c.setReachable(2, false)
		if c.tryPush(2, 0, 1, 2) == nil {
			c.Fatal("one owner has acknowledged a trace")
		}
		c.kill(0)
		c.setReachable(1, true)
		c.setReachable(2, true)
		time.Sleep(2 * time.Minute)
		must(c.T, c.nodes[1].Flush(c.Context()))
		c.killAll()
		restore(c.T, c.store, "a/", nil)
		for k := range c.nodes {
			c.start(k)
		}
		must(c.T, c.nodes[0].Flush(c.Context()))
		if in := c.nodes[0].Instance; has(c.T, in, "a", 1) || !has(c.T, in, "a", 2) || c.rows() != 10 {
			c.Errorf("trace 1 is found: %t; trace 2: %t; %d spans in blocks", has(c.T, in, "a", 1), has(c.T, in, "a", 2), c.rows())
		}
	})
}

// TestRecoveryInCluster asks all ingesters to recover a tenant that was removed.
func TestRecoveryInCluster(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(12) {
			c.push(k, int(k%3), int((k+1)%3), int((k+2)%3))
		}
		for _, recovered := range [][]string{{"a"}, nil} {
			for _, n := range c.nodes {
				must(c.T, n.Flush(c.Context()))
			}
			c.killAll()
			if c.cfg.RecoverFromWAL = recovered; recovered != nil {
				restore(c.T, c.store, "a/", nil)
			}
			for k := range c.nodes {
				c.start(k)
			}
			time.Sleep(time.Minute)
			c.wantComplete(fmt.Sprint("started with ", recovered))
		}
		if n := c.rows(); n != 120 {
			c.Errorf("%d spans in blocks, want 120", n)
		}
	})
}
