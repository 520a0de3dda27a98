package compactor

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestQuietTenantsTakeTurns checks that a pass visits few of many quiet tenants, that each has its turn in time, and
// that a changed tenant is in every pass.
func TestQuietTenantsTakeTurns(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const tenants = 10 * quietPerPass
		store := &backendtest.Memory{}
		c := newLab(t, store, 34).watched(store, new(atomic.Int64))
		c.env.Config.Interval = DefaultConfig().Interval
		for i := range tenants {
			id := tenant.ID(fmt.Sprint("t", i))
			if _, err := c.env.Manifests.Commit(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			if _, err := c.tenant(id).Manifest(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		inTurns := c.inTurns()
		if due, _ := inTurns(t.Context()); len(due) != tenants {
			t.Errorf("%d of %d new tenants are due", len(due), tenants)
		}
		time.Sleep(rotateAfter + time.Second)
		c.ManifestChanged("t7")
		visits, passes := map[tenant.ID]int{}, int(maxRotation/c.env.Config.Interval)
		for range passes {
			due, _ := inTurns(t.Context())
			if len(due) > tenants/3 {
				t.Fatalf("a pass visits %d of %d quiet tenants", len(due), tenants)
			}
			for _, visited := range due {
				visits[visited.ID]++
			}
		}
		if len(visits) != tenants || visits["t7"] != passes {
			t.Errorf("%d passes visit %d of %d tenants, and the changed one %d times", passes, len(visits), tenants, visits["t7"])
		}
	})
}
