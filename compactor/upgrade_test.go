package compactor

import (
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// TestUpgrade takes four blocks from format 3 to the newest, to other rules, and back.
func TestUpgrade(t *testing.T) {
	l, _ := newMemoryLab(t, 1)
	id := tenant.ID("shop")
	l.format, l.now = 3, l.now.Truncate(time.Hour) // no hour ends, so nothing is merged
	for range 4 {
		l.add(id, 5)
		l.now = l.now.Add(time.Second)
	}
	blocks := func() []*manifest.Entry {
		return slices.SortedFunc(slices.Values(l.blocks(id)), func(a, b *manifest.Entry) int { return int(a.Committed - b.Committed) })
	}
	before := blocks()
	// pass runs the compactor once, and checks the oldest reader of each block and how many it rewrote.
	pass := func(c *Compactor, rewritten int, want ...uint8) {
		t.Helper()
		was := blocks()
		if err := c.mergeAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		var got []uint8
		for i, e := range blocks() {
			if got = append(got, e.MinReader); e.ID != was[i].ID {
				rewritten--
			}
			if e.Committed != before[i].Committed || e.Rows() != before[i].Rows() {
				t.Fatalf("block %d has changed its age or its spans: %+v", i, e)
			}
		}
		if !slices.Equal(got, want) || rewritten != 0 {
			t.Fatalf("readers %v, want %v; %d fewer rewrites than expected", got, want, rewritten)
		}
	}
	writing := func(c *Compactor, format int) *Compactor {
		c.env.Writes = func() versions.Set { return versions.Set{Block: format} }
		return c
	}
	cfg := DefaultConfig()
	pass(writing(l.compactor(cfg), 3), 0, 2, 2, 2, 2)

	cfg.UpgradeRateBytes = 0
	off := l.compactor(cfg)
	if pass(off, 0, 2, 2, 2, 2); off.backlog().Outdated != 4 {
		t.Errorf("%d blocks are reported as outdated, want 4", off.backlog().Outdated)
	}

	cfg.UpgradeRateBytes = setting.Bytes(before[3].Bytes() / 100) // the newest block takes 100 s
	slow := l.compactor(cfg)
	pass(slow, 1, 2, 2, 2, 4)
	l.now = l.now.Add(99*time.Second - cfg.Interval)
	pass(slow, 0, 2, 2, 2, 4)
	l.now = l.now.Add(3 * time.Second)
	pass(slow, 1, 2, 2, 4, 4)

	c := l.compactor(DefaultConfig())
	pass(c, 2, 4, 4, 4, 4)
	pass(c, 0, 4, 4, 4, 4)
	rules, err := derived.Compile(derived.Config{WeightAttribute: "SampleRate"})
	if err != nil {
		t.Fatal(err)
	}
	c.env.Rules = func(tenant.ID) *derived.Rules { return rules }
	pass(c, 4, 4, 4, 4, 4)
	pass(c, 0, 4, 4, 4, 4)

	pass(writing(c, 3), 0, 4, 4, 4, 4) // a process of an earlier release has joined
	c.env.PinnedFormat = 3
	if pass(c, 4, 2, 2, 2, 2); c.backlog().Outdated != 0 {
		t.Errorf("%d blocks are still reported as outdated", c.backlog().Outdated)
	}
	l.check(nil)
}
