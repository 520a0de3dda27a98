package compactor

import (
	"context"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// One pass compares blocks for about compareTime. The pause after a pass is compareRest times as long
	// as the pass took.
	compareTime, compareRest = 30 * time.Second, 9
	// The memory budget and the block cache size for comparing blocks.
	compareBytes, compareCacheBytes = 192 << 20, 64 << 20
)

// mergeAndCompare merges blocks, then updates the duplicate index and the edge deltas for the resulting
// blocks. The steps run in sequence, so their memory use does not add up.
func (c *Compactor) mergeAndCompare(ctx context.Context) error {
	merged := c.mergeAll(ctx)
	if err := c.working.do(ctx, func() error { return c.compareAll(ctx) }); err != nil && ctx.Err() == nil && c.logLimit.Allow("compare") {
		c.log.Warn("cannot update the duplicate index; retrying, and queries compare the blocks until then", "store", c.store, "err", err)
	}
	if err := c.working.do(ctx, func() error { return c.correctAll(ctx) }); err != nil && ctx.Err() == nil && c.logLimit.Allow("correct") {
		c.log.Warn("cannot update the cross-block edge deltas; retrying, and queries compute them from the blocks until then", "store", c.store, "err", err)
	}
	return merged
}

// readingMemory returns the cache and memory budget that the compactor uses to read blocks as a query
// does.
func readingMemory() (*block.Cache, *memory.Budget, error) {
	cache, err := block.NewCache(int64(memory.Fit(compareCacheBytes)), nil)
	return cache, memory.NewForRequests(setting.Bytes(memory.Fit(compareBytes)), "memory_limit_bytes", nil, nil), err
}

// compareAll updates the outdated duplicate indexes of the tenants that this compactor owns.
func (c *Compactor) compareAll(ctx context.Context) error {
	began := c.now()
	if began.Before(c.nextCompare) {
		return nil
	}
	defer func() { c.nextCompare = c.now().Add(compareRest * c.now().Sub(began)) }()
	return eachTenant(ctx, c.dueTenants(&c.turns.compare), func(id tenant.ID) error {
		left := compareTime - c.now().Sub(began)
		if !c.owns(id) {
			delete(c.compared, id)
			return nil
		} else if left <= 0 {
			return nil
		}
		s, err := c.readManifest(ctx, id)
		if err != nil || c.mayBeSegmented(id, s) || !duplicates.Outdated(s.Blocks, func(b ulid.ULID) bool { return c.compared[id][b] }) {
			return err
		}
		return c.compare(ctx, id, s, left)
	})
}

func (c *Compactor) compare(ctx context.Context, id tenant.ID, s *manifest.State, most time.Duration) error {
	done, err := c.compareBlocks(ctx, id, duplicates.TableKey(id), s.Blocks, most)
	if err != nil {
		return err
	}
	c.compared[id] = map[ulid.ULID]bool{}
	for _, e := range s.Blocks {
		c.compared[id][e.ID] = done.Table.Has(e.ID) || done.Full // if the index is full, a retry would not add the block
	}
	return nil
}

// compareBlocks updates the duplicate index with some key for a list of blocks.
func (c *Compactor) compareBlocks(ctx context.Context, id tenant.ID, key string, list []*manifest.Entry, most time.Duration) (done duplicates.Updated, err error) {
	cache, budget, err := readingMemory()
	if err != nil {
		return done, err
	}
	defer cache.Close()
	ctx, leave, err := budget.Enter(ctx, string(id))
	if err != nil {
		return done, err
	}
	defer leave()
	u := duplicates.Update{Store: c.store, Tenant: id, Key: key, List: list, Time: most, Open: func(e *manifest.Entry) (*block.Block, error) {
		if int(e.MinReader) > block.FormatVersion() {
			return nil, block.ErrNewer
		}
		return block.Open(ctx, backend.BlockObjects(c.reads, id, e.ID), e.Meta(id), cache)
	}}
	if c.opts.Model != nil {
		u.Model = c.opts.Model.Compare
	}
	began := time.Now()
	if done, err = u.Run(ctx); err != nil {
		return done, err
	}
	c.m.compared.Add(float64(done.Blocks))
	c.m.leftOpen.Add(float64(done.LeftOpen))
	c.log.Debug("updated the duplicate index", "tenant", id, "object", key, "blocks", done.Blocks, "pairs_left_open", done.LeftOpen, "full", done.Full, "took", time.Since(began))
	return done, nil
}
