package compactor

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// orphanAge is how old the newest object of an unfinished block must be for the block to count as an
// orphan. A writer that resumes the block after that has to build it again.
const orphanAge = 6 * time.Hour

// nextSweep returns the delay before the next sweep: about 6 hours, or a minute if the last sweep failed.
func nextSweep(err error) time.Duration {
	if err != nil {
		return time.Minute
	}
	return 6*time.Hour + rand.N(time.Hour)
}

// sweep cleans up what crashes left behind. It is the only job that lists all objects of a store.
func (c *Compactor) sweep(ctx context.Context) error {
	ids, err := c.manifests.Tenants(ctx)
	if err != nil {
		return err
	}
	ids = slices.DeleteFunc(ids, func(id tenant.ID) bool { return !c.owns(id) || !c.recentlyActive(id) })
	err = eachTenant(ctx, ids, func(id tenant.ID) error { return c.sweepOne(ctx, id) })
	c.dropUploadsBefore(ctx, func(r storeclock.Reading) time.Time { return r.Due.Add(-orphanAge) })
	return err
}

// sweepOne sweeps one tenant.
func (c *Compactor) sweepOne(ctx context.Context, id tenant.ID) error {
	c.mu.Lock()
	w := c.state(id)
	w.sweeps++
	c.mu.Unlock()
	kept, err := c.sweepTenant(ctx, id)
	if err == nil {
		_, err = c.manifests.Sweep(ctx, id)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w.lastSweep, w.unlisted, w.sweeps = time.Now(), kept, w.sweeps-1
	if err != nil {
		w.lastActivity = w.lastSweep // makes the next sweep retry this tenant
	}
	unlisted := 0
	for id, w := range c.tenants {
		if w.unlisted > 0 && c.owns(id) {
			unlisted += w.unlisted
		}
	}
	c.m.unlisted.Set(float64(unlisted))
	return err
}

// dropUploads aborts all incomplete uploads of at least some age, whatever the machine's clock says.
func (c *Compactor) dropUploads(ctx context.Context, age time.Duration) {
	c.dropUploadsBefore(ctx, func(r storeclock.Reading) time.Time { return r.Store.Add(-age) })
}

// dropUploadsBefore aborts the incomplete uploads that began before a time. If the credentials do not allow that,
// the bucket's own lifecycle rule may still do it.
func (c *Compactor) dropUploadsBefore(ctx context.Context, before func(storeclock.Reading) time.Time) {
	u, ok := c.store.(backend.Uploads)
	if !ok {
		return
	}
	clock, err := c.clock.Read(ctx)
	var n int
	if err == nil {
		n, err = u.DropUploads(ctx, before(clock))
	}
	if err != nil {
		c.log.Warn("cannot abort incomplete uploads", "err", err)
	} else if n > 0 {
		c.log.Info("aborted incomplete uploads", "uploads", n)
	}
}

// folder is what a LIST request reveals about a block.
type folder struct {
	block  ulid.ULID
	newest time.Time
	whole  bool // the meta object, which is written last, exists
}

// sweepTenant aborts the blocks that are not in the manifest and that no writer is working on. It returns
// the number of such blocks that it keeps because they may hold the only copy of their spans.
func (c *Compactor) sweepTenant(ctx context.Context, id tenant.ID) (kept int, err error) {
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return 0, err
	}
	before := clock.Due.Add(-orphanAge)
	abandoned := func(f *folder) bool { return storeclock.Stamp(f.newest, f.block.Timestamp()).Before(before) }
	if c.store.Local() { // only this process writes to it, so earlier writers are gone
		if started := c.startByStoreClock(clock.Store); started.After(before) {
			before = started
		}
		abandoned = func(f *folder) bool { return f.newest.Before(before) }
	}
	if kept, err = c.sweepBlocks(ctx, id, abandoned); err != nil {
		return kept, err
	}
	s, err := c.readManifest(ctx, id)
	if err != nil {
		return kept, err
	}
	if err := traceindex.DeleteOrphans(ctx, c.store, id, before, usedByLargeIndexes(id, s)); err != nil {
		return kept, err
	}
	return kept, c.sweepTombstones(ctx, id, s, orZero(c.knownPolicy(id).Longest()), clock.Due)
}

