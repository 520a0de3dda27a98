package ring

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestLife covers the life of a ring: members join, and one each is killed, restarts, leaves permanently
// and is forgotten.
func TestLife(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	c, d := l.start("c", "3"), l.start("d", "1")
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE, d ACTIVE", a, b, c, d)
	for _, n := range []*node{a, b, c, d} {
		testwait.Until(t, "complete", func() bool { p, ok := n.Ready(); return ok && p == "" })
	}
	tokens := c.own.Tokens

	begin := time.Now()
	c.kill()
	sees(t, "a ACTIVE, b ACTIVE, c dead, d ACTIVE", a, b, d)
	t.Logf("a dead member was found after %s", time.Since(begin).Round(10*time.Millisecond))
	if p, ok := a.Ready(); !ok || !strings.Contains(p, "zone 3: 1 dead") {
		t.Errorf("with two zones of three: %q, %v", p, ok)
	}
	c = l.start("c", "3")
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE, d ACTIVE", a, b, c, d)
	if fmt.Sprint(tokens) != fmt.Sprint(c.own.Tokens) {
		t.Error("other tokens after a restart")
	}

	b.Leave(t.Context())
	sees(t, "a ACTIVE, b LEAVING, c ACTIVE, d ACTIVE", a, c, d) // while it still takes spans
	b.quit()
	sees(t, "a ACTIVE, b stopped, c ACTIVE, d ACTIVE", a, c, d)
	b = l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE, d ACTIVE", a, b, c, d)

	if err := d.PrepareShutdown(); err != nil {
		t.Error(err)
	}
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE, d LEAVING", a, b, c, d)
	d.quit()
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", a, b, c)

	if err := a.Forget("b"); err == nil || !strings.Contains(err.Error(), "alive") {
		t.Errorf("forget one that is alive: %v", err)
	}
	b.kill()
	sees(t, "a ACTIVE, b dead, c ACTIVE", a, c)
	if err := a.Forget("b"); err != nil {
		t.Error(err)
	}
	sees(t, "a ACTIVE, c ACTIVE", a, c)
}

// Two keys for gossip.
const keyOne, keyTwo = "AAECAwQFBgcICQoLDA0ODw==", "//79/Pv6+fj39vX08/Lx8A=="

func withKeys(keys ...setting.Secret) options {
	return func(c *Config, _ *Options) { c.Keys = keys }
}

func withCluster(id string) options { return func(_ *Config, o *Options) { o.Cluster = id } }

func withJoin(addr ...string) options { return func(c *Config, _ *Options) { c.Join = addr } }

// TestStrangers starts members that know the ring's address but must not be able to join, and checks the
// problems that they report.
func TestStrangers(t *testing.T) {
	for _, c := range []struct {
		name           string
		member, joiner options
		want           string
	}{
		{"another cluster", withCluster("lab"), withCluster("other"), "its cluster is not other"},
		{"another cluster, same key", withKeys(keyOne), func(c *Config, o *Options) { withKeys(keyOne)(c, o); o.Cluster = "other" }, "its cluster is not other"},
		{"another key", withKeys(keyOne), withKeys(keyTwo), "ring.keys differ"},
		{"no key", withKeys(keyOne), withKeys(), "it has ring.keys, and this one has none"},
		{"a key where there is none", withKeys(), withKeys(keyOne), "it has no ring.keys, and this one has"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab(t)
			a := l.start("a", "1", c.member)
			sees(t, "a ACTIVE", a)
			x := l.start("x", "2", c.joiner)
			testwait.Until(t, c.want, func() bool {
				p, ok := x.Ready()
				return !ok && strings.Contains(p, "alone") && strings.Contains(p, c.want) && strings.Contains(p, a.Address())
			})
			// a tries too, and gets no further.
			if _, err := a.gossip.Join([]string{x.Address()}); err == nil {
				t.Error("a member of the ring has joined the stranger")
			}
			if got, other := a.View().describe(), x.View().describe(); got != "zone 1: 1 ACTIVE" || other != "the ring is empty" {
				t.Errorf("the ring is %q, the stranger's %q", got, other)
			}
		})
	}
}

