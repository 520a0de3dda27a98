package compactor

import (
	"time"

	"github.com/oklog/ulid/v2"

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
func (c *Compactor) outdatedBlocks(id tenant.ID, s *manifest.State) (list []*manifest.Entry) {
	format, rules := c.opts.Writes().Block, manifest.RulesChecksum(c.opts.Rules(id).ID())
	reader := block.MinReaderOf(format)
	for _, e := range s.Blocks {
		var outdated bool
		switch has := int(e.MinReader); {
		case has > block.FormatVersion():
		case has > reader: // a process of an earlier release may also hold the format back, but only for a while
			outdated = c.opts.PinnedFormat == format && !needsThinningFormat(e)
		case format >= firstFormatWithRules:
			outdated = has < reader || e.Rules != rules
		}
		if outdated {
			list = append(list, e)
		}
	}
	return list
}

// nextUpgrade returns the job that rewrites the newest of some outdated blocks, because the newest are
// queried most. It returns nil if there is none, or if the rate does not allow one yet.
func (c *Compactor) nextUpgrade(outdated []*manifest.Entry, excluded map[ulid.ULID]bool) *Job {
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
	return &j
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
