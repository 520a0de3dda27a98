package merge

import (
	"time"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/versions"
)

// A block is outdated if it has an earlier format, or if its rollups were counted under other rules than its tenant has
// now. Queries must scan such a block, and convert its counts of removed spans. A block of an earlier versions.Assembly
// is outdated too, because queries must check its rows and trees. The compactor rewrites outdated blocks when it
// has nothing else to do, at a limited rate. That is a merge with one input, so a crash leaves either block.

// UpgradeRate limits the rewrites of outdated blocks of all tenants together. Env.Working guards it.
type UpgradeRate struct {
	next time.Time // when the next upgrade may start
}

// outdatedBlocks returns a tenant's blocks that need a rewrite.
func (mg *Merger) outdatedBlocks(blocks *inventory.Inventory) []*manifest.Entry {
	rules := mg.Rules(mg.ID)
	checksum := manifest.RulesChecksum(rules.ID())
	return blocks.Select(func(e *manifest.Entry) bool {
		switch {
		case int(e.MinReader) > block.FormatVersion():
			return false
		case e.RollupsOnly(): // only rollups.Built.Converted can change it, and the tenant's settings have no part in that
			return int(e.Dialects) != rules.Dialects()
		case e.Assembly < versions.Assembly:
			return true
		}
		return e.Rules != checksum || int(e.Dialects) != rules.Dialects() // each format has its own checksum
	})
}

// NextUpgrade returns the job that rewrites the newest outdated block, because the newest are
// queried most. It returns nil if there is none, if the rate does not allow one yet, or if the cluster may not migrate.
func (mg *Merger) NextUpgrade(p *job.Pass) []plan.Job {
	if !mg.mayUpgrade() || mg.Config.UpgradeRateBytes == 0 || mg.Now().Before(mg.upgrades.next) {
		return nil
	}
	var newest *manifest.Entry
	for _, e := range mg.outdated {
		if !p.Exclude[e.ID] && (newest == nil || e.Committed > newest.Committed) {
			newest = e
		}
	}
	if newest == nil {
		return nil
	}
	j := plan.JobOf([]*manifest.Entry{newest}, newest.Level, uint64(mg.Config.BlockBytes))
	j.Upgrade = true
	return []plan.Job{j}
}

// mayUpgrade reports whether no member is of 0.6.0, and all count by one table of dialects. Compactors with different
// tables would undo each other's work.
func (mg *Merger) mayUpgrade() bool {
	written := mg.Writes()
	return written.MayMigrate() && written.Dialects == mg.Rules(mg.ID).Dialects()
}

// chargeUpgrade delays the next upgrade by the time that this one takes at the allowed rate. The pause
// between two passes counts towards that time, so that small blocks do not each wait for a pass.
func (mg *Merger) chargeUpgrade(j *plan.Job) {
	if earliest := mg.Now().Add(-mg.Config.Interval); mg.upgrades.next.Before(earliest) {
		mg.upgrades.next = earliest
	}
	mg.upgrades.next = mg.upgrades.next.Add(time.Duration(float64(j.Bytes) / float64(mg.Config.UpgradeRateBytes) * float64(time.Second)))
}
