package compactor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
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
func planThinned(blocks *inventory.Inventory, p *retention.Policy, l Limits) (jobs []Job) {
	lanes, schedule := map[lane][]*manifest.Entry{}, p.Schedule()
	mayMerge := func(e *manifest.Entry) bool {
		return e.Thinning != nil && !e.Thinning.Waiting && (e.Level < hour.level || e.DataBytes < l.BlockBytes/4)
	}
	for _, e := range blocks.Select(mayMerge) {
		t := e.Thinning
		k := lane{t.Share, t.Weight, t.Policy, t.At, schedule.Until(e), e.RollupsOnly()}
		lanes[k] = append(lanes[k], e)
	}
	for k, blocks := range lanes {
		// A period is over when its last hour has been thinned.
		own := Limits{Now: l.Now.Add(-k.at - thinningLag), Retention: orZero(k.until), BlockBytes: l.BlockBytes, Exclude: l.Exclude}
		if k.rollupsOnly {
			own.BlockBytes = min(own.BlockBytes, rollupBlockBytes)
		}
		jobs = append(jobs, planBlocks(blocks, own)...)
	}
	slices.SortFunc(jobs, func(a, b Job) int { return byAge(a.Inputs[0], b.Inputs[0]) })
	return jobs
}

// keepThinning has a merge pass on what retention rules have decided for its inputs. o must have an Origin.
func keepThinning(o *block.MergeOptions, inputs []*manifest.Entry, job ulid.ULID) error {
	first := inputs[0]
	for _, e := range inputs {
		if e.Share() != first.Share() || e.Weight() != first.Weight() || e.RollupsOnly() != first.RollupsOnly() {
			return fmt.Errorf("blocks %s and %s cannot be merged: retention rules have thinned them differently", first.ID, e.ID)
		}
	}
	if first.NeedsThinningFormat() {
		o.Format = max(o.Format, firstFormatWithThinning)
	}
	if first.Thinning == nil || o.Format < firstFormatWithThinning {
		return nil
	}
	t := *first.Thinning
	t.Kept = nil
	for _, e := range inputs {
		for _, k := range retention.KeptIn(e) {
			t.Kept = retention.AddKept(t.Kept, k)
		}
	}
	o.Thinning = &t
	if first.RollupsOnly() {
		o.Origin.Job = job
	}
	return nil
}

// restoreThinning copies thinning records from meta.json into the manifest entries that an earlier release has
// rewritten without them. It reports whether the manifest has changed.
func (c *Compactor) restoreThinning(ctx context.Context, id tenant.ID, blocks *inventory.Inventory) (bool, error) {
	c.mu.Lock()
	w := c.state(id)
	c.mu.Unlock()
	restored, checked := manifest.Judge{}, map[ulid.ULID]bool{}
	mayLackRecord := func(e *manifest.Entry) bool {
		return e.Rules == 0 && e.Thinning == nil && e.MinReader >= firstFormatWithThinning && int(e.MinReader) <= block.FormatVersion()
	}
	for _, e := range blocks.Select(mayLackRecord) {
		if checked[e.ID] = true; w.neverThinned[e.ID] {
			continue
		}
		m, err := c.readMeta(ctx, id, e.ID)
		if err != nil && !isDamage(err) {
			return false, err
		} else if err == nil && m.Thinning != nil {
			restored[e.ID], checked[e.ID] = m.Thinning, false
		}
	}
	if w.neverThinned = checked; len(restored) == 0 {
		return false, nil
	}
	_, err := c.manifests.Commit(ctx, id, restored)
	return err == nil, err
}
