package compactor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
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

// Records are dropped when they are 1/forgetShare of all, so that a large tenant's manifest is not written for a
// few of them.
const forgetShare = 100

func (c *Compactor) retireAll(ctx context.Context) error {
	own := slices.DeleteFunc(c.dueTenants(&c.turns.retire), func(id tenant.ID) bool {
		if c.owns(id) {
			return false
		}
		c.m.forget(id) // the owner exports the tenant's gauges
		return true
	})
	err := eachTenant(ctx, own, func(id tenant.ID) error { return c.retire(ctx, id) })
	if c.opts.Disk != nil { // the limit of the disk concerns all tenants together
		own = slices.DeleteFunc(c.knownTenants(), func(id tenant.ID) bool { return !c.owns(id) })
	}
	return cmp.Or(err, c.retireBySize(ctx, own))
}

// retire deletes the objects of blocks whose grace period has passed, and then removes expired blocks from
// the tenant's manifest. The order matters: on a full disk, the manifest can be written only after space
// is freed.
func (c *Compactor) retire(ctx context.Context, id tenant.ID) error {
	s, err := c.readManifest(ctx, id)
	if err != nil {
		return err
	}
	removed, aborted := c.deletable(id, s)
	if len(removed) > 0 {
		// Reread the manifest, because the blocks may have been pinned in the meantime.
		if s, err = c.manifests.Read(ctx, id, 0); err != nil {
			return err
		}
		removed, aborted = c.deletable(id, s)
	}
	if err := c.deleteAll(ctx, id, aborted); err != nil {
		return err
	}
	if err := c.deleteRemoved(ctx, id, removed); err != nil {
		return err
	}
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return err
	}
	policy, err := c.policy(ctx, id, s, clock)
	if err != nil {
		return err
	}
	longest := orZero(policy.Longest()) // until then, thinning removes what ends earlier
	ops := c.expiredTombstones(ctx, id, s, longest, clock.Due)
	if forget := c.expiredRemovals(id, s, clock.Due); len(forget) > len(s.Removed)/forgetShare {
		ops = append(ops, manifest.Forget{Blocks: forget})
	}
	var old []ulid.ULID
	if clock.Settled {
		old = expired(c.inventoryOf(id, s), longest, clock.Due)
	}
	if len(old) > 0 {
		if err := c.keepArchivedOfExpired(ctx, id, s, old); err != nil {
			return err
		}
		ops = append(ops, manifest.Expire{Job: newJob(clock.Latest), Blocks: old})
	}
	if len(ops) > 0 {
		if s, err = c.manifests.Commit(ctx, id, ops...); err != nil {
			return err
		}
	}
	if len(old) > 0 {
		c.m.expired.Add(float64(len(old)))
		c.log.Info("blocks have expired", "tenant", id, "blocks", len(old), "retention", longest)
	}
	c.m.stored(id, c.inventoryOf(id, s).Totals())
	return nil
}

// newJob returns an ID that records the time of a manifest change.
func newJob(now time.Time) ulid.ULID {
	return ulid.MustNew(ulid.Timestamp(now), ulid.DefaultEntropy())
}

// expired returns the blocks whose data was all stored longer ago than the retention. Blocks expire on the
// hour, so that the manifest changes rarely.
func expired(blocks *inventory.Inventory, retention time.Duration, now time.Time) []ulid.ULID {
	if retention == 0 {
		return nil
	}
	before := now.Add(-retention).Truncate(time.Hour).UnixNano()
	return idsOf(blocks.Select(func(e *manifest.Entry) bool { return e.Committed < before }))
}

// deletable returns the blocks whose objects can be deleted. An aborted block needs no grace period: it
// was never in the manifest, so no query reads it.
func (c *Compactor) deletable(id tenant.ID, s *manifest.State) (removed []manifest.Removed, aborted []ulid.ULID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, now := c.state(id).removed, c.now()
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
		if g := see(r.ID); !g.deleted && now.Sub(g.seen) >= c.cfg.Grace && !s.IsPinned(r) && !c.state(id).inputsOfLost[r.ID] {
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
func (c *Compactor) skipDeleted(id tenant.ID, s *manifest.State, listed []folder) {
	slices.SortFunc(listed, func(a, b folder) int { return a.block.Compare(b.block) })
	c.mu.Lock()
	defer c.mu.Unlock()
	known, now := c.state(id).removed, c.now()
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

// expiredRemovals returns the deleted blocks whose records the manifest no longer needs to keep.
func (c *Compactor) expiredRemovals(id tenant.ID, s *manifest.State, now time.Time) (out []ulid.ULID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, seenBefore, jobsBefore := c.state(id).removed, c.now().Add(-removedRetention), now.Add(-removedRetention).UnixMilli()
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

// deleteRemoved deletes blocks that were in the manifest. It deletes their meta objects first, so that a
// partly deleted block never looks complete.
func (c *Compactor) deleteRemoved(ctx context.Context, id tenant.ID, blocks []manifest.Removed) error {
	var metas [][]string // each is deleted before the next
	var rest []string
	p := c.knownPolicy(id)
	// A rebuild recognizes the ancestors of a thinned block only through that block, so they must go first. They
	// have left the manifest in earlier versions.
	inOrder := p.Shortest() < p.Longest()
	blocks = slices.SortedFunc(slices.Values(blocks), func(a, b manifest.Removed) int { return cmp.Or(cmp.Compare(a.Version, b.Version), a.ID.Compare(b.ID)) })
	for i := range blocks {
		if i == 0 || inOrder && blocks[i].Version != blocks[i-1].Version {
			metas = append(metas, nil)
		}
		for _, o := range blocks[i].Objects() {
			if key := backend.BlockPrefix(id, blocks[i].ID) + o; o == block.MetaObject {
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
		if err := c.store.Delete(ctx, some...); err != nil {
			return err
		}
	}
	failpoint.Reach("delete-objects")
	if err := c.store.Delete(ctx, rest...); err != nil {
		return err
	}
	failpoint.Reach("deleted")
	ids := make([]ulid.ULID, len(blocks))
	for i := range blocks {
		ids[i] = blocks[i].ID
	}
	c.deleted(id, ids)
	return nil
}

// deleteAll deletes all objects of blocks that are not in the manifest and never will be.
func (c *Compactor) deleteAll(ctx context.Context, id tenant.ID, blocks []ulid.ULID) error {
	err := c.deleteObjects(ctx, id, blocks)
	if err == nil {
		c.deleted(id, blocks)
	}
	return err
}

// objectsOf lists the keys of a block's objects.
func (c *Compactor) objectsOf(ctx context.Context, id tenant.ID, b ulid.ULID) (keys []string, err error) {
	err = c.store.List(ctx, backend.BlockPrefix(id, b), func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	return keys, err
}

func (c *Compactor) deleteObjects(ctx context.Context, id tenant.ID, blocks []ulid.ULID) error {
	for _, b := range blocks {
		keys, err := c.objectsOf(ctx, id, b)
		if err == nil && len(keys) > 0 {
			err = c.store.Delete(ctx, keys...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Compactor) deleted(id tenant.ID, blocks []ulid.ULID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range blocks {
		if g := c.state(id).removed[b]; g != nil {
			g.deleted = true
		}
	}
	c.m.deleted.Add(float64(len(blocks)))
}
