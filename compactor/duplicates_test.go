package compactor

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
)

// TestNoteCopies checks the duplicate index. Blocks are compared once there are many, each only once, by
// the compactor that owns the tenant, and with pauses in between. The index of a tenant without blocks is
// deleted.
func TestNoteCopies(t *testing.T) {
	l, store := newMemoryLab(t, 3)
	var asked atomic.Int64
	l.restart(store.Client(func(_, key string, do func() error) error {
		if key == duplicates.TableKey("a") {
			asked.Add(1)
			l.now = l.now.Add(time.Second)
		}
		return do()
	}))
	c := l.compactor(DefaultConfig())
	step := func(what string, after time.Duration, added, compared, requests int) {
		t.Helper()
		for range added {
			l.add("a", 4)
		}
		l.now = l.now.Add(after)
		before := testutil.ToFloat64(c.env.Metrics.Compared)
		if err := c.compareAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		if n, r := int(testutil.ToFloat64(c.env.Metrics.Compared)-before), int(asked.Swap(0)); n != compared || r != requests {
			t.Errorf("%s: %d blocks compared, %d requests for the table; want %d, %d", what, n, r, compared, requests)
		}
	}
	step("few blocks", time.Minute, 8, 0, 0)
	step("many", time.Minute, 1, 9, 2)
	step("while it rests", 17*time.Second, 9, 0, 0)
	step("after that", time.Second, 0, 9, 2)
	step("one more", time.Minute, 1, 0, 0)
	c = l.compactor(DefaultConfig())
	c.env.Owns = func(string) bool { return false }
	step("another's tenant", time.Minute, 0, 0, 0)
	c.env.Owns = nil
	step("taken over", time.Minute, 0, 1, 2)

	table, x := duplicates.NewTables(store, slog.Default()).Of(t.Context(), "a", l.blocks("a")), manifest.Expire{Job: job.NewID(l.now)}
	for _, e := range l.blocks("a") {
		if x.Blocks = append(x.Blocks, e.ID); !table.Has(e.ID) {
			t.Errorf("block %s is not in the table", e.ID)
		}
	}
	if n := testutil.ToFloat64(c.env.Metrics.LeftOpen); n > 0 {
		t.Errorf("%v pairs are left open", n)
	}
	if err := errors.Join(l.commit("a", x), c.indexAllTraces(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Stat(t.Context(), duplicates.TableKey("a")); !errors.Is(err, backend.ErrNotFound) {
		t.Errorf("a table of no blocks is kept: %v", err)
	}
}
