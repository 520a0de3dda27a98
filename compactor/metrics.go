package compactor

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/compactor/merge"
)

// registerGauges registers the gauges that are computed when they are read. job.Metrics has the other metrics.
func (c *Compactor) registerGauges() {
	f := promauto.With(c.env.Registerer)
	gauge := func(name, help string, of func() float64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_compactor_" + name, Help: help}, of)
	}
	gauge("debt_blocks", "Compaction backlog: blocks that are waiting to be merged.", func() float64 { return float64(c.backlog().Debt.Blocks) })
	gauge("debt_bytes", "Compaction backlog: bytes of the blocks that are waiting to be merged.", func() float64 { return float64(c.backlog().Debt.Bytes) })
	gauge("debt_seconds", "The longest time for which any tenant has continuously had a compaction backlog.", func() float64 { return c.debtAge().Seconds() })
	gauge("outdated_blocks", "Blocks that are waiting to be rewritten in the current format, with the current dialects, or under their tenant's current operation patterns and weight attribute.", func() float64 { return float64(c.backlog().Outdated) })
	gauge("retention_rules_invalid", "1 if the file of retention rules cannot be read or is invalid. The previous rules then still apply.", func() float64 {
		if c.env.RulesFile.Err() != nil {
			return 1
		}
		return 0
	})
	gauge("ignored_size_limits", "Byte limits that are ignored, because they are below 1 MiB and have no unit.", func() float64 { return float64(len(c.env.Config.IgnoredLimits())) })
	gauge("clock_offset_seconds", "How far the store's clock is ahead of this machine's. Data expires only when it is due by both.", func() float64 { return c.env.Clock.Offset().Seconds() })
	gauge("clock_jump_seconds", "Time by which the clock of a local store has jumped ahead, or for which Clew was not running, while it does not count toward retention yet.", func() float64 { return c.clockJump().Seconds() })
	gauge("damaged_blocks", "Blocks that are excluded from merges because they cannot be read.", func() float64 { return float64(len(c.damaged())) })
	gauge("unlisted_blocks", "Complete blocks that are missing from the manifest and may hold the only copy of their spans.", func() float64 { return float64(c.unlisted()) })
}

// clockJump returns the longest jump of the clock that does not count toward the retention of some tenant.
func (c *Compactor) clockJump() time.Duration {
	longest := c.env.Clock.Jump()
	for _, t := range c.seenTenants() {
		longest = max(longest, t.policy.UnconfirmedJump())
	}
	return longest
}

// backlog returns the backlog of all tenants together. Its Since is that of the longest wait.
func (c *Compactor) backlog() (sum merge.Backlog) {
	for _, t := range c.seenTenants() {
		b := t.merger.Backlog()
		sum.Debt.Blocks += b.Debt.Blocks
		sum.Debt.Bytes += b.Debt.Bytes
		sum.Outdated += b.Outdated
		if sum.Since.IsZero() || !b.Since.IsZero() && b.Since.Before(sum.Since) {
			sum.Since = b.Since
		}
	}
	return sum
}

// debtAge returns the longest time for which any tenant has continuously had pending merges.
func (c *Compactor) debtAge() time.Duration {
	since := c.backlog().Since
	if since.IsZero() {
		return 0
	}
	return max(c.env.Now().Sub(since), 0)
}

// unlisted returns the blocks of this compactor's tenants that the last sweeps have kept.
func (c *Compactor) unlisted() (blocks int) {
	for _, t := range c.seenTenants() {
		if kept := t.sweeper.Last().Unlisted; kept > 0 && t.Owned() {
			blocks += kept
		}
	}
	return blocks
}

// reportDeletions updates the gauges of open and overdue deletions.
func (c *Compactor) reportDeletions(context.Context) error {
	var open, overdue int
	for _, t := range c.seenTenants() {
		own, late := t.purger.Report()
		open += own
		overdue += late
	}
	c.env.Metrics.OpenDeletions.Set(float64(open))
	c.env.Metrics.OverdueDeletions.Set(float64(overdue))
	return nil
}
