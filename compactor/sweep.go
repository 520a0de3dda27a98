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
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/traceindex"
)

// orphanAge is the age of the newest object of an unfinished block from which on it is taken
// for an orphan. Whoever goes on with it all the same has to build it again.
const orphanAge = 6 * time.Hour

// nextSweep is after 6 hours or so, or soon if the last one failed.
func nextSweep(err error) time.Duration {
	if err != nil {
		return time.Minute
	}
	return 6*time.Hour + rand.N(time.Hour)
}

// sweep looks for what crashes left. Nothing else lists the objects of a store.
func (c *Compactor) sweep(ctx context.Context) error {
	ids, err := c.lists.Tenants(ctx)
	if err != nil {
		return err
	}
	ids = slices.DeleteFunc(ids, func(id tenant.ID) bool { return !c.owns(id) || !c.recentlyActive(id) })
	err = eachTenant(ctx, ids, func(id tenant.ID) error { return c.sweepOne(ctx, id) })
	c.dropUploads(ctx)
	return err
}

// sweepOne does so for one tenant.
func (c *Compactor) sweepOne(ctx context.Context, id tenant.ID) error {
	kept, err := c.sweepTenant(ctx, id)
	if err == nil {
		_, err = c.lists.Sweep(ctx, id)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.lastSweep, w.unlisted = time.Now(), kept
	if err != nil {
		w.lastActivity = w.lastSweep // the next sweep tries it again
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

// dropUploads frees what uploads take that were cut short. Where the credentials do
// not allow it the bucket's own rule may.
func (c *Compactor) dropUploads(ctx context.Context) {
	u, ok := c.store.(backend.Uploads)
	if !ok {
		return
	}
	now, _, err := c.clock.now(ctx)
	var n int
	if err == nil {
		n, err = u.DropUploads(ctx, now.Add(-orphanAge))
	}
	if err != nil {
		c.log.Warn("uploads that were cut short are not given up", "err", err)
	} else if n > 0 {
		c.log.Info("uploads that were cut short are given up", "uploads", n)
	}
}

// folder is what a LIST tells of a block.
type folder struct {
	block  ulid.ULID
	newest time.Time
	whole  bool // has its last object
}

// sweepTenant gives up the blocks that no list has and nobody works on, and returns
// the number of those that it keeps because they may be the only ones with their
// spans.
func (c *Compactor) sweepTenant(ctx context.Context, id tenant.ID) (kept int, err error) {
	now, _, err := c.clock.now(ctx)
	if err != nil {
		return 0, err
	}
	before := now.Add(-orphanAge)
	if started := c.startedFor(now); c.store.Local() && started.After(before) {
		before = started // this process alone writes here: who began earlier is gone
	}
	if err := traceindex.DeleteOrphans(ctx, c.store, id, before); err != nil {
		return 0, err
	}
	folders, err := c.folders(ctx, id)
	if err != nil {
		return 0, err
	}
	// Read after the LIST, the list has whatever was added before it.
	s, err := c.lists.Read(ctx, id, 0)
	if err != nil {
		return 0, err
	}
	a, job := manifest.Abort{}, newJob(now)
	for _, f := range folders {
		if s.Block(f.block) != nil || s.WasRemoved(f.block) {
			continue
		}
		if !f.newest.Before(before) {
			c.mu.Lock()
			c.state(id).lastActivity = time.Now() // somebody works on it, or did
			c.mu.Unlock()
			continue
		}
		if s.IsAborted(f.block) {
			c.deleteAgain(id, f.block)
			continue
		}
		if f.whole {
			if m := c.meta(ctx, id, f.block); m == nil || !redundant(s, m) {
				if m == nil || !c.adopt(ctx, s, m, f.newest) {
					kept++
				}
				continue
			}
		}
		a.Blocks = append(a.Blocks, manifest.Removed{ID: f.block, Job: job})
	}
	if kept > 0 {
		c.log.Warn("blocks are in no list, and may be the only ones with their spans: clew inspect manifest --rebuild brings them back", "tenant", id, "blocks", kept)
	}
	if len(a.Blocks) == 0 {
		return kept, nil
	}
	if _, err := c.lists.Commit(ctx, id, a); errors.Is(err, manifest.ErrRefused) {
		return kept, nil // one of them was added meanwhile; the next sweep has the others
	} else if err != nil {
		return kept, err
	}
	c.m.orphans.Add(float64(len(a.Blocks)))
	c.log.Info("unfinished blocks are deleted", "tenant", id, "blocks", len(a.Blocks))
	return kept, nil
}

// startedFor returns when this process began, given the time of the store. If that is behind, as after the clock
// was set back, all that is written seems to be older than the process, and no long merge would be finished.
func (c *Compactor) startedFor(now time.Time) time.Time {
	if byStore := now.Add(maxSkew - time.Since(c.started)).Round(0); byStore.Before(c.started) {
		return byStore
	}
	return c.started
}

// folders lists the blocks of a tenant that have objects.
func (c *Compactor) folders(ctx context.Context, id tenant.ID) (out []folder, err error) {
	prefix := string(id) + "/blocks/"
	err = c.store.List(ctx, prefix, func(o backend.Object) error {
		name, object, _ := strings.Cut(strings.TrimPrefix(o.Key, prefix), "/")
		b, err := ulid.ParseStrict(name)
		if err != nil {
			return nil // not ours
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

// meta returns what a block says of itself, or nil.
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

// adopt adds a block as an ingester cut it, with portions that no other has: its
// ingester lost its disk before it could, or an earlier version of Clew, which knew
// no lists, was run for a while.
func (c *Compactor) adopt(ctx context.Context, s *manifest.State, m *block.Meta, stored time.Time) bool {
	if len(m.Lineage) > 0 || len(m.Coverage) == 0 {
		return false
	}
	_, err := c.lists.Commit(ctx, m.Tenant, manifest.Add{Block: manifest.NewEntry(m, stored), BegunAt: s.Version,
		Coverage: block.MergeCoverage(m.Coverage, m.Quarantined)})
	if err != nil {
		c.log.Error("a block that is in no list cannot be added", "tenant", m.Tenant, "block", m.Block, "err", err)
		return false
	}
	c.log.Info("a block that was in no list is added", "tenant", m.Tenant, "block", m.Block, "spans", m.Rows)
	return true
}

// redundant reports whether all that a complete block holds is, or was, in blocks of the list: its portions are covered, or it is a merge of blocks that the list knows. So
// a list that was lost and begun anew costs no data.
func redundant(s *manifest.State, m *block.Meta) bool {
	for _, input := range m.Lineage {
		if s.Block(input) == nil && !s.WasRemoved(input) {
			return false
		}
	}
	return len(m.Lineage) > 0 || len(m.Coverage) > 0 && s.CoversAll(block.MergeCoverage(m.Coverage, m.Quarantined))
}

// deleteAgain has the objects of a block deleted that were written after its deletion.
func (c *Compactor) deleteAgain(id tenant.ID, b ulid.ULID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.state(id).removed[b]; g != nil {
		g.deleted = false
	}
}
