package sweep

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// removedBlock tracks a block that was removed from the manifest or aborted.
type removedBlock struct {
	seen    time.Time // when it was first seen as removed, on the local clock, which also times queries
	deleted bool
}

// removedRetention is how long the manifest keeps a record of blocks whose objects are deleted. The record
// stops a writer that began a block before its removal from adding it afterwards. Processes may not live
// this long, so the time of the job that removed the block counts too. Dropping a record too early only
// means that such a block is built again.
const removedRetention = 24 * time.Hour

// DeleteDue deletes the objects of the aborted blocks, and of the removed blocks whose grace period has passed. It
// returns s or a newer manifest.
func (sw *Sweeper) DeleteDue(ctx context.Context, s *manifest.State) (_ *manifest.State, err error) {
	removed, aborted := sw.deletable(s)
	if len(removed) > 0 {
		// Reread the manifest, because the blocks may have been pinned in the meantime.
		if s, err = sw.Manifests.Read(ctx, sw.ID, 0); err != nil {
			return nil, err
		}
		removed, aborted = sw.deletable(s)
	}
	if err := sw.DeleteObjects(ctx, aborted); err != nil {
		return nil, err
	}
	sw.deleted(aborted)
	return s, sw.DeleteRemoved(ctx, removed)
}

// deletable returns the blocks whose objects can be deleted. An aborted block needs no grace period: it
// was never in the manifest, so no query reads it.
func (sw *Sweeper) deletable(s *manifest.State) (removed []manifest.Removed, aborted []ulid.ULID) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	known, now := sw.removed, sw.Now()
	see := func(b ulid.ULID) *removedBlock {
		g := known[b]
		if g == nil {
			g = &removedBlock{seen: now}
			known[b] = g
		}
		return g
	}
	for i := range s.Removed {
		r := &s.Removed[i]
		if g := see(r.ID); !g.deleted && now.Sub(g.seen) >= sw.Config.Grace && !s.IsPinned(r) && !sw.inputsOfLost[r.ID] {
			removed = append(removed, *r)
		}
	}
	for i := range s.Aborted {
		if b := s.Aborted[i].ID; !see(b).deleted {
			aborted = append(aborted, b)
		}
	}
	if len(known) > len(s.Removed)+len(s.Aborted) {
		maps.DeleteFunc(known, func(b ulid.ULID, _ *removedBlock) bool { return !s.WasRemoved(b) && !s.IsAborted(b) })
	}
	return removed, aborted
}

// skipDeleted records that those removed blocks of a manifest which a later listing does not show need no deletion.
// Otherwise a new owner would delete the blocks of a whole day again, which takes an hour for a large tenant.
func (sw *Sweeper) skipDeleted(s *manifest.State, listed []Folder) {
	slices.SortFunc(listed, func(a, b Folder) int { return a.Block.Compare(b.Block) })
	sw.mu.Lock()
	defer sw.mu.Unlock()
	known, now := sw.removed, sw.Now()
	for i := range s.Removed {
		b := s.Removed[i].ID
		if _, found := findFolder(listed, b); found {
			continue
		}
		if known[b] == nil {
			known[b] = &removedBlock{seen: now}
		}
		known[b].deleted = true
	}
}

// ExpiredRemovals returns the deleted blocks whose records the manifest no longer needs to keep.
func (sw *Sweeper) ExpiredRemovals(s *manifest.State, now time.Time) (out []ulid.ULID) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	known, seenBefore, jobsBefore := sw.removed, sw.Now().Add(-removedRetention), now.Add(-removedRetention).UnixMilli()
	for _, list := range [][]manifest.Removed{s.Removed, s.Aborted} {
		for i := range list {
			r := &list[i]
			if g := known[r.ID]; g != nil && g.deleted && (!g.seen.After(seenBefore) || int64(r.Job.Time()) <= jobsBefore) {
				out = append(out, r.ID)
			}
		}
	}
	return out
}

// DeleteRemoved deletes blocks that were in the manifest. It deletes their meta objects first, so that a
// partly deleted block never looks complete.
func (sw *Sweeper) DeleteRemoved(ctx context.Context, blocks []manifest.Removed) error {
	var metas [][]string // each is deleted before the next
	var rest []string
	p := sw.policy.Known()
	// A rebuild recognizes the ancestors of a thinned block only through that block, so they must go first. They
	// have left the manifest in earlier versions.
	inOrder := p.Shortest() < p.Longest()
	blocks = slices.SortedFunc(slices.Values(blocks), func(a, b manifest.Removed) int { return cmp.Or(cmp.Compare(a.Version, b.Version), a.ID.Compare(b.ID)) })
	for i := range blocks {
		if i == 0 || inOrder && blocks[i].Version != blocks[i-1].Version {
			metas = append(metas, nil)
		}
		for _, o := range blocks[i].Objects() {
			if key := backend.BlockPrefix(sw.ID, blocks[i].ID) + o; o == block.MetaObject {
				metas[len(metas)-1] = append(metas[len(metas)-1], key)
			} else {
				rest = append(rest, key)
			}
		}
	}
	if len(blocks) == 0 {
		return nil
	}
	failpoint.Reach("delete-metas")
	for _, some := range metas {
		if err := sw.Store.Delete(ctx, some...); err != nil {
			return err
		}
	}
	failpoint.Reach("delete-objects")
	if err := sw.Store.Delete(ctx, rest...); err != nil {
		return err
	}
	failpoint.Reach("deleted")
	ids := make([]ulid.ULID, len(blocks))
	for i := range blocks {
		ids[i] = blocks[i].ID
	}
	sw.deleted(ids)
	return nil
}

func (sw *Sweeper) deleted(blocks []ulid.ULID) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	for _, b := range blocks {
		if g := sw.removed[b]; g != nil {
			g.deleted = true
		}
	}
	sw.Metrics.Deleted.Add(float64(len(blocks)))
}

// IsDeleted reports whether this process has deleted the objects of a removed block.
func (sw *Sweeper) IsDeleted(b ulid.ULID) bool {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	r := sw.removed[b]
	return r != nil && r.deleted
}
