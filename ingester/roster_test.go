package ingester_test

import (
	"errors"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
)

// TestTakenForLost lets processes with the same names, from a separate ring, mark the ingesters as lost.
// It also deletes the roster. In both cases writes must resume automatically.
func TestTakenForLost(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.push(1, 0, 1, 2)
		for _, n := range c.nodes {
			other := portion.Identity{Name: n.name, Incarnation: uuid.New()}
			if _, err := newRoster(c.store).Join(c.Context(), other, "elsewhere"); err != nil {
				c.Fatal(err)
			}
		}
		time.Sleep(25 * time.Second)
		for _, n := range c.nodes {
			if e := c.roster().Find(n.id); e == nil || e.State != roster.Serving {
				c.Fatalf("%s is %+v in the roster", n.name, e)
			}
		}
		c.push(2, 1, 0, 2)
		c.wantComplete("after others took their names")

		before := c.roster()
		if err := c.store.Delete(c.Context(), roster.Key); err != nil {
			c.Fatal(err)
		}
		c.push(3, 2, 0, 1)
		time.Sleep(25 * time.Second)
		after := c.roster()
		if after.Version <= before.Version {
			c.Errorf("version %d after %d", after.Version, before.Version)
		}
		for _, n := range c.nodes {
			if e := after.Find(n.id); e == nil || e.State != roster.Serving {
				c.Errorf("%s is %+v in the roster that was written anew", n.name, e)
			}
		}
		c.push(4, 0, 1, 2)
		c.wantComplete("after the roster was deleted")
	})
}

// TestNameOfAnother starts a process with the name of a running ingester. The ring must not accept it, and
// it must change nothing.
func TestNameOfAnother(t *testing.T) {
	withCluster(t, func(c *cluster) {
		before := c.roster()
		taken := errors.New("another member has the name")
		in, err := ingestertest.OpenWith(c.T, vfs.NewMemory(), "data", c.cfg, ingestertest.Options{Name: c.nodes[0].name, Store: slowStore(c.store), Join: func(in *ingester.Ingester) {
			in.Join(ingester.Cluster{Ring: c, Roster: newRoster(c.store), Zone: "z", Replicas: 3, Accepted: func() error { return taken }})
		}})
		if err != nil {
			c.Fatal(err)
		}
		time.Sleep(time.Minute)
		if in.Ready() == nil {
			c.Error("it takes spans")
		}
		if after := c.roster(); after.Version != before.Version {
			c.Errorf("the roster has changed: %+v", after)
		}
		c.push(1, 0, 1, 2)
		c.wantComplete("beside a process with a name that is taken")
		in.Kill()
	})
}
