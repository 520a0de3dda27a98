package ingester_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
)

// TestFollowersForget checks that blocks are built once, and that this empties every replica's WAL.
func TestFollowersForget(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(30) {
			c.push(k, int(k%3), int((k+1)%3), int((k+2)%3))
		}
		c.wantComplete("in memory")
		time.Sleep(2 * time.Second)
		for _, n := range c.nodes {
			if err := n.Flush(c.Context()); err != nil {
				c.Fatal(err)
			}
		}
		c.wantComplete("in blocks")
		time.Sleep(20 * time.Second)
		for _, n := range c.nodes {
			if st := n.Stats(); st.Log.LiveBytes != 0 || st.LiveBytes != 0 {
				c.Errorf("%s still has %+v", n.name, st)
			}
		}
		if n := c.rows(); n != 300 {
			c.Errorf("%d spans in blocks, want 300", n)
		}
		c.wantComplete("after the logs")
	})
}

// TestLeaderDies kills a builder. Its spans must be queryable again within seconds, and later be built
// once by a surviving replica.
func TestLeaderDies(t *testing.T) {
	for _, back := range []bool{false, true} {
		t.Run(fmt.Sprint("back ", back), func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				for k := range uint64(30) {
					c.push(k, 0, 1+int(k%2), 2-int(k%2))
				}
				time.Sleep(time.Second)
				c.kill(0)
				died := time.Now()
				for !c.isComplete("leader dead") {
					time.Sleep(100 * time.Millisecond)
				}
				if took := time.Since(died); took > 5*time.Second {
					c.Errorf("answers were whole %s after the builder had died", took)
				}
				if back {
					time.Sleep(30 * time.Second)
					c.start(0)
				}
				time.Sleep(100 * time.Second)
				c.wantComplete("later")
				for _, n := range c.nodes {
					if n.Instance != nil {
						if err := n.Flush(c.Context()); err != nil {
							c.Fatal(err)
						}
					}
				}
				time.Sleep(20 * time.Second)
				c.wantComplete("in blocks")
				if n := c.rows(); n != 300 {
					c.Errorf("%d spans in blocks, want 300", n)
				}
				for _, n := range c.nodes {
					if n.Instance != nil && n.Stats().Log.LiveBytes != 0 {
						c.Errorf("%s still has %+v", n.name, n.Stats())
					}
				}
			})
		})
	}
}

// TestDiskLost restarts the builder without its disk. The followers must take over immediately.
func TestDiskLost(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(30) {
			c.push(k, 0, 1+int(k%2), 2-int(k%2))
		}
		c.kill(0)
		c.nodes[0].mem = vfs.NewMemory()
		c.start(0)
		time.Sleep(30 * time.Second)
		c.wantComplete("without the disk")
		for _, n := range c.nodes {
			if err := n.Flush(c.Context()); err != nil {
				c.Fatal(err)
			}
		}
		if n := c.rows(); n != 300 {
			c.Errorf("%d spans in blocks, want 300", n)
		}
		c.wantComplete("in blocks")
		time.Sleep(2 * time.Minute)
		if l := c.roster(); len(l.Entries) != 3 || l.Find(c.nodes[0].id) == nil {
			c.Errorf("the lost ingester is still in the roster: %+v", l)
		}
	})
}

// TestLeave removes an ingester permanently. It accepts no more spans, and leaves once all of its
// portions, including those it follows, are in blocks.
func TestLeave(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(30) {
			c.push(k, int(k%3), int((k+1)%3), int((k+2)%3))
		}
		done := make(chan error)
		go func() { done <- c.nodes[2].Leave(c.Context()) }()
		time.Sleep(time.Second)
		if err := c.nodes[2].Ready(); err == nil {
			c.Error("it still takes spans")
		}
		if l := c.roster(); l.Find(c.nodes[2].id).State != roster.Leaving {
			c.Errorf("while it leaves: %+v", l)
		}
		c.wantComplete("leaving")
		if err := <-done; err != nil {
			c.Fatal(err)
		}
		if l := c.roster(); l.Find(c.nodes[2].id) != nil {
			c.Errorf("after it has left: %+v", l)
		}
		c.kill(2)
		c.nodes[2].mem = vfs.NewMemory()
		c.wantComplete("without it")
		c.start(2)
		time.Sleep(time.Minute)
		c.push(100, 2, 1, 0)
		c.wantComplete("another one in its place")
	})
}

// TestPromoted promotes a follower and restarts it. It must keep building, and no other owner may build.
func TestPromoted(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.setReachable(0, false)
		for k := range uint64(10) {
			c.push(k, 0, 1, 2)
		}
		c.isComplete("at once")
		time.Sleep(time.Second)
		c.kill(1)
		c.isComplete("both dead")
		c.start(1)
		c.setReachable(0, true)
		time.Sleep(10 * time.Second)
		c.wantComplete("all back")
		time.Sleep(100 * time.Second)
		for _, n := range c.nodes {
			if err := n.Flush(c.Context()); err != nil {
				c.Fatal(err)
			}
		}
		if n := c.rows(); n != 100 {
			c.Errorf("%d spans in blocks, want 100", n)
		}
		c.wantComplete("in blocks")
	})
}

// TestRoleKept restarts a follower that has taken over portions. Once it has replayed its WAL, no query
// result may lack those portions.
func TestRoleKept(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.setReachable(0, false)
		for k := range uint64(10) {
			c.push(k, 0, 1, 2)
		}
		c.setReachable(0, true)
		time.Sleep(6 * time.Second) // queries ask it again
		c.kill(1)
		c.start(1)
		if c.nodes[1].Stats().Log.LiveBytes == 0 {
			c.Fatal("its log is empty")
		}
		for range 1000 {
			time.Sleep(time.Millisecond)
			if !c.nodes[1].Replaying() {
				c.wantComplete("after the restart")
			}
		}
	})
}

// TestDamagedLog damages the builder's WAL. Query results report that until it restarts as a new
// incarnation. The followers then serve the missing spans.
func TestDamagedLog(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(10) {
			c.push(k, 0, 1, 2)
		}
		before := c.nodes[0].id
		c.kill(0)
		names, err := c.nodes[0].mem.ReadDir("data/ingester/log")
		if err != nil {
			c.Fatal(err)
		}
		for _, n := range names {
			if strings.HasSuffix(n, ".log") {
				c.nodes[0].mem.Corrupt("data/ingester/log/"+n, func(b []byte) { b[len(b)/2] ^= 1 })
			}
		}
		for life := range 3 {
			c.start(0)
			time.Sleep(time.Second)
			if whole := c.isComplete("damaged"); whole && life == 0 {
				c.Error("damage is not named")
			}
			time.Sleep(time.Minute)
			if life > 0 {
				c.wantComplete("another one")
			}
			if same := c.nodes[0].id == before; same != (life != 1) {
				c.Errorf("life %d: was %s, and is %s", life, before, c.nodes[0].id)
			}
			before = c.nodes[0].id
			c.kill(0)
		}
	})
}
