package replicate

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestSmallTenant checks that a low-volume tenant has one builder on every distributor, and that tenants
// get different builders. A high-volume tenant uses all builders until its volume falls again.
func TestSmallTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, DefaultConfig(), 6, 3)
		c.cfg.SmallTenantBytes = DefaultConfig().SmallTenantBytes
		other := New(c.cfg, c.to, Options{Logger: logger(t)}) // another distributor
		traces := randomTraces(t, 500)                        // most builders have a sixteenth of the ring, and each is to get one
		builders := func(of tenant.ID) map[portion.Identity]bool {
			out := map[portion.Identity]bool{}
			for _, r := range []*Replicator{c.Replicator, other} {
				plan, err := r.Plan(of)
				if err != nil {
					t.Fatal(err)
				}
				for _, id := range traces {
					out[plan.Portion(plan.GroupOf()(id)).Stream.Builder] = true
				}
			}
			return out
		}
		all := map[portion.Identity]bool{}
		for n := range 60 {
			one := builders(tenant.ID(fmt.Sprint("tenant-", n)))
			if len(one) != 1 {
				t.Errorf("a tenant that sends nothing has %d builders", len(one))
			}
			for id := range one {
				all[id] = true
			}
		}
		if len(all) < 3 {
			t.Errorf("60 small tenants share %d of 6 builders", len(all))
		}
		much := int(c.cfg.SmallTenantBytes)
		c.countVolume("a", much-1)
		if n := len(builders("a")); n != 1 {
			t.Errorf("a small tenant has %d builders", n)
		}
		c.countVolume("a", 1)
		if n := len(builders("a")); n != 6 {
			t.Errorf("a large tenant has %d builders of 6", n)
		}
		time.Sleep(volumeWindow + time.Second)
		c.countVolume("a", 1)
		if n := len(builders("a")); n != 6 {
			t.Errorf("a tenant that was large has %d builders of 6", n)
		}
		time.Sleep(volumeWindow + time.Second)
		if n := len(builders("a")); n != 1 {
			t.Errorf("a tenant that is small again has %d builders", n)
		}
	})
}
