package compactor

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// The work for a quiet tenant comes only from the passing of time, such as the expiry of a block. If there are
// many, each pass of a job visits a share of them: about quietPerPass, but all within maxRotation. That must be
// well below the 5 minutes after which a tenant's limits are forgotten, or every visit would read them again.
const quietPerPass, maxRotation = 100, 2 * time.Minute

// rotateAfter is how long a tenant's manifest must be unchanged before the tenant is visited in turns.
const rotateAfter = 10 * time.Minute

// turns counts the passes of each job. Only the job's own goroutine uses its counter.
type turns struct{ merge, retire, index, compare, correct uint64 }

var turnSeed = maphash.MakeSeed()

// dueTenants returns the tenants that a pass of a job visits: the active ones, and the quiet ones whose turn it is.
func (c *Compactor) dueTenants(pass *uint64) []tenant.ID {
	all := c.knownTenants()
	if *pass++; len(all) <= quietPerPass {
		return all
	}
	quiet, now := map[tenant.ID]bool{}, c.now()
	c.manifests.Each(func(id tenant.ID, s *manifest.State) {
		c.mu.Lock()
		defer c.mu.Unlock()
		w := c.tenants[id]
		if w != nil && w.version == s.Version && len(s.Tombstones) == 0 && w.debt.Blocks+w.outdated == 0 &&
			now.Sub(w.changed) > rotateAfter && time.Since(w.notified) > rotateAfter {
			quiet[id] = true
		}
	})
	// The number of shares is a power of two, so that no tenant's turn is put off again and again when it changes.
	shares := uint64(1)
	for uint64(len(quiet)) > shares*quietPerPass && 2*time.Duration(shares)*c.cfg.Interval <= maxRotation {
		shares *= 2
	}
	return slices.DeleteFunc(all, func(id tenant.ID) bool { return quiet[id] && (maphash.String(turnSeed, string(id))+*pass)%shares != 0 })
}
