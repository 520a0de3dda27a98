package merge

import (
	"time"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// A block is outdated if it has an earlier format, or if its rollups were counted under other rules than
// its tenant has now. Queries must scan such a block for what it lacks. The compactor rewrites outdated
// blocks when it has nothing else to do, at a limited rate.

// firstFormatWithRules is the first block format that is worth a rewrite.
const firstFormatWithRules = 4

// UpgradeRate limits the rewrites of outdated blocks of all tenants together. Env.Working guards it.
type UpgradeRate struct {
	next time.Time // when the next upgrade may start
}

// outdatedBlocks returns a tenant's blocks that need a rewrite.
func (mg *Merger) outdatedBlocks(blocks *inventory.Inventory) []*manifest.Entry {
	format := mg.Writes().Block
	rules := mg.Rules(mg.ID).ForFormat(format)
	reader := block.MinReaderOf(format)
	checksum := manifest.RulesChecksum(rules.ID())
	newestDialects := mg.NewestDialects()
	return blocks.Select(func(e *manifest.Entry) bool {
		has := int(e.MinReader)
		dialects := int(e.Dialects)
		switch {
		case has > block.FormatVersion():
			return false
		case has > reader: // a process of an earlier release may also hold the format back, but only for a while
			return mg.PinnedFormat == format && (!e.NeedsThinningFormat() || has > job.FirstFormatWithThinning)
		case e.RollupsOnly(): // its spans cannot be counted again
			return false
		case dialects > rules.Dialects(): // the cluster returns to that version, unless all processes that know it have gone
			return dialects > newestDialects
		case dialects < rules.Dialects():
			return true
		default:
			return format >= firstFormatWithRules && (has < reader || e.Rules != checksum)
		}
	})
}

// NextUpgrade returns the job that rewrites the newest outdated block, because the newest are
// queried most. It returns nil if there is none, or if the rate does not allow one yet.
func (mg *Merger) NextUpgrade(p *job.Pass) []plan.Job {
	if mg.Config.UpgradeRateBytes == 0 || mg.Now().Before(mg.upgrades.next) {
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

// chargeUpgrade delays the next upgrade by the time that this one takes at the allowed rate. The pause
// between two passes counts towards that time, so that small blocks do not each wait for a pass.
func (mg *Merger) chargeUpgrade(j *plan.Job) {
	if earliest := mg.Now().Add(-mg.Config.Interval); mg.upgrades.next.Before(earliest) {
		mg.upgrades.next = earliest
	}
	mg.upgrades.next = mg.upgrades.next.Add(time.Duration(float64(j.Bytes) / float64(mg.Config.UpgradeRateBytes) * float64(time.Second)))
}
