package compactor

import (
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// A restored manifest may be older or newer than the restored blocks. It then lists blocks that do not exist,
// and their spans are in blocks that look like garbage: the unlisted outputs of later merges, or the removed
// inputs of earlier ones. The compactor keeps both kinds for a rebuild of the manifest.

// mergeSlack allows for the difference between the clocks that name a merge and its outputs.
const mergeSlack = time.Hour

// findFolder searches folders that are sorted by block.
func findFolder(sorted []folder, b ulid.ULID) (f folder, found bool) {
	i, found := slices.BinarySearchFunc(sorted, b, func(f folder, b ulid.ULID) int { return f.block.Compare(b) })
	if found {
		f = sorted[i]
	}
	return f, found
}

// backUpTimes saves the times of a tenant's blocks for a rebuild of its manifest. It only logs a failure, because
// the sweep must still free a full disk. The next sweep tries again.
func (c *Compactor) backUpTimes(ctx context.Context, id tenant.ID, s *manifest.State, sorted []folder) {
	err := c.manifests.BackUpTimes(ctx, id, s, func(b ulid.ULID) bool {
		_, found := findFolder(sorted, b)
		return found
	})
	if err != nil && ctx.Err() == nil {
		c.log.Warn("if the manifest is lost, some blocks will count as newer than they are", "tenant", id, "err", err)
	}
}

// noteLostBlocks reports whether the store lacks blocks that were in the manifest both before and after a
// listing. While it does, the removed blocks from which they may have been merged are not deleted.
func (c *Compactor) noteLostBlocks(id tenant.ID, before, after *manifest.State, sorted []folder) bool {
	lost, newest := 0, ulid.ULID{}
	for _, e := range before.Blocks {
		f, _ := findFolder(sorted, e.ID)
		if !f.whole && after.Block(e.ID) != nil {
			lost, newest = lost+1, e.ID
		}
	}
	if lost > 0 {
		c.log.Error("the manifest lists blocks that are not in the store: restore them, or run clew inspect manifest --rebuild --replace. Until then, other blocks that may hold their spans are kept",
			"tenant", id, "blocks", lost, "newest", newest)
	}
	mergedBefore := newest.Timestamp().Add(mergeSlack)
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.inputsOfLost = map[ulid.ULID]bool{}
	for _, r := range after.Removed {
		f, _ := findFolder(sorted, r.ID)
		if lost > 0 && f.whole && r.Why == manifest.Merged && r.Job.Timestamp().Before(mergedBefore) {
			w.inputsOfLost[r.ID] = true
		}
	}
	return lost > 0
}
