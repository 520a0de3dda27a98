package sweep

import (
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// A restored manifest may be older or newer than the restored blocks. It then lists blocks that do not exist,
// and their spans are in blocks that look like garbage: the unlisted outputs of later merges, or the removed
// inputs of earlier ones. The compactor keeps both kinds for a rebuild of the manifest.

// mergeSlack allows for the difference between the clocks that name a merge and its outputs.
const mergeSlack = time.Hour

// findFolder searches folders that are sorted by block.
func findFolder(sorted []Folder, b ulid.ULID) (f Folder, found bool) {
	i, found := slices.BinarySearchFunc(sorted, b, func(f Folder, b ulid.ULID) int { return f.Block.Compare(b) })
	if found {
		f = sorted[i]
	}
	return f, found
}

// BackUpTimes saves the times of a tenant's blocks for a rebuild of its manifest. It only logs a failure, because
// the sweep must still free a full disk. The next sweep tries again.
func (sw *Sweeper) BackUpTimes(ctx context.Context, s *manifest.State, sorted []Folder) {
	err := sw.Manifests.BackUpTimes(ctx, sw.ID, s, func(b ulid.ULID) bool {
		_, found := findFolder(sorted, b)
		return found
	})
	if err != nil && ctx.Err() == nil {
		sw.Logger.Warn("if the manifest is lost, some blocks will count as newer than they are", "tenant", sw.ID, "err", err)
	}
}

// noteLostBlocks reports whether the store lacks blocks that were in the manifest both before and after a
// listing. While it does, the removed blocks from which they may have been merged are not deleted.
func (sw *Sweeper) noteLostBlocks(before, after *manifest.State, sorted []Folder) bool {
	lost, newest := 0, ulid.ULID{}
	for _, e := range before.Blocks {
		f, _ := findFolder(sorted, e.ID)
		if !f.whole && after.Block(e.ID) != nil {
			lost, newest = lost+1, e.ID
		}
	}
	if lost > 0 {
		sw.Logger.Error("the manifest lists blocks that are not in the store: restore them, or run clew inspect manifest --rebuild --replace. Until then, other blocks that may hold their spans are kept",
			"tenant", sw.ID, "blocks", lost, "newest", newest)
	}
	mergedBefore := newest.Timestamp().Add(mergeSlack)
	sw.mu.Lock()
	defer sw.mu.Unlock()
	sw.inputsOfLost = map[ulid.ULID]bool{}
	for _, r := range after.Removed {
		f, _ := findFolder(sorted, r.ID)
		if lost > 0 && f.whole && r.Why == manifest.Merged && r.Job.Timestamp().Before(mergedBefore) {
			sw.inputsOfLost[r.ID] = true
		}
	}
	return lost > 0
}
