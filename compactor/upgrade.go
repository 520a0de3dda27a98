package compactor

import (
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// A block is outdated if it has an earlier format, or if its rollups were counted under other rules than
// its tenant has now. Queries must scan such a block for what it lacks. The compactor rewrites outdated
// blocks when it has nothing else to do, at a limited rate.

// firstFormatWithRules is the first block format that is worth a rewrite.
const firstFormatWithRules = 4

// outdatedBlocks returns a tenant's blocks that need a rewrite.
func (c *Compactor) outdatedBlocks(id tenant.ID, blocks *inventory.Inventory) []*manifest.Entry {
	format, rules := c.opts.Writes().Block, manifest.RulesChecksum(c.opts.Rules(id).ID())
	reader := block.MinReaderOf(format)
	return blocks.Select(func(e *manifest.Entry) bool {
		switch has := int(e.MinReader); {
		case has > block.FormatVersion():
			return false
		case has > reader: // a process of an earlier release may also hold the format back, but only for a while
			return c.opts.PinnedFormat == format && !e.NeedsThinningFormat()
		default:
			return format >= firstFormatWithRules && (has < reader || e.Rules != rules)
		}
	})
}

// TombstoneLifetime returns how long the tombstone of a tenant with some retention is kept at least. Unlike a
// block, a tombstone cannot be converted for an earlier release.
func TombstoneLifetime(retention time.Duration) time.Duration { return retention + tombstoneGrace }

// nextUpgrade returns the job that rewrites the newest of some outdated blocks, because the newest are
// queried most. It returns nil if there is none, or if the rate does not allow one yet.
func (c *Compactor) nextUpgrade(outdated []*manifest.Entry, excluded map[ulid.ULID]bool) []Job {
	if c.cfg.UpgradeRateBytes == 0 || c.now().Before(c.upgradeFrom) {
		return nil
	}
	var newest *manifest.Entry
	for _, e := range outdated {
		if !excluded[e.ID] && (newest == nil || e.Committed > newest.Committed) {
			newest = e
		}
	}
	if newest == nil {
		return nil
	}
	j := jobOf([]*manifest.Entry{newest}, newest.Level, uint64(c.cfg.BlockBytes))
	j.upgrade = true
	return []Job{j}
}

// chargeUpgrade delays the next upgrade by the time that this one takes at the allowed rate. The pause
// between two passes counts towards that time, so that small blocks do not each wait for a pass.
func (c *Compactor) chargeUpgrade(j *Job) {
	if earliest := c.now().Add(-c.cfg.Interval); c.upgradeFrom.Before(earliest) {
		c.upgradeFrom = earliest
	}
	c.upgradeFrom = c.upgradeFrom.Add(time.Duration(float64(j.Bytes) / float64(c.cfg.UpgradeRateBytes) * float64(time.Second)))
}

// setOutdated records how many of a tenant's blocks are outdated.
func (c *Compactor) setOutdated(id tenant.ID, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state(id).outdated = n
}

// outdated returns the number of outdated blocks of the tenants that this compactor owns.
func (c *Compactor) outdated() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.tenants {
		n += w.outdated
	}
	return n
}