// TestWrongAddress joins an address where no member listens at first.
func TestWrongAddress(t *testing.T) {
	l := newLab(t)
	addr, free := porttest.Closed(t)
	a := l.start("a", "1", withJoin(addr))
	testwait.Until(t, "the reason", func() bool {
		p, ok := a.Ready()
		return !ok && strings.Contains(p, addr) && strings.Contains(p, "refused")
	})
	if m := a.View().Members(); len(m) > 0 {
		t.Errorf("alone, and in the ring: %v", m)
	}
	_, port, _ := net.SplitHostPort(addr)
	free()
	b := l.start("b", "2", withJoin(), func(c *Config, _ *Options) { c.Port, _ = strconv.Atoi(port) })
	sees(t, "a ACTIVE, b ACTIVE", a, b)
}

// TestKeyRotation tests each pair of key lists that can meet during a rolling key rotation.
func TestKeyRotation(t *testing.T) {
	steps := [][]setting.Secret{{keyOne}, {keyOne, keyTwo}, {keyTwo, keyOne}, {keyTwo}}
	l := newLab(t)
	for i := range steps[1:] {
		l.joins = nil
		a, b := l.start("a", "1", withKeys(steps[i]...)), l.start("b", "2", withKeys(steps[i+1]...))
		sees(t, "a ACTIVE, b ACTIVE", a, b)
	}
}

// TestCut partitions one member, by changing its keys, until both sides have forgotten each other. Then it
// heals the partition.
func TestCut(t *testing.T) {
	l := newLab(t)
	a, b, c := l.start("a", "1", withKeys(keyOne)), l.start("b", "2", withKeys(keyOne)), l.start("c", "3", withKeys(keyOne))
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", a, b, c)
	one, _ := decodeKey(keyOne)
	two, _ := decodeKey(keyTwo)
	change := func(to, from []byte) {
		if err := errors.Join(c.keys.AddKey(to), c.keys.UseKey(to), c.keys.RemoveKey(from)); err != nil {
			t.Fatal(err)
		}
	}
	change(two, one)
	sees(t, "a ACTIVE, b ACTIVE, c dead", a, b)
	sees(t, "a dead, b dead, c ACTIVE", c)
	if p, ok := c.Ready(); !ok || !strings.Contains(p, "there are 1") { // the others may need it, should they come back
		t.Errorf("cut off: %q, %v", p, ok)
	}
	for _, err := range []error{a.Forget("c"), c.Forget("a"), c.Forget("b")} {
		if err != nil {
			t.Error(err)
		}
	}
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	sees(t, "c ACTIVE", c)
	change(one, two)
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", a, b, c)
}

// TestSameList starts three members at once with the same join list, which includes themselves.
func TestSameList(t *testing.T) {
	l := newLab(t)
	var rings []*Ring
	var all []string
	for _, name := range []string{"a", "b", "c"} {
		c := DefaultConfig()
		c.Name, c.Port = name, 0
		r, conf, err := newRing(c, Options{ListenHost: "127.0.0.1", Roles: Ingester, Incarnation: []byte(name), Disk: vfs.NewMemory(), Dir: "data", Logger: slog.New(slog.DiscardHandler)}, testTiming)
		if err == nil {
			err = r.listen(conf)
		}
		if err != nil {
			t.Fatal(err)
		}
		rings, all = append(rings, r), append(all, r.Address())
	}
	var nodes []*node
	for _, r := range rings {
		r.cfg.Join = all
		nodes = append(nodes, l.run(r, nil))
	}
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", nodes...)
}

// TestLargeRecord spreads records that are too large for a packet.
func TestLargeRecord(t *testing.T) {
	l := newLab(t)
	nodes := []*node{l.start("a", "1"), l.start("b", "2"), l.start("c", "3")}
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", nodes...)
	b := nodes[1]
	b.mu.Lock()
	b.own.Tokens = newTokens(rand.New(rand.NewPCG(1, 2)), maxTokens)
	b.publish(time.Now())
	b.mu.Unlock()
	for _, n := range nodes {
		testwait.Until(t, "all tokens", func() bool { return len(n.View().Members()[1].Tokens) == maxTokens })
	}
}

