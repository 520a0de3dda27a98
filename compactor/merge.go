package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/base/failpoint"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// mergeAll runs the planned merges of all tenants, one at a time and round-robin by tenant. After a failed
// merge, the remaining merges wait for the next call.
func (c *Compactor) mergeAll(ctx context.Context) error {
	began := c.now()
	discovered := c.discoverTenants(ctx) // an error here must not block the known tenants
	ids := c.knownTenants()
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
		ids = more
	}
	c.clearDiskWait(began)
	return discovered
}

// mergeNext runs the first merge in a tenant's plan that fits on the disk, and reports whether there was
// one.
func (c *Compactor) mergeNext(ctx context.Context, id tenant.ID) (bool, error) {
	s, err := c.readManifest(ctx, id)
	if err != nil {
		return false, err
	}
	now, _, err := c.clock.now(ctx)
	if err != nil {
		return false, err
	}
	excluded, damaged := c.excludedBlocks(id, s)
	limits := Limits{Now: now, Retention: c.cfg.retention(id), BlockBytes: c.blockBytes(id), Exclude: excluded, MedianStart: c.medianStarts(ctx, id, s)}
	jobs := Plan(s, limits)
	debt := jobs
	if len(excluded) > len(damaged) { // failed merges that will be retried also count as debt
		limits.Exclude = damaged
		debt = Plan(s, limits)
	}
	var outdated []*manifest.Entry
	if !c.owns(id) {
		debt = nil // the owner reports the debt
	} else {
		outdated = c.outdatedBlocks(id, s)
	}
	c.setDebt(id, debt)
	c.setOutdated(id, len(outdated))
	jobs, more, err := c.withRewrites(ctx, id, s, jobs)
	if more || err != nil {
		return more, err
	}
	if c.owns(id) && len(jobs) == 0 {
		j := c.nextUpgrade(outdated, excluded)
		if j == nil {
			return false, nil
		}
		jobs = []Job{*j}
	}
	jobs = c.ownJobs(id, jobs)
	if len(jobs) == 0 {
		return false, nil
	}
	j, err := c.firstThatFits(jobs)
	if j == nil || err != nil {
		return false, err
	}
	if j.upgrade {
		c.chargeUpgrade(j)
	}
	c.mergeStarted(id, j)
	m, err := c.merge(ctx, id, s, j, newJob(now))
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

// merge writes the outputs of a job, verifies them, and swaps them for the inputs in the manifest. No
// input is removed until the outputs are proven to contain all of its data.
func (c *Compactor) merge(ctx context.Context, id tenant.ID, s *manifest.State, j *Job, job ulid.ULID) (*block.Merged, error) {
	redactions, err := c.redactionsFor(id, s, j.Inputs)
	if err != nil {
		return nil, err
	}
	inputs, ids := make([]*block.Block, len(j.Inputs)), make([]ulid.ULID, len(j.Inputs))
	committed := int64(0)
	for i, e := range j.Inputs {
		b, err := c.open(id, e.Meta(id))
		if err != nil {
			return nil, err
		}
		inputs[i], ids[i], committed = b, e.ID, max(committed, e.Committed)
	}
	var made []ulid.ULID
	next := func() (ulid.ULID, block.Output, error) {
		b := ulid.Make()
		made = append(made, b)
		return b, backend.BlockOutput(ctx, c.store, id, b), nil
	}
	deleted, end := c.filterFor(ctx, id, s, j.Inputs)
	defer end()
	m, err := block.Merge(ctx, inputs, next, block.MergeOptions{
		Tenant: id, ClusterID: c.opts.ClusterID, Level: j.Level, Format: c.opts.Writes().Block, Lineage: ids, MaxRows: j.MaxSpans,
		Rules: c.opts.Rules(id), Hidden: deleted.isDeleted, Scratch: c.opts.Scratch,
		Redactions: redactions,
	})
	if err = errors.Join(err, deleted.err()); err == nil {
		err = m.Verify(ctx, func(m *block.Meta) (*block.Block, error) { return c.open(id, m) })
	}
	if err != nil { // no other process knows the outputs, so deleting them is safe
		return nil, errors.Join(err, c.discard(ctx, id, made))
	}
	r := manifest.Replace{Job: job, Inputs: ids, Why: manifest.Merged, BegunAt: s.Version}
	for _, b := range m.Blocks {
		e := manifest.NewEntry(b, time.Unix(0, committed))
		e.AppliedTombstones = s.LastTombstone
		r.Outputs = append(r.Outputs, e)
	}
	if len(r.Outputs) == 0 {
		r.Why = manifest.Dropped
	}
	failpoint.Reach("merge-commit")
	_, err = c.manifests.Commit(ctx, id, r)
	failpoint.Reach("merge-committed")
	if err == nil || len(made) == 0 {
		return m, err
	}
	// The commit may have succeeded, or may still take effect later. Aborting the outputs rules out both,
	// so that they can be deleted. If the abort fails, a sweep cleans up.
	a := manifest.Abort{}
	for _, b := range made {
		a.Blocks = append(a.Blocks, manifest.Removed{ID: b, Job: job})
	}
	if _, no := c.manifests.Commit(ctx, id, a); no == nil {
		err = errors.Join(err, c.discard(ctx, id, made))
	}
	return nil, err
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
