package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// longestPass is how long mergeAll goes on for a large tenant, whose work may never end. Other tenants and the
// other jobs of the merge loop then get a turn.
const longestPass = 5 * time.Minute

// mergeAll runs the planned merges of all tenants, one at a time and round-robin by tenant. After a failed
// merge, the remaining merges wait for the next call.
func (c *Compactor) mergeAll(ctx context.Context) error {
	began := c.now()
	discovered := c.discoverTenants(ctx) // an error here must not block the known tenants
	ids := c.dueTenants(&c.turns.merge)
	for len(ids) > 0 {
		var more []tenant.ID
		err := eachTenant(ctx, ids, func(id tenant.ID) error {
			return c.working.do(ctx, func() error {
				done, err := c.mergeNext(ctx, id)
				if done {
					more = append(more, id)
				}
				return err
			})
		})
		if err != nil {
			return err
		}
		if ids = more; c.now().Sub(began) > longestPass && slices.ContainsFunc(ids, c.isLarge) {
			c.wakeMerges()
			break
		}
	}
	c.clearDiskWait(began)
	return discovered
}

// pass is what the choice of a tenant's next job depends on.
type pass struct {
	Limits
	tenant   tenant.ID
	manifest *manifest.State
	blocks   *inventory.Inventory
	policy   *retention.Policy
	clock    storeclock.Reading // merges remove nothing, so Limits.Now is its Latest
	planned  []Job
	outdated []*manifest.Entry // set only for the owner
}

func (p *pass) isUnchecked(e *manifest.Entry) bool { return isUnchecked(p.manifest, e) }

// mergeNext runs the first merge in a tenant's plan that fits on the disk, and reports whether there was
// one.
func (c *Compactor) mergeNext(ctx context.Context, id tenant.ID) (bool, error) {
	s, err := c.readManifest(ctx, id)
	if err != nil {
		return false, err
	}
	blocks := c.inventoryOf(id, s)
	if changed, err := c.restoreThinning(ctx, id, blocks); changed || err != nil {
		return changed, err
	}
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return false, err
	}
	policy, err := c.policy(ctx, id, s, clock)
	if err != nil {
		return false, err
	}
	excluded, damaged := c.excludedBlocks(id, s)
	p := &pass{tenant: id, manifest: s, blocks: blocks, policy: policy, clock: clock,
		Limits: Limits{Now: clock.Latest, Retention: orZero(policy.Shortest()), BlockBytes: c.blockBytes(id), Exclude: excluded, Shared: c.checkLarge(id, s), MedianStart: c.medianStarts(ctx, id, s)}}
	mergeable := &manifest.State{Blocks: blocks.Select(p.mayMerge)}
	p.planned = Plan(mergeable, p.Limits)
	var debt []Job // only the owner reports it
	if c.owns(id) {
		if debt = p.planned; len(excluded) > len(damaged) { // failed merges that will be retried also count as debt
			limits := p.Limits
			limits.Exclude = damaged
			debt = Plan(mergeable, limits)
		}
		p.outdated = c.outdatedBlocks(id, blocks)
		c.m.setDue(id, policy, len(dueBlocks(blocks, policy, Limits{Now: clock.Due})))
	}
	c.setDebt(id, debt)
	c.setOutdated(id, len(p.outdated))
	next := c.nextOfSmall
	if p.Shared {
		next = c.nextOfLarge
	}
	jobs, more, err := next(ctx, p)
	if len(jobs) == 0 || more || err != nil {
		return more, err
	}
	j, err := c.firstThatFits(jobs)
	if j == nil || err != nil {
		return false, err
	}
	if j.upgrade {
		c.chargeUpgrade(j)
	}
	c.mergeStarted(id, j)
	m, err := c.merge(ctx, id, s, j, newJob(clock.Latest))
	c.mergeEnded(m, err)
	switch {
	case err == nil:
		if j.upgrade {
			c.m.upgraded.Inc()
		}
		return true, nil
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, manifest.ErrRefused):
		s, again := c.manifests.Read(ctx, id, 0)
		if again != nil {
			return false, again
		}
		if slices.ContainsFunc(j.Inputs, func(e *manifest.Entry) bool { return s.Block(e.ID) == nil }) {
			c.m.failures.WithLabelValues("refused").Inc() // another compactor merged or removed an input
			return true, nil
		}
	}
	c.failed(ctx, id, j, err)
	return false, nil
}

