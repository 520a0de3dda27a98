package ingester_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
)

// departures are the ways in which ingesters go. Five of them are in three zones, and have
// 30 traces in no block. After each, answers are whole as soon as no acknowledged span can be
// missing from them, and not before.
var departures = map[string]func(c *cluster){
	"two leave": func(c *cluster) {
		for _, k := range []int{4, 3} {
			done := make(chan error)
			go func() { done <- c.nodes[k].Leave(c.Context()) }()
			for left := false; !left; time.Sleep(time.Second) {
				c.wantComplete("while one leaves")
				select {
				case err := <-done:
					if err != nil {
						c.Fatal(err)
					}
					left = true
				default:
				}
			}
			c.kill(k)
			c.wantComplete("when it has left")
			c.forget(k, true)
			c.wantComplete("when the ring has heard of it")
		}
		c.pushAll()
		c.killOneMore(0)
	},
	"one is killed, and comes back": func(c *cluster) {
		c.kill(0)
		c.wantCompleteWithoutZone("its log is on its disk")
		c.start(0)
		time.Sleep(30 * time.Second)
		c.wantComplete("back")
		c.killOneMore(1)
	},
	"one is killed, and does not come back": func(c *cluster) {
		c.kill(0)
		c.wantCompleteWithoutZone("it may come back")
		c.forget(0, true)
		time.Sleep(5 * time.Minute)
		c.wantGone(c.nodes[0].id, 1)
		c.killOneMore(1)
	},
	"one is killed, and comes back when nobody expects it": func(c *cluster) {
		c.kill(0)
		c.wantCompleteWithoutZone("it may come back")
		c.forget(0, true)
		time.Sleep(5 * time.Minute)
		c.forget(0, false)
		c.start(0)
		time.Sleep(30 * time.Second)
		c.wantComplete("back")
		c.pushAll()
		c.wantComplete("with new spans")
		c.killOneMore(1)
	},
	"one loses its disk, and comes back": func(c *cluster) {
		old := c.nodes[0].id
		c.kill(0)
		c.nodes[0].mem = vfs.NewMemory()
		c.start(0)
		c.wantCompleteWithoutZone("it had the only copies")
		time.Sleep(3 * time.Minute)
		c.wantGone(old, 1)
		c.killOneMore(1)
	},
	"one loses its disk, and the last who may name it leaves": func(c *cluster) {
		old := c.nodes[0].id
		c.kill(4)
		c.kill(0)
		c.nodes[0].mem = vfs.NewMemory()
		c.start(0)
		time.Sleep(3 * time.Minute)
		c.start(4)
		if err := c.nodes[4].Leave(c.Context()); err != nil {
			c.Fatal(err)
		}
		c.kill(4)
		c.forget(4, true)
		time.Sleep(time.Minute)
		c.wantGone(old, 1)
		c.killOneMore(1)
	},
	"two lose their disks at once": func(c *cluster) {
		old := []portion.Identity{c.nodes[0].id, c.nodes[1].id}
		for k := range old {
			c.kill(k)
			c.nodes[k].mem = vfs.NewMemory()
		}
		for k := range old {
			c.start(k)
		}
		time.Sleep(10 * time.Minute)
		c.wantGone(old[0], 2)
		if c.replicas == 1 {
			c.wantGone(old[1], 2)
		}
		c.killOneMore(2)
	},
	"a zone is away": func(c *cluster) {
		c.kill(0)
		c.kill(3)
		c.wantCompleteWithoutZone("their logs are on their disks")
		c.start(0)
		c.start(3)
		time.Sleep(30 * time.Second)
		c.wantComplete("back")
		c.killOneMore(1)
	},
}

func TestDepartures(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		for name, story := range departures {
			t.Run(fmt.Sprintf("%d replicas, %s", replicas, name), func(t *testing.T) {
				withClusterOf(t, replicas, []string{"z0", "z1", "z2", "z0", "z1"}, func(c *cluster) {
					c.pushAll()
					c.wantComplete("before")
					story(c)
				})
			})
		}
	}
}

// pushAll pushes 30 traces to the ingesters that are there, each to those of other zones.
func (c *cluster) pushAll() {
	c.Helper()
	var up []int
	for k, n := range c.nodes {
		if n.Instance != nil && n.Ready() == nil {
			up = append(up, k)
		}
	}
	for n := range 30 {
		var owners []int
		for k := range up {
			o := up[(n+k)%len(up)]
			taken := slices.ContainsFunc(owners, func(p int) bool { return c.nodes[p].zone == c.nodes[o].zone })
			if !taken && len(owners) < c.replicas {
				owners = append(owners, o)
			}
		}
		c.push(uint64(len(c.acked)), owners...)
	}
}

// wantCompleteWithoutZone looks at answers while ingesters of one zone are not there: others have what they had,
// unless there is one replica.
func (c *cluster) wantCompleteWithoutZone(why string) {
	c.Helper()
	for range 20 {
		c.isComplete("away")
		time.Sleep(time.Second)
	}
	if c.replicas > 1 {
		c.wantComplete("away")
	} else if _, missing, _ := c.query(); len(missing) == 0 {
		c.Fatalf("%s, and answers do not say so", why)
	}
}

// wantGone fails unless answers can do without an ingester: if spans have more replicas than
// as many as it were lost at once. Else they name it until it is given up.
func (c *cluster) wantGone(id portion.Identity, lost int) {
	c.Helper()
	if c.replicas/2 >= lost {
		c.wantComplete("without " + id.Name)
		if e := c.roster().Find(id); e != nil {
			c.Fatalf("it is still needed: %+v", e)
		}
		return
	}
	if _, missing, _ := c.query(); len(missing) == 0 {
		c.Fatal("the only copies may be lost, and answers do not say so")
	}
	if gone, err := newRoster(c.store).GiveUp(c.Context(), id.Name, c.isAlive, c.replicas/2+1); err != nil || !slices.Contains(gone, id) {
		c.Fatalf("given up are %v, %v", gone, err)
	}
	time.Sleep(roster.MaxAge)
}

// forget says whether the ring has forgotten an ingester.
func (c *cluster) forget(k int, yes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[k].forgotten = yes
}

func (c *cluster) isAlive(id portion.Identity) bool {
	_, err := c.Peer(id)
	return err == nil
}

// killOneMore kills one more ingester, in another zone than those that went before: with more
// than one replica answers can do without it too. With one replica they say that it is away.
func (c *cluster) killOneMore(k int) {
	c.Helper()
	if _, missing, _ := c.query(); len(missing) > 0 {
		c.Fatalf("missing are %v before another one goes", missing)
	}
	c.kill(k)
	time.Sleep(30 * time.Second)
	if _, missing, _ := c.query(); (len(missing) > 0) != (c.replicas == 1) {
		c.Fatalf("with %d replicas and another one away, missing are %v", c.replicas, missing)
	}
}
