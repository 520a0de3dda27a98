package system

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// These programs simulate two consecutive releases. The older one is this release, which refuses later format
// versions by name. The newer one also knows a next version of messages and of the WAL, in which only the number differs. If a
// process writes a new version too early, the reader therefore detects it.
var (
	before, after = versions.Newest(), nextVersions()

	clewBefore = sync.OnceValues(func() (string, error) { return buildVersions("clew-before", before) })
	clewAfter  = sync.OnceValues(func() (string, error) { return buildVersions("clew-after", after) })
)

func nextVersions() versions.Set {
	v := versions.Newest()
	v.RPC, v.Log = v.RPC+1, v.Log+1
	return v
}

func buildVersions(name string, newest versions.Set, flags ...string) (string, error) {
	return harness.BuildWith(name, "storage/versions.newest="+fmt.Sprint(newest.RPC, newest.Log, newest.Block), flags...)
}

// mix assigns the previous release to half of a fleet that has not started yet.
func (c *fleet) mix() {
	c.t.Helper()
	for _, newest := range []versions.Set{before, after} {
		bin, err := buildVersions(fmt.Sprint("clew-mixed-", newest.RPC), newest, c.flags...)
		if err != nil {
			c.t.Fatal(err)
		}
		c.releases = append(c.releases, bin)
		c.bin = bin
	}
	for i, m := range c.members {
		if m.bin = c.releases[i%2]; i%2 == 0 {
			c.behind = m
		}
	}
}

// update switches all processes to the newer release, and waits until they write its versions.
func (c *fleet) update(to versions.Set) {
	c.t.Helper()
	c.releases = nil
	for _, m := range c.members {
		if m.bin == c.bin {
			continue
		}
		m.stop(syscall.SIGTERM)
		m.bin = c.bin
		m.start()
		c.awaitReady(c.members...)
	}
	c.awaitWrites(to)
}

// TestUpdate runs half of the processes of each role on the previous release, under pushes and queries,
// and then upgrades all. In the soak tier, some roll back before that. No process may
// write a format that a running process cannot read.
func TestUpdate(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	previous, err := clewBefore()
	if err != nil {
		t.Fatal(err)
	}
	c := planFleet(t)
	if c.bin, err = clewAfter(); err != nil {
		t.Fatal(err)
	}
	var half []*member // that the release before is left of
	for i, m := range c.members {
		if m.bin = c.bin; i%2 == 1 {
			m.bin = previous
			half = append(half, m)
		}
	}
	c.begin()
	seed := testseed.New(t)
	w := c.watch(seed)
	w.recovers()

	restart := func(bin string, all ...*member) {
		t.Helper()
		for _, m := range all {
			m.stop(syscall.SIGTERM)
			m.bin = bin
			m.start()
			c.awaitReady(c.members...)
		}
		t.Logf("%d processes restarted with another release: %v", len(all), w.since())
	}
	long := effort.AtLeast(t, effort.Soak)
	if long {
		restart(c.bin, half[1:]...)
		w.recovers()
		restart(previous, half[1:]...)
		w.recovers()
	}
	c.awaitWrites(before)
	restart(c.bin, half...)
	if long {
		c.awaitWrites(after)
	}
	w.recovers()
	w.ends()
}

// awaitWrites waits until all members write some versions.
func (c *fleet) awaitWrites(want versions.Set) {
	c.t.Helper()
	for _, m := range c.members {
		testwait.NoError(c.t, fmt.Sprintf("%s writes %v", m.name, want), func() error { return m.writes(want) })
	}
}

// writes returns an error unless a member writes some versions.
func (m *member) writes(want versions.Set) error {
	var ring struct {
		Versions struct{ Writes, Reads versions.Set }
	}
	err := m.ask("/status/ring.json", &ring)
	if err == nil && ring.Versions.Writes != want {
		err = fmt.Errorf("it writes %v, want %v", ring.Versions.Writes, want)
	}
	return err
}

// ask reads what a member says in JSON.
func (m *member) ask(path string, to any) error {
	res, err := client.Get(m.url(path))
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return json.NewDecoder(res.Body).Decode(to)
}

// blocks counts the blocks in the manifest by format version.
func (c *fleet) blocks() map[int]int {
	c.t.Helper()
	lists, err := manifest.Open(c.store, manifest.Options{})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	s, err := lists.Read(ctx, tenant.Single, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	out := map[int]int{}
	for e := range slices.Values(s.Blocks) {
		out[int(e.MinReader)]++
	}
	return out
}
