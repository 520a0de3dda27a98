// Package compare keeps the duplicate index. It compares new blocks with the others, so that queries need not search
// them for spans that were stored twice.
package compare

import (
	"context"
	"errors"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
)

// compareTime is about how long one update compares blocks. The next one continues from there.
const compareTime = 30 * time.Second

// Index keeps the duplicate indexes of one tenant. Update and Refresh must be called with Env.Working held.
type Index struct {
	*job.Tenant
	traces   *traces.Index
	compared map[ulid.ULID]bool // blocks known to be in the index
	hourly   hourlyState
}

// New returns the Index of a tenant.
func New(t *traces.Index) *Index { return &Index{Tenant: t.Tenant, traces: t} }

// Update brings the index of a tenant without a segmented trace index up to date, if this compactor owns it.
func (ix *Index) Update(ctx context.Context) error {
	if !ix.Owned() {
		ix.compared = nil
		return nil
	}
	s, err := ix.Manifest(ctx)
	if err != nil || ix.traces.MayBeSegmented(s) || !duplicates.Outdated(s.Blocks, func(b ulid.ULID) bool { return ix.compared[b] }) {
		return err
	}
	return ix.compare(ctx, s)
}

// Refresh drops from an existing index the blocks that a deletion has replaced.
func (ix *Index) Refresh(ctx context.Context, s *manifest.State) error {
	key := duplicates.TableKey(ix.ID)
	if len(s.Blocks) == 0 {
		return ix.Store.Delete(ctx, key)
	}
	if _, err := ix.Store.Stat(ctx, key); errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return ix.compare(ctx, s)
}

// compare adds to the index the blocks of a manifest that it lacks.
func (ix *Index) compare(ctx context.Context, s *manifest.State) error {
	done, err := ix.compareBlocks(ctx, duplicates.TableKey(ix.ID), s.Blocks)
	if err != nil {
		return err
	}
	ix.compared = map[ulid.ULID]bool{}
	for _, e := range s.Blocks {
		ix.compared[e.ID] = done.Table.Has(e.ID) || done.Full // if the index is full, a retry would not add the block
	}
	return nil
}

// compareBlocks updates the duplicate index with some key for a list of blocks.
func (ix *Index) compareBlocks(ctx context.Context, key string, list []*manifest.Entry) (done duplicates.Updated, err error) {
	cache, budget, err := job.ReadingMemory()
	if err != nil {
		return done, err
	}
	defer cache.Close()
	ctx, leave, err := budget.Enter(ctx, string(ix.ID))
	if err != nil {
		return done, err
	}
	defer leave()
	u := duplicates.Update{Store: ix.Store, Tenant: ix.ID, Key: key, List: list, Time: compareTime, Open: func(e *manifest.Entry) (*block.Block, error) {
		if int(e.MinReader) > block.FormatVersion() {
			return nil, block.ErrNewer
		}
		return block.Open(ctx, backend.BlockObjects(ix.Reads, ix.ID, e.ID), e.Meta(ix.ID), cache)
	}}
	if ix.Model != nil {
		u.Model = ix.Model.Compare
	}
	began := time.Now()
	if done, err = u.Run(ctx); err != nil {
		return done, err
	}
	ix.Metrics.Compared.Add(float64(done.Blocks))
	ix.Metrics.LeftOpen.Add(float64(done.LeftOpen))
	ix.Logger.Debug("updated the duplicate index", "tenant", ix.ID, "object", key, "blocks", done.Blocks, "pairs_left_open", done.LeftOpen, "full", done.Full, "took", time.Since(began))
	return done, nil
}
