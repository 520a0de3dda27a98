package thin

import (
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

// Thinned blocks are small, and are merged by day and by month like other small blocks. Only blocks that the
// rules treat alike are merged, so each block keeps a single weight.

const (
	// rollupBlockBytes replaces compactor.block_bytes for blocks without rows, which a merge holds in memory.
	rollupBlockBytes = 32 << 20
	// thinningLag is how long after a rule has ended for an hour its last blocks are thinned.
	thinningLag = 3 * time.Hour
)

// lane is what thinned blocks must have in common to be merged.
type lane struct {
	share, weight, policy uint32
	at, until             time.Duration
	rollupsOnly           bool
}

// planThinned returns the merges of the blocks that retention rules have judged.
func planThinned(blocks *inventory.Inventory, p *retention.Policy, l plan.Limits) (jobs []plan.Job) {
	lanes, schedule := map[lane][]*manifest.Entry{}, p.Schedule()
	mayMerge := func(e *manifest.Entry) bool {
		return e.Thinning != nil && !e.Thinning.Waiting && (e.Level < manifest.HourLevel || e.DataBytes < l.BlockBytes/4)
	}
	for _, e := range blocks.Select(mayMerge) {
		t := e.Thinning
		k := lane{t.Share, t.Weight, t.Policy, t.At, schedule.Until(e), e.RollupsOnly()}
		lanes[k] = append(lanes[k], e)
	}
	for k, blocks := range lanes {
		// A period is over when its last hour has been thinned.
		own := plan.Limits{Now: l.Now.Add(-k.at - thinningLag), Retention: job.OrZero(k.until), BlockBytes: l.BlockBytes, Exclude: l.Exclude}
		if k.rollupsOnly {
			own.BlockBytes = min(own.BlockBytes, rollupBlockBytes)
		}
		jobs = append(jobs, plan.Blocks(blocks, own)...)
	}
	slices.SortFunc(jobs, func(a, b plan.Job) int { return plan.ByAge(a.Inputs[0], b.Inputs[0]) })
	return jobs
}

// firstFormatWithThinning is the first block format that can record a thinning.
const firstFormatWithThinning = 4

// Restore copies thinning records from meta.json into the manifest entries that an earlier release has
// rewritten without them. It reports whether the manifest has changed.
func (th *Thinner) Restore(ctx context.Context, blocks *inventory.Inventory) (bool, error) {
	restored, checked := manifest.Judge{}, map[ulid.ULID]bool{}
	mayLackRecord := func(e *manifest.Entry) bool {
		return e.Rules == 0 && e.Thinning == nil && e.MinReader >= firstFormatWithThinning && int(e.MinReader) <= block.FormatVersion()
	}
	for _, e := range blocks.Select(mayLackRecord) {
		checked[e.ID] = true
		if th.neverThinned[e.ID] {
			continue
		}
		m, err := th.ReadMeta(ctx, e.ID)
		if err != nil && !job.IsDamage(err) {
			return false, err
		} else if err == nil && m.Thinning != nil {
			restored[e.ID], checked[e.ID] = m.Thinning, false
		}
	}
	th.neverThinned = checked
	if len(restored) == 0 {
		return false, nil
	}
	_, err := th.Manifests.Commit(ctx, th.ID, restored)
	return err == nil, err
}
