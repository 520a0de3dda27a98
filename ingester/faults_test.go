package ingester_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestPowerCutInTakeover cuts a follower's power before each disk operation of a takeover. A role that was
// durable must survive, and every portion must be built.
func TestPowerCutInTakeover(t *testing.T) {
	cuts, step := map[string]int{}, effort.Size(t, 4, 1)
	for at := 1; ; at += step {
		through := false
		withCluster(t, func(c *cluster) {
			one := c.nodes[1]
			var left atomic.Int64
			var after atomic.Pointer[vfs.Memory]
			c.kill(1)
			one.wrapDisk = func(disk vfs.FS) vfs.FS {
				return &vfs.Faulty{FS: disk, Hook: func(op, _ string) (int, error) {
					if left.Add(-1) == 0 {
						cuts[op]++
						after.Store(one.mem.Crash(nil))
					}
					return 0, nil
				}}
			}
			c.start(1)
			time.Sleep(time.Second)
			for k := range uint64(3) {
				c.push(k, 0, 1, 2)
			}
			time.Sleep(10 * time.Second)
			c.kill(0)
			time.Sleep(50 * time.Second)
			left.Store(int64(at))
			time.Sleep(30 * time.Second)
			through = after.Load() == nil
			c.kill(1)
			if left := after.Load(); left != nil {
				one.mem = left
			}
			one.wrapDisk = nil
			c.isComplete("one left")
			c.start(1)
			c.start(0)
			time.Sleep(time.Minute)
			c.wantComplete("all back")
			for _, n := range c.nodes {
				if err := n.Flush(c.Context()); err != nil {
					c.Fatal(err)
				}
			}
			time.Sleep(20 * time.Second)
			c.wantComplete("in blocks")
			for _, n := range c.nodes {
				if n.Stats().Log.LiveBytes != 0 {
					c.Errorf("cut %d: %s still has %+v", at, n.name, n.Stats())
				}
			}
		})
		if through || t.Failed() {
			break
		}
	}
	t.Logf("cuts before %v", cuts)
	if cuts["Sync"]+cuts["Write"] == 0 {
		t.Error("no cut fell into the taking of a role")
	}
}

// TestFaults randomly kills and partitions ingesters, and removes a disk. A query result must have all
// acknowledged spans or report that some are missing. After recovery all spans must be in blocks, and the
// WALs must be empty.
func TestFaults(t *testing.T) {
	rounds := effort.Rounds(t, 3, 10, 300)
	seed := testseed.New(t)
	whole, asked, acked, rows := 0, 0, 0, uint64(0)
	for round := range rounds {
		ok := t.Run(fmt.Sprintf("seed %d round %d", seed, round), func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				rng := rand.New(rand.NewPCG(seed, uint64(round)))
				for k := range uint64(100) {
					c.randomFault(rng, k)
					asked++
					if c.isComplete(fmt.Sprint("step ", k)) {
						whole++
					}
				}
				for k, n := range c.nodes {
					if c.setReachable(k, true); n.Instance == nil {
						c.start(k)
					}
				}
				time.Sleep(3 * time.Minute)
				c.wantComplete("all back")
				for _, n := range c.nodes {
					if err := n.Flush(c.Context()); err != nil {
						c.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
				c.wantComplete("in blocks")
				for _, n := range c.nodes {
					if st := n.Stats(); st.Log.LiveBytes != 0 || st.LiveBytes != 0 {
						c.Errorf("%s still has %+v", n.name, st)
					}
				}
				acked, rows = acked+len(c.acked), rows+c.rows()
			})
		})
		if !ok {
			return
		}
	}
	t.Logf("%d traces acknowledged, %d of %d answers whole, %.2f times the spans in blocks", acked, whole, asked, float64(rows)/float64(10*acked))
}

// randomFault does something to the cluster, and pushes a trace if it can.
func (c *cluster) randomFault(rng *rand.Rand, k uint64) {
	n := rng.IntN(3)
	down := 0
	for _, n := range c.nodes {
		if n.Instance == nil || n.isolated {
			down++
		}
	}
	mayGo := down == 0 || down == 1 && rng.IntN(4) == 0
	switch of := c.nodes[n]; rng.IntN(12) {
	case 0, 1:
		if of.Instance != nil && mayGo {
			c.kill(n)
		}
	case 2, 3:
		if of.Instance == nil {
			c.start(n)
		}
	case 4:
		c.setReachable(n, of.isolated || !mayGo)
	case 5:
		if of.Instance != nil {
			_ = of.Flush(timeout(c.T, time.Duration(rng.IntN(1000))*time.Millisecond))
		}
	case 6:
		time.Sleep(time.Duration(rng.IntN(90)) * time.Second)
	case 7:
		if c.lost || down > 0 {
			break
		}
		c.lost = true // once: of two lost disks nothing can be said
		c.kill(n)
		of.mem = vfs.NewMemory()
		c.start(n)
	default:
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
	}
	owners := slices.DeleteFunc(rng.Perm(3), func(n int) bool { // those that are known to be dead get nothing
		return (c.nodes[n].Instance == nil || c.nodes[n].isolated) && rng.IntN(10) > 0
	})
	if len(owners) > 1 {
		_ = c.tryPush(k, owners...)
	}
}