// sweepBlocks is sweepTenant for the blocks. abandoned reports whether no writer is working on a block.
func (c *Compactor) sweepBlocks(ctx context.Context, id tenant.ID, abandoned func(*folder) bool) (kept int, err error) {
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return 0, err
	}
	earlier, err := c.readManifest(ctx, id)
	if err != nil {
		return 0, err
	}
	folders, err := c.folders(ctx, id)
	if err != nil {
		return 0, err
	}
	c.skipDeleted(id, earlier, folders)
	// Read the manifest after the LIST, so that it includes every block that was added before the LIST.
	s, err := c.manifests.Read(ctx, id, 0)
	if err != nil {
		return 0, err
	}
	c.backUpTimes(ctx, id, s, folders)
	hasLost := c.noteLostBlocks(id, earlier, s, folders)
	a, job, tenantDeleted := manifest.Abort{}, newJob(clock.Latest), deletion.StoredBefore(s.Tombstones)
	for _, f := range folders {
		if s.Block(f.block) != nil || s.WasRemoved(f.block) {
			continue
		}
		if !abandoned(&f) {
			c.mu.Lock()
			c.state(id).lastActivity = time.Now() // a writer is, or recently was, working on the block
			c.mu.Unlock()
			continue
		}
		if s.IsAborted(f.block) {
			c.deleteAgain(id, f.block)
			continue
		}
		// If the clocks disagree on whether the block belongs to a deleted tenant, it is neither deleted nor added.
		deleted := f.newest.UnixNano() <= tenantDeleted
		if f.whole && (!deleted || begunAfterDeletion(s, f.block)) {
			if m := c.meta(ctx, id, f.block); m == nil || !redundant(s, m) {
				if m == nil || deleted || !c.adopt(ctx, s, m, storeclock.Stamp(f.newest, m.Created)) {
					kept++
				}
				continue
			}
			if hasLost {
				kept++
				continue
			}
		}
		a.Blocks = append(a.Blocks, manifest.Removed{ID: f.block, Job: job})
	}
	if kept > 0 {
		c.log.Warn("blocks are missing from the manifest and may hold the only copy of their spans: clew inspect manifest --rebuild restores them", "tenant", id, "blocks", kept)
	}
	if len(a.Blocks) == 0 {
		return kept, nil
	}
	if _, err := c.manifests.Commit(ctx, id, a); errors.Is(err, manifest.ErrRefused) {
		return kept, nil // a block was added in the meantime; the next sweep handles the others
	} else if err != nil {
		return kept, err
	}
	c.m.orphans.Add(float64(len(a.Blocks)))
	c.log.Info("unfinished blocks are deleted", "tenant", id, "blocks", len(a.Blocks))
	return kept, nil
}

// begunAfterDeletion reports whether, by the machines' clocks, a block was begun well after the last request to
// delete its whole tenant.
func begunAfterDeletion(s *manifest.State, b ulid.ULID) bool {
	return !slices.ContainsFunc(s.Tombstones, func(t manifest.Tombstone) bool {
		return t.StoredBefore != 0 && b.Timestamp().Sub(t.ID.Timestamp()) < orphanAge
	})
}

// startByStoreClock returns this process's start time, adjusted to the store's current time. Without the
// adjustment, a store clock that is behind (for example, after it was set back) would make every new
// object look older than the process, and no long merge would ever finish.
func (c *Compactor) startByStoreClock(now time.Time) time.Time {
	if byStore := now.Add(storeclock.MaxSkew - time.Since(c.started)).Round(0); byStore.Before(c.started) {
		return byStore
	}
	return c.started
}

// folders lists the tenant's blocks that have objects in the store.
func (c *Compactor) folders(ctx context.Context, id tenant.ID) (out []folder, err error) {
	prefix := string(id) + "/blocks/"
	err = c.store.List(ctx, prefix, func(o backend.Object) error {
		name, object, _ := strings.Cut(strings.TrimPrefix(o.Key, prefix), "/")
		b, err := ulid.ParseStrict(name)
		if err != nil {
			return nil // not a block
		}
		if len(out) == 0 || out[len(out)-1].block != b {
			out = append(out, folder{block: b})
		}
		f := &out[len(out)-1]
		f.whole = f.whole || object == block.MetaObject
		if o.Modified.After(f.newest) {
			f.newest = o.Modified
		}
		return nil
	})
	return out, err
}

// meta returns a block's metadata, or nil if it cannot be read.
func (c *Compactor) meta(ctx context.Context, id tenant.ID, b ulid.ULID) *block.Meta {
	raw, _, err := c.store.Read(ctx, backend.BlockPrefix(id, b)+block.MetaObject, "")
	if err != nil {
		return nil
	}
	m, err := block.ParseMeta(raw)
	if err != nil {
		return nil
	}
	return m
}

// adopt adds to the manifest a block that an ingester wrote and whose portions are in no other block. Such
// a block exists if the ingester lost its disk before it could commit the block, or if an earlier version
// of Clew without manifests ran for a while.
func (c *Compactor) adopt(ctx context.Context, s *manifest.State, m *block.Meta, stored time.Time) bool {
	if len(m.Lineage) > 0 || len(m.Coverage) == 0 {
		return false
	}
	_, err := c.manifests.Commit(ctx, m.Tenant, manifest.Add{Block: manifest.NewEntry(m, stored), BegunAt: s.Version,
		Coverage: block.MergeCoverage(m.Coverage, m.Quarantined)})
	if err != nil {
		c.log.Error("cannot add a block that is missing from the manifest", "tenant", m.Tenant, "block", m.Block, "err", err)
		return false
	}
	c.log.Info("added a block that was missing from the manifest", "tenant", m.Tenant, "block", m.Block, "spans", m.Rows)
	return true
}

// redundant reports whether all data of a complete block is, or was, in blocks of the manifest: either its
// portions are covered, or it was merged from blocks that the manifest knows. Because sweeps delete only
// redundant blocks, no data is lost when a manifest is lost and recreated.
func redundant(s *manifest.State, m *block.Meta) bool {
	for _, input := range m.Lineage {
		if s.Block(input) == nil && !s.WasRemoved(input) {
			return false
		}
	}
	return len(m.Lineage) > 0 || len(m.Coverage) > 0 && s.CoversAll(block.MergeCoverage(m.Coverage, m.Quarantined))
}

// deleteAgain schedules another deletion of a block, for objects that were written after it was deleted.
func (c *Compactor) deleteAgain(id tenant.ID, b ulid.ULID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.state(id).removed[b]; g != nil {
		g.deleted = false
	}
}
