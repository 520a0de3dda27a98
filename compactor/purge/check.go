package purge

import (
	"context"
	"iter"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// Every block is checked against the tombstones that it has not applied, and is rewritten if it holds deleted
// data. No other merge takes a block before that check. So the record of a deletion learns
// of every block with late spans, whose WAL records another round of the purge must erase.

const (
	// maxBlocksChecked is how many blocks are searched for deleted traces before the clean ones are
	// recorded in the manifest.
	maxBlocksChecked = 100
	// The pauses between the attempts to update the record of a deletion grow from recordPause.
	recordPause, maxRecordPause = 4 * time.Second, 5 * time.Minute
)

// Checker finds the blocks of one tenant that hold deleted data.
type Checker struct {
	*job.Tenant
	rewriter *rewrite.Rewriter
	policy   *policy.Keeper

	// Env.Working guards these.
	stall         stall
	checkedOthers time.Time
	rewroteLast   bool

	mu          sync.Mutex
	found       map[ulid.ULID]bool // deletions whose data was found in a block since takeFound was last called
	newestFound int64              // the latest Entry.Committed of such a block
}

// NewChecker returns the Checker of a tenant.
func NewChecker(rw *rewrite.Rewriter, k *policy.Keeper) *Checker {
	return &Checker{Tenant: rw.Tenant, rewriter: rw, policy: k}
}

func (c *Checker) takeFound() map[ulid.ULID]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.found
	c.found = nil
	return found
}

func (c *Checker) newestWithData() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newestFound
}

// nextRewrite looks for the first of some blocks that contains deleted data, and returns the job that rewrites it.
// It records in the manifest which blocks contain none. If there were only such blocks, it sets more. checks comes
// from ownChecks.
func (c *Checker) nextRewrite(ctx context.Context, p *job.Pass, blocks iter.Seq[*manifest.Entry], checks func(*manifest.Entry) bool) (j []plan.Job, more bool, err error) {
	if checks == nil {
		return nil, false, nil
	}
	s := p.Manifest
	out, _ := c.rewriter.Excluded(s)
	clean := manifest.ApplyTombstones{Seq: s.LastTombstone}
	sets := map[uint64]*deletion.Set{} // by Entry.AppliedTombstones
	for e := range blocks {
		if !job.IsUnchecked(s, e) || out[e.ID] || !checks(e) {
			continue
		}
		if sets[e.AppliedTombstones] == nil {
			sets[e.AppliedTombstones] = deletion.Deleted(c.Store, c.Tombstones, c.ID, s.Tombstones, e.AppliedTombstones)
		}
		one := plan.JobOf([]*manifest.Entry{e}, e.Level, uint64(c.Config.BlockBytes))
		found, err := c.findDeleted(ctx, s, e, sets[e.AppliedTombstones])
		if job.IsDamage(err) {
			found, err = unreadable(s, e), nil // a merge needs fewer objects than a lookup, and may succeed
		}
		if err == nil && len(found) > 0 {
			err = c.countFound(ctx, e, found)
		}
		switch {
		case ctx.Err() != nil:
			return nil, false, ctx.Err()
		case err != nil:
			c.rewriter.Failed(ctx, &one, err)
			return nil, false, nil
		case len(found) > 0:
			j = []plan.Job{one}
		default:
			clean.Blocks = append(clean.Blocks, e.ID)
		}
		if j != nil || len(clean.Blocks) == maxBlocksChecked {
			break
		}
	}
	if len(clean.Blocks) > 0 {
		_, err = c.Manifests.Commit(ctx, c.ID, clean)
	}
	return j, j == nil && len(clean.Blocks) > 0, err
}

// countFound adds a block to the records of the deletions whose data it holds. This precedes the rewrite, so
// that no crash can hide the need for a round.
func (c *Checker) countFound(ctx context.Context, e *manifest.Entry, found []finding) error {
	c.mu.Lock()
	c.newestFound = max(c.newestFound, e.Committed)
	c.mu.Unlock()
	for _, f := range found {
		_, err := c.updateRecord(ctx, f.deletion, func(r *deletion.Record) {
			if p := &r.Purge; p.LastBlock != e.ID && (!f.unsure || r.State.Open()) {
				p.LastBlock, p.Blocks, p.Spans = e.ID, p.Blocks+1, p.Spans+f.spans
				if r.State == deletion.Finished {
					p.LateSpans += f.spans
				}
			}
		})
		if err != nil && !job.IsLostRecord(err) {
			return err
		}
		c.mu.Lock()
		if c.found == nil {
			c.found = map[ulid.ULID]bool{}
		}
		c.found[f.deletion] = true
		c.mu.Unlock()
	}
	failpoint.Reach("purge-counted")
	return nil
}

// updateRecord changes the record of a deletion. All compactors write that of a large tenant, and the store may
// throttle them, so it then keeps trying for a few minutes.
func (c *Checker) updateRecord(ctx context.Context, record ulid.ULID, change func(*deletion.Record)) (*deletion.Record, error) {
	for pause := recordPause; ; pause *= 2 {
		r, err := deletion.Update(ctx, c.Store, c.ID, record, func(r *deletion.Record) error { change(r); return nil })
		if err == nil || job.IsLostRecord(err) || !c.Shared() || pause > maxRecordPause || !wait.Sleep(ctx, rand.N(pause)) {
			return r, err
		}
	}
}