// TestSameName starts two ingesters with one name: the second stays outside until
// the first is gone.
func TestSameName(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	clone := l.start("b", "3") // on a copy of the data directory
	testwait.Until(t, "the copy is named", func() bool { p, ok := clone.Ready(); return !ok && strings.Contains(p, "same data directory") })
	clone.quit()
	other := l.start("b", "3", func(_ *Config, o *Options) { o.Incarnation = []byte("another") })
	testwait.Until(t, "the reason", func() bool { p, ok := other.Ready(); return !ok && strings.Contains(p, "has the name b") })
	if err := other.Accepted(); err == nil || !strings.Contains(err.Error(), "has the name b") {
		t.Errorf("the second b is accepted: %v", err)
	}
	if err := b.Accepted(); err != nil {
		t.Errorf("the first b is not accepted: %v", err)
	}
	if z := a.View().Members()[1].Zone; z != "2" {
		t.Errorf("the second b has taken the place of the first: zone %s", z)
	}
	b.kill()
	testwait.Until(t, "the second takes over", func() bool { m := a.View().Members(); return len(m) == 2 && m[1].Zone == "3" && m[1].isWritable() })
	testwait.Until(t, "it is accepted", func() bool { return other.Accepted() == nil })
}

// TestLook tests a member without an ingester.
func TestLook(t *testing.T) {
	l := newLab(t)
	a := l.start("a", "1")
	sees(t, "a ACTIVE", a)
	w := l.start("w", "", func(_ *Config, o *Options) { o.Roles, o.Incarnation, o.Disk = 0, nil, nil })
	sees(t, "a ACTIVE", w, a)
	if err := w.PrepareShutdown(); !errors.Is(err, ErrNotInRing) {
		t.Errorf("prepare the shutdown of none: %v", err)
	}
	w.quit()
}

// TestAutoForget advances one member's clock by eleven minutes. It forgets all other members, and the live
// one rejoins.
func TestAutoForget(t *testing.T) {
	l := newLab(t)
	a, b, c := l.start("a", "1"), l.start("b", "2"), l.start("c", "3")
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", a, b, c)
	c.kill()
	sees(t, "a ACTIVE, b ACTIVE, c dead", a, b)
	a.tick(time.Now().Add(11 * time.Minute))
	sees(t, "a ACTIVE, b ACTIVE", a, b)
}

// TestStoodStill resumes a member after a pause of eleven minutes. It must neither consider the others
// dead nor forget them.
func TestStoodStill(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastRun = a.lastRun.Add(-11 * time.Minute)
	for name, at := range a.lastSeen {
		a.lastSeen[name] = at.Add(-11 * time.Minute)
	}
	if i := a.known["b"]; a.isAlive(i, time.Now()) || !a.isAlive(i, a.now()) {
		t.Error("what was not heard while standing still counts")
	}
}

func TestPortInUse(t *testing.T) {
	l := newLab(t)
	_, port, _ := net.SplitHostPort(l.start("a", "1").Address())
	c := DefaultConfig()
	c.Name = "b"
	c.Port, _ = strconv.Atoi(port)
	_, err := Open(c, Options{ListenHost: "127.0.0.1", Logger: slog.New(slog.DiscardHandler)})
	if err == nil || !strings.Contains(err.Error(), port) || !strings.Contains(err.Error(), "ring.port") {
		t.Errorf("got %v; want the port and the key", err)
	}
}

// TestReadyOnceOthersKnow checks that a member is not ready until the others know of it.
func TestReadyOnceOthersKnow(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	testwait.Until(t, "b is ready", func() bool { _, ok := b.Ready(); return ok })
	since := func(at time.Time) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.activeSince = at
	}
	since(time.Now().Add(time.Hour))
	if p, ok := b.Ready(); ok || !strings.Contains(p, "announcing itself") {
		t.Errorf("it has just become ACTIVE: %q, %v", p, ok)
	}
	since(time.Now().Add(-time.Hour))
	if p, ok := b.Ready(); !ok {
		t.Errorf("the others know it: %q", p)
	}
}