// nextOfSmall returns the merges to choose from. It may do another job instead, and then sets more, because that
// job may have changed the plan.
func (c *Compactor) nextOfSmall(ctx context.Context, p *pass) (jobs []Job, more bool, err error) {
	jobs, more, err = c.withRewrites(ctx, p)
	if len(jobs) > 0 || more || err != nil || !c.owns(p.tenant) || len(readyJobs(p.manifest, p.planned)) > 0 {
		return jobs, more, err
	}
	if jobs, more, err = c.nextForRules(ctx, p); len(jobs) > 0 || more || err != nil {
		return jobs, more, err
	}
	isPlanned := func(h *inventory.Hour) bool {
		return slices.ContainsFunc(p.planned, func(j Job) bool { return int64(duplicates.HourOf(j.Inputs[0])) == h.Number })
	}
	if more, err = c.compareNextHour(ctx, p.tenant, p.manifest, p.Now, isPlanned); more || err != nil {
		return nil, more, err
	}
	return c.nextUpgrade(p.outdated, p.Exclude), false, nil
}

// firstThatFits returns the first merge whose outputs fit on the disk, or nil.
func (c *Compactor) firstThatFits(jobs []Job) (*Job, error) {
	if c.opts.Disk == nil {
		return &jobs[0], nil
	}
	d, err := c.opts.Disk()
	if err != nil {
		return nil, err
	}
	free := d.Free - d.Reserved
	for i := range jobs {
		if int64(jobs[i].Bytes) <= free {
			return &jobs[i], nil
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waitedForDisk.IsZero() {
		c.log.Warn("compaction is paused: not enough disk space", "room_bytes", free, "need_bytes", jobs[0].Bytes)
	}
	c.waitedForDisk = c.now()
	return nil, nil
}

// clearDiskWait clears the waiting-for-disk state if no merge has had to wait since the given time.
func (c *Compactor) clearDiskWait(since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.waitedForDisk.IsZero() && c.waitedForDisk.Before(since) {
		c.waitedForDisk = time.Time{}
		c.log.Info("compaction resumed: there is enough disk space again")
	}
}

// merge writes the outputs of a job, and swaps them for the inputs in the manifest.
func (c *Compactor) merge(ctx context.Context, id tenant.ID, s *manifest.State, j *Job, job ulid.ULID) (*block.Merged, error) {
	r := &rewrite{c: c, tenant: id, before: s, job: job, inputs: idsOf(j.Inputs)}
	o := block.MergeOptions{Level: j.Level, Format: c.opts.Writes().Block, MaxRows: j.MaxSpans, Origin: originOf(j.Inputs...)}
	if err := keepThinning(&o, j.Inputs, job); err != nil {
		return nil, err
	}
	defer r.end()
	m, err := r.write(ctx, j.Inputs, o)
	if err != nil {
		return nil, r.abandon(ctx, err)
	}
	return m, r.commit(ctx, r.replace())
}

// open opens a block without a cache.
func (c *Compactor) open(id tenant.ID, m *block.Meta) (*block.Block, error) {
	return block.Open(context.Background(), backend.BlockObjects(c.reads, id, m.Block), m, nil)
}

// discard deletes outputs that will never be in the manifest, even if ctx is done. If it fails, a sweep
// deletes them.
func (c *Compactor) discard(ctx context.Context, id tenant.ID, made []ulid.ULID) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	if err := c.deleteAll(ctx, id, made); err != nil {
		return fmt.Errorf("remove unfinished merge: %w", err)
	}
	return nil
}
