package compactor

import (
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// otherRules returns rules by which the blocks of a tenant with the defaults are outdated.
func otherRules() *derived.Rules {
	return at.Must(derived.Compile(derived.Config{WeightAttribute: "SampleRate"}))
}

// TestUpgrade takes four blocks from other rules to the defaults, and back.
func TestUpgrade(t *testing.T) {
	l, _ := newMemoryLab(t, 1)
	id := tenant.ID("shop")
	l.counted, l.now = otherRules(), l.now.Truncate(time.Hour) // no hour ends, so nothing is merged
	for range 4 {
		l.add(id, 5)
		l.now = l.now.Add(time.Second)
	}
	blocks := func() []*manifest.Entry {
		return slices.SortedFunc(slices.Values(l.blocks(id)), func(a, b *manifest.Entry) int { return int(a.Committed - b.Committed) })
	}
	before := blocks()
	// pass runs the compactor once, and checks which blocks it rewrote, counted from the oldest.
	pass := func(c *Compactor, want ...int) {
		t.Helper()
		was := blocks()
		if err := c.mergeAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		var got []int
		for i, e := range blocks() {
			if e.ID != was[i].ID {
				got = append(got, i)
			}
			if e.Committed != before[i].Committed || e.Rows() != before[i].Rows() {
				t.Fatalf("block %d has changed its age or its spans: %+v", i, e)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the blocks %v were rewritten, want %v", got, want)
		}
	}
	cfg := DefaultConfig()
	amongOtherTables := l.compactor(cfg)
	amongOtherTables.env.Writes = func() versions.Set { s := versions.Newest(); s.Dialects = 0; return s }
	pass(amongOtherTables)

	cfg.UpgradeRateBytes = 0
	off := l.compactor(cfg)
	if pass(off); off.backlog().Outdated != 4 {
		t.Errorf("%d blocks are reported as outdated, want 4", off.backlog().Outdated)
	}

	cfg.UpgradeRateBytes = setting.Bytes(before[3].Bytes() / 100) // the newest block takes 100 s
	slow := l.compactor(cfg)
	pass(slow, 3)
	l.now = l.now.Add(99*time.Second - cfg.Interval)
	pass(slow)
	l.now = l.now.Add(3 * time.Second)
	pass(slow, 2)

	c := l.compactor(DefaultConfig())
	pass(c, 0, 1)
	pass(c)
	c.env.Rules = func(tenant.ID) *derived.Rules { return l.counted }
	pass(c, 0, 1, 2, 3)
	if pass(c); c.backlog().Outdated != 0 {
		t.Errorf("%d blocks are still reported as outdated", c.backlog().Outdated)
	}
	l.check(nil)
}

// TestUpgradeOfEarlierAssembly has a block with the format and the rules of today, as 0.6.0 writes it.
func TestUpgradeOfEarlierAssembly(t *testing.T) {
	l, _ := newMemoryLab(t, 1)
	id := tenant.ID("shop")
	l.now = l.now.Truncate(time.Hour)
	current := l.add(id, 5)
	earlier, _ := l.buildOf(id, l.randomRequests(5))
	earlier.Block.Assembly = 0
	noError(t, l.commit(id, earlier))
	c := l.compactor(DefaultConfig())
	for range 2 {
		noError(t, c.mergeAll(t.Context()))
	}
	blocks := l.blocks(id)
	if len(blocks) != 2 || !slices.ContainsFunc(blocks, func(e *manifest.Entry) bool { return e.ID == current }) || c.backlog().Outdated != 0 {
		t.Fatalf("%d of the blocks %+v are outdated; want two, with %s", c.backlog().Outdated, blocks, current)
	}
	for _, e := range blocks {
		if e.ID == earlier.Block.ID || e.Assembly != versions.Assembly {
			t.Errorf("%+v was not rewritten", e)
		}
	}
}
