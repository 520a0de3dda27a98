package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/failpoint"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// mergeAll does what the plans of all tenants say, one merge at a time, one for
// each tenant, then the next for each. After one that failed the rest waits for the next call.
func (c *Compactor) mergeAll(ctx context.Context) error {
	began := c.now()
	discovered := c.discoverTenants(ctx) // an error keeps no other tenant back
	ids := c.knownTenants()
	for len(ids) > 0 {
		var more []tenant.ID
		err := eachTenant(ctx, ids, func(id tenant.ID) error {
			done, err := c.mergeNext(ctx, id)
			if done {
				more = append(more, id)
			}
			return err
		})
		if err != nil {
			return err
		}
		ids = more
	}
	c.diskHasRoom(began)
	return discovered
}

// mergeNext does the first merge of a tenant's plan for which there is room, and
// reports whether there was one.
func (c *Compactor) mergeNext(ctx context.Context, id tenant.ID) (bool, error) {
	s, err := c.readList(ctx, id)
	if err != nil {
		return false, err
	}
	now, _, err := c.clock.now(ctx)
	if err != nil {
		return false, err
	}
	excluded, damaged := c.excludedBlocks(id, s)
	limits := Limits{Now: now, Retention: c.cfg.retention(id), BlockBytes: uint64(c.cfg.BlockBytes), Exclude: excluded, MedianStart: c.medianStarts(ctx, id, s)}
	jobs := Plan(s, limits)
	debt := jobs
	if len(excluded) > len(damaged) { // merges that have failed and will be tried again count as debt too
		limits.Exclude = damaged
		debt = Plan(s, limits)
	}
	if !c.owns(id) {
		c.setDebt(id, nil) // others count it
	} else if c.setDebt(id, debt); len(jobs) == 0 {
		j, more, err := c.nextRewrite(ctx, id, s, now)
		if j == nil || err != nil {
			return more, err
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
	c.mergeStarted(id, j)
	m, err := c.merge(ctx, id, s, j, newJob(now))
	c.mergeEnded(m, err)
	switch {
	case err == nil:
		return true, nil
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, manifest.ErrRefused):
		s, again := c.lists.Read(ctx, id, 0)
		if again != nil {
			return false, again
		}
		if slices.ContainsFunc(j.Inputs, func(e *manifest.Entry) bool { return s.Block(e.ID) == nil }) {
			c.m.failures.WithLabelValues("refused").Inc() // another has merged or removed it
			return true, nil
		}
	}
	c.failed(ctx, id, j, err)
	return false, nil
}

// firstThatFits returns the first merge whose outputs fit on the disk, or nil.
func (c *Compactor) firstThatFits(jobs []Job) (*Job, error) {
	if c.opts.DiskSpace == nil {
		return &jobs[0], nil
	}
	room, err := c.opts.DiskSpace()
	if err != nil {
		return nil, err
	}
	for i := range jobs {
		if int64(jobs[i].Bytes) <= room {
			return &jobs[i], nil
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waitedForDisk.IsZero() {
		c.log.Warn("merges wait for room on the disk", "room_bytes", room, "need_bytes", jobs[0].Bytes)
	}
	c.waitedForDisk = c.now()
	return nil, nil
}

// diskHasRoom ends the wait for the disk if no merge had to wait since the given time.
func (c *Compactor) diskHasRoom(since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.waitedForDisk.IsZero() && c.waitedForDisk.Before(since) {
		c.waitedForDisk = time.Time{}
		c.log.Info("merges have room on the disk again")
	}
}

// merge writes the outputs of a job, reads them back, and puts them in place of
// the inputs. Nothing is retired before it is proven that all of it is in them.
func (c *Compactor) merge(ctx context.Context, id tenant.ID, s *manifest.State, j *Job, job ulid.ULID) (*block.Merged, error) {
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
	m, err := block.Merge(ctx, inputs, next, block.MergeOptions{
		Tenant: id, ClusterID: c.opts.ClusterID, Level: j.Level, Format: c.opts.Writes().Block, Lineage: ids, MaxRows: j.MaxSpans,
		Hidden: isDeleted(s), Scratch: c.opts.Scratch,
	})
	if err == nil {
		err = m.Verify(ctx, func(m *block.Meta) (*block.Block, error) { return c.open(id, m) })
	}
	if err != nil { // nobody else knows of the outputs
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
	_, err = c.lists.Commit(ctx, id, r)
	failpoint.Reach("merge-committed")
	if err == nil || len(made) == 0 {
		return m, err
	}
	// The outputs may be in the list, or come into it late. Once they are given up
	// they cannot; where that does not work a sweep will do it.
	a := manifest.Abort{}
	for _, b := range made {
		a.Blocks = append(a.Blocks, manifest.Removed{ID: b, Job: job})
	}
	if _, no := c.lists.Commit(ctx, id, a); no == nil {
		err = errors.Join(err, c.discard(ctx, id, made))
	}
	return nil, err
}

// open returns a block whose parts are not kept in memory.
func (c *Compactor) open(id tenant.ID, m *block.Meta) (*block.Block, error) {
	return block.Open(context.Background(), backend.BlockObjects(c.reads, id, m.Block), m, nil)
}

// discard deletes outputs that will never be in the list, also when ctx has ended.
// Where that does not work a sweep will do it.
func (c *Compactor) discard(ctx context.Context, id tenant.ID, made []ulid.ULID) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	if err := c.deleteAll(ctx, id, made); err != nil {
		return fmt.Errorf("remove unfinished merge: %w", err)
	}
	return nil
}
