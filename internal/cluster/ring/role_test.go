package ring

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func withRoles(roles Roles) options {
	return func(_ *Config, o *Options) {
		if o.Roles = roles; roles&Ingester == 0 {
			o.Incarnation, o.Disk = nil, nil
		}
	}
}

// finds waits until n knows live members with a role, by name.
func finds(t *testing.T, n *node, role Roles, want string) {
	t.Helper()
	testwait.Until(t, fmt.Sprintf("%s finds %s: %q", n.cfg.Name, role, want), func() bool {
		var names []string
		for _, i := range n.View().With(role) {
			names = append(names, i.Name)
		}
		return strings.Join(names, " ") == want
	})
}

// TestRoles puts processes with different roles in one ring. Only ingesters own traces, and only a
// distributor needs a quorum of them.
func TestRoles(t *testing.T) {
	l := newLab(t)
	i := l.start("i", "1", withRoles(Ingester))
	d := l.start("d", "1", withRoles(Distributor))
	both := l.start("both", "1", withRoles(Querier|Compactor))
	q := l.start("q", "2", withRoles(Querier))
	for _, n := range []*node{i, d, both, q} {
		finds(t, n, Querier, "both q")
		finds(t, n, Compactor, "both")
		finds(t, n, Ingester|Distributor, "i d")
		sees(t, "i ACTIVE", n)
		testwait.Until(t, n.cfg.Name+" is ready, but for the distributor", func() bool {
			p, ok := n.Ready()
			return ok == (n != d) && strings.Contains(p, "there are 1")
		})
	}
	if owners, err := d.View().Owners(5, 1); err != nil || len(owners) != 1 || owners[0].Name != "i" || owners[0].Address != "i:1" {
		t.Errorf("owners: %v, %v", owners, err)
	}
	q.quit() // it has no place to keep
	finds(t, i, Querier, "both")
	testwait.Until(t, "q is forgotten", func() bool { return len(i.View().All()) == 3 })
	both.kill()
	finds(t, i, Querier, "")
	finds(t, d, Compactor, "")
}

func TestRoleNames(t *testing.T) {
	for roles, want := range map[Roles]string{0: "", Ingester: "ingester", Distributor | Compactor: "distributor,compactor", Querier | 1<<7: "querier,role 0x80"} {
		if got := roles.String(); got != want || strings.Join(roles.Names(), ",") != want {
			t.Errorf("got %q and %q, want %q", got, roles.Names(), want)
		}
	}
}

// TestFirst distributes work among members, and then removes a member.
func TestFirst(t *testing.T) {
	var all []*Instance
	for i := range 5 {
		all = append(all, &Instance{Name: fmt.Sprint("c", i), State: Active, Roles: Compactor})
	}
	all = append(all, &Instance{Name: "q", State: Active, Roles: Querier}, &Instance{Name: "x", State: Leaving, Roles: Compactor})
	before, after := NewView(all, allAlive), NewView(all, func(i *Instance) bool { return i.Name != "c0" })
	of := map[string]int{}
	for n := range 1000 {
		work := fmt.Sprint("tenant ", n)
		was, is := before.First(Compactor, work), after.First(Compactor, work)
		if of[was]++; was != is && was != "c0" {
			t.Fatalf("%s was with %s, and is with %s", work, was, is)
		}
	}
	for i := range 5 {
		if n := of[fmt.Sprint("c", i)]; n < 140 || n > 260 {
			t.Errorf("shares %v", of)
		}
	}
	if name := before.First(Distributor, "x"); name != "" {
		t.Errorf("%s is no distributor", name)
	}
}

// TestWait tests a member that is not ready to accept work.
func TestWait(t *testing.T) {
	l := newLab(t)
	var ready atomic.Bool
	a := l.start("a", "1", func(_ *Config, o *Options) {
		o.NotReady = func() error {
			if ready.Load() {
				return nil
			}
			return errors.New("not yet")
		}
	})
	b := l.start("b", "2")
	sees(t, "a JOINING, b ACTIVE", a, b)
	a.tick(time.Now().Add(time.Second)) // however long it takes
	sees(t, "a JOINING, b ACTIVE", a, b)
	ready.Store(true)
	sees(t, "a ACTIVE, b ACTIVE", a, b)
}

// TestRest lets an ingester replay its WAL, first while other ingesters accept its spans, and then while
// there are too few others.
func TestRest(t *testing.T) {
	l := newLab(t)
	reads := func(_ *Config, o *Options) { o.Replaying = func() bool { return true } }
	a := l.start("a", "1", reads)
	b := l.start("b", "2", reads)
	sees(t, "a ACTIVE, b ACTIVE", a, b) // nobody could write without them
	c := l.start("c", "3", reads)
	sees(t, "a ACTIVE, b ACTIVE, c JOINING", a, b, c)
	c.tick(time.Now().Add(time.Second))
	if p, ok := c.Ready(); ok || !strings.Contains(p, "replaying its WAL") {
		t.Errorf("during WAL replay: %q, %v", p, ok)
	}
	sees(t, "a ACTIVE, b ACTIVE, c JOINING", a, b, c)
	b.kill()
	sees(t, "a ACTIVE, b dead, c ACTIVE", a, c)
}

// TestPart checks that a member can appear stopped while it still runs, so that its running queries can
// finish.
func TestPart(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	b.Leave(t.Context())
	sees(t, "a ACTIVE, b LEAVING", a)
	b.LeaveGossip()
	sees(t, "a ACTIVE, b stopped", a)
	b.stop()
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}
