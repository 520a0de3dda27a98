package ingester_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

func TestStoredName(t *testing.T) {
	mem := vfs.NewMemory()
	if name, err := ingester.StoredName(mem, "data/ingester"); name != "" || err != nil {
		t.Errorf("without data: %q, %v", name, err)
	}
	for _, configured := range []string{"first", "second"} {
		in, err := ingestertest.OpenWith(t, mem, "data", smallConfig(), ingestertest.Options{Name: configured})
		if err != nil {
			t.Fatal(err)
		}
		if name, err := ingester.StoredName(mem, "data/ingester"); name != "first" || in.Identity().Name != name || err != nil {
			t.Errorf("opened as %s: stored name %q, identity %v, %v", configured, name, in.Identity(), err)
		}
		in.Stop()
	}
}

// TestSwappedDisks starts two ingesters on each other's disks, so each in the other's zone.
func TestSwappedDisks(t *testing.T) {
	withClusterOf(t, 3, []string{"a", "b", "c"}, func(c *cluster) {
		for k := range uint64(9) {
			c.push(k, int(k%3), int((k+1)%3), int((k+2)%3))
		}
		c.kill(0)
		c.kill(1)
		c.nodes[0].mem, c.nodes[1].mem = c.nodes[1].mem, c.nodes[0].mem
		c.start(0)
		c.start(1)
		time.Sleep(10 * time.Second)
		if c.nodes[0].id.Name != "i1" || c.nodes[1].id.Name != "i0" {
			c.Errorf("the names did not move with the disks: %v, %v", c.nodes[0].id, c.nodes[1].id)
		}
		c.push(9, 0, 1, 2)
		c.wantComplete("on each other's disks")
		for _, e := range c.roster().Entries {
			if moved := e.Name != "i2"; e.State != roster.Serving || (e.Zone == "") != moved {
				c.Errorf("in the roster: %+v", e)
			}
		}
	})
}

// TestChangedZone moves an ingester into the zone of another, and stops both. They were in two
// zones when they acknowledged a span, so an answer without them must not count as complete.
func TestChangedZone(t *testing.T) {
	withClusterOf(t, 3, []string{"a", "b", "c"}, func(c *cluster) {
		c.setReachable(2, false)
		c.push(0, 0, 1, 2)
		c.setReachable(2, true)
		c.kill(0)
		c.mu.Lock()
		c.nodes[0].zone = "b"
		c.mu.Unlock()
		c.start(0)
		time.Sleep(2 * time.Second)
		c.wantComplete("in the new zone")
		c.kill(0)
		c.kill(1)
		time.Sleep(10 * time.Second)
		if c.isComplete("without both") {
			c.Error("the answer counts as complete")
		}
	})
}

// TestOutdatedCopy starts an ingester on a snapshot of its disk that lacks acknowledged spans.
func TestOutdatedCopy(t *testing.T) {
	for _, replicas := range []int{1, 3} {
		for _, offline := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d replicas, roster unreadable at first %t", replicas, offline), func(t *testing.T) {
				withClusterOf(t, replicas, []string{"a", "b", "c"}, func(c *cluster) {
					n, owners := c.nodes[0], []int{0, 1, 2}[:replicas]
					c.push(0, owners...)
					snapshot, was := n.mem.Crash(nil), n.id
					c.push(1, owners...)
					time.Sleep(30 * time.Second)

					c.kill(0)
					c.start(0)
					if time.Sleep(time.Second); n.id != was || n.Ready() != nil {
						c.Fatalf("on its own disk %v has become %v: %v", was, n.id, n.Ready())
					}

					c.kill(0)
					n.mem, n.offline = snapshot, offline
					if offline {
						c.start(0)
						if err := n.Ended(); err == nil || !strings.Contains(err.Error(), "outdated copy") {
							c.Fatalf("the ingester ended with %v", err)
						}
						n.offline = false
					}
					c.start(0)
					if n.id == was || n.id.Name != was.Name {
						c.Fatalf("on the snapshot %v is %v", was, n.id)
					}
					for range 30 { // an answer may lack spans only if it says so
						c.isComplete("on the snapshot")
						time.Sleep(time.Second)
					}
					if c.isComplete("later") != (replicas > 1) {
						c.Error("answers must be complete if, and only if, replicas have the spans")
					}
					c.push(2, owners...)
				})
			})
		}
	}
}

// TestOtherStore adds an ingester that was given another bucket than the ring it joins.
func TestOtherStore(t *testing.T) {
	withCluster(t, func(c *cluster) {
		n := &node{name: "new", mem: vfs.NewMemory(), store: &backendtest.Memory{}}
		c.mu.Lock()
		c.nodes = append(c.nodes, n)
		c.mu.Unlock()
		c.start(3)
		time.Sleep(time.Minute)
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "storage.prefix") || !strings.Contains(err.Error(), "i0, i1, i2") {
			c.Errorf("on another store: %v", err)
		}
		if l, err := newRoster(n.store).Read(c.Context(), 0); err != nil || l.Version > 0 {
			c.Errorf("it has written a roster there: %+v, %v", l, err)
		}
		c.kill(3)
		n.store = nil
		c.start(3)
		time.Sleep(roster.JoinDelay + time.Second)
		c.push(0, 3, 1, 2)
		c.wantComplete("on the right store")
	})
}
