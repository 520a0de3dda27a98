package ring

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/versions"
)

// What two releases announce.
var (
	release5 = versions.Set{RPC: 1, Log: 1, Block: 6}
	release6 = versions.Set{RPC: 1, Log: 1, Block: 7, Dialects: 2}
)

func wantRefusal(t *testing.T, n *node, old string) {
	t.Helper()
	select {
	case err := <-n.ended:
		if !errors.Is(err, ErrTooOld) || !strings.Contains(err.Error(), "("+old+"): upgrade every process to 0.6.0 first, or stop all processes") {
			t.Errorf("%s ended with %v", n.cfg.Name, err)
		}
	case <-time.After(deadline):
		t.Fatalf("%s has joined", n.cfg.Name)
	}
}

// TestOldClusterIsNotJoined halts an upgrade to 0.6.0, tries the next one too early, and then does it right.
func TestOldClusterIsNotJoined(t *testing.T) {
	l := newLab(t)
	a, b := l.startRelease(release6, "a", "1"), l.startRelease(release5, "b", "2")
	sees(t, "a ACTIVE, b dead", a)
	c := l.start("c", "3")
	wantRefusal(t, c, "b")
	if c.Accepted() == nil {
		t.Error("the refused process is in the ring")
	}
	c.quit()

	b.quit() // an ingester's record stays
	sees(t, "a ACTIVE, b stopped", a)
	sees(t, "a ACTIVE, b stopped, c ACTIVE", a, l.start("c", "3"))
}

// TestFirstMemberOfOldCluster replaces the member that has no ring.join, and that the others contact later.
func TestFirstMemberOfOldCluster(t *testing.T) {
	l := newLab(t)
	b := l.startRelease(release5, "b", "2")
	sees(t, "b dead", b)
	a := l.start("a", "1", func(c *Config, _ *Options) { c.Join = nil })
	sees(t, "a ACTIVE", a)
	if _, err := b.gossip.Join([]string{a.Address()}); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, a, "b")
}

// TestStrayOldProcess checks that a cluster goes on, and that its members can restart.
func TestStrayOldProcess(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	stray := l.startRelease(release5, "c", "3")
	sees(t, "a ACTIVE, b ACTIVE, c dead", a, b, stray)
	b.quit()
	b = l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE, c dead", a, b)
	if len(a.ended)+len(b.ended) > 0 {
		t.Error("a member has stopped")
	}
	stray.quit()
	sees(t, "a ACTIVE, b ACTIVE, c ACTIVE", a, b, l.start("c", "3"))
}
