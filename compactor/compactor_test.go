package compactor

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor/merge"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

// newMemoryLab is a lab with a bucket in memory, whose clock is the lab's.
func newMemoryLab(t *testing.T, seed uint64) (*lab, *backendtest.Memory) {
	store := &backendtest.Memory{}
	l := newLab(t, store, seed)
	store.Now = func() time.Time { return l.now }
	return l, store
}

// pass runs one iteration of Run's loops.
func (l *lab) pass(c *Compactor) {
	l.t.Helper()
	if err := c.mergeAndCompare(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
	if err := c.retireAll(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
}

// TestDays compacts for days of simulated time, while blocks are stored and queries run for as long as
// they are allowed to. No span may be lost before its retention ends or remain after it, no object that a
// query may need may be deleted, and nothing may be left over.
func TestDays(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Retention, cfg.TenantRetention = 24*time.Hour, map[string]time.Duration{"short": 5 * time.Hour}
	l, _ := newMemoryLab(t, 1)
	c := l.compactor(cfg)
	tenants, step := []tenant.ID{"long", "short"}, 7*time.Minute
	for i := 0; i < int(40*time.Hour/step); i++ {
		id := tenants[i%2]
		l.add(id, 1)
		blocks := l.blocks(id)
		l.pass(c)
		l.now = l.now.Add(step)
		l.pass(c)
		if i%5 == 0 {
			l.now = l.now.Add(cfg.Grace - step - 1)
			l.pass(c)
			l.readable(id, blocks) // by a query that began before all this
		}
	}
	l.check(map[tenant.ID]time.Duration{"long": 24 * time.Hour, "short": 5 * time.Hour})
	s, err := l.manifests.Read(t.Context(), "long", 0)
	if err != nil || len(s.Blocks) > 24+16 || len(l.folders("long")) < len(s.Blocks) || len(l.folders("long")) > len(s.Blocks)+60 {
		t.Errorf("%d blocks, %d folders: %v", len(s.Blocks), len(l.folders("long")), err)
	}

	for range 60 {
		l.now = l.now.Add(time.Hour)
		l.pass(c)
	}
	for _, id := range tenants {
		s, err := l.manifests.Read(t.Context(), id, 0)
		if err != nil || len(s.Blocks) > 0 || len(s.Removed) > 0 || len(l.folders(id)) > 0 {
			t.Errorf("tenant %s is left with %d blocks, %d folders, %d blocks to forget: %v", id, len(s.Blocks), len(l.folders(id)), len(s.Removed), err)
		}
	}
	if st := c.Status(); len(st.Last) != keptMerges || st.Last[0].Error != "" || st.Running != nil || len(st.Tenants) != 2 || st.Tenants[0].Debt != (merge.Debt{}) {
		t.Errorf("status %+v", st)
	}
}
