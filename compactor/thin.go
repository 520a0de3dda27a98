package compactor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Thinning removes the traces whose retention rule has ended from the blocks of one hour:
//
//	judge the traces ─► write a block for each weight ─► compare the service graphs ─► write the rollups
//	                                                                                   of what was removed
//
// One change of the manifest then replaces the inputs with all outputs, so no query sees a part of it.

// NewJudge returns what reads a tenant's traces for thinning.
type NewJudge func(blocks *blocklist.List, budget *memory.Budget, id tenant.ID) retention.Judge

const (
	// firstFormatWithThinning is the first block format that can record a thinning.
	firstFormatWithThinning = 4
	// thinnedAtOnce is the number of traces up to which a thinning takes further blocks that are due.
	thinnedAtOnce = 2 << 20
	// thinBytes is the memory budget for judging, and linkBytes limits the span links that are held afterwards.
	thinBytes, linkBytes = 512 << 20, 768 << 20
	// maxRebases is how often a thinning tries to commit while others remove the ends of its span links.
	maxRebases = 50
)

// nextForRules runs a tenant's next thinning, and reports whether there was one. If none is due, it returns a
// merge of thinned blocks, if there is one. Those merges wait, so that they find all blocks of their period.
func (c *Compactor) nextForRules(ctx context.Context, in *pass) (jobs []Job, thinned bool, err error) {
	p, err := c.policyInEffect(ctx, in)
	if p == nil {
		return nil, false, err
	}
	id, s, l := in.tenant, in.manifest, in.Limits
	l.Now = in.clock.Due
	due, alone := dueBlocks(in.blocks, p, l), false
	if l.Shared {
		due, alone = c.ownThinning(in, due, p)
	} else {
		due = slices.DeleteFunc(due, in.isUnchecked) // deletions must learn what these hold
	}
	switch {
	case c.opts.Writes().Block < firstFormatWithThinning:
		if len(due) > 0 && c.logLimit.Allow("thinning") {
			c.log.Warn("retention rules are not applied, because some process of the cluster cannot read block format 4: upgrade it", "tenant", id, "blocks", len(due))
		}
		return nil, false, nil
	case len(due) == 0:
		if jobs = readyJobs(s, planThinned(in.blocks, p, l)); l.Shared {
			jobs = c.ownThinnedMerges(id, jobs)
		}
		return jobs[:min(len(jobs), 1)], false, nil
	case !in.clock.Settled || c.opts.Judge == nil:
		return nil, false, nil
	}
	job := retention.Job{Policy: p, Now: l.Now, Blocks: oldestHour(due), Alone: alone, LinkBytes: int64(memory.Fit(linkBytes)), Links: c.knownLinks(id, s)}
	shown := jobOf(job.Blocks, levelOf(job.Blocks), l.BlockBytes)
	if fits, err := c.firstThatFits([]Job{shown}); fits == nil {
		return nil, false, err
	}
	c.mergeStarted(id, &shown)
	done, err := c.thin(ctx, id, s, job)
	c.mergeEnded(done, err)
	switch {
	case err == nil:
		return nil, true, nil
	case ctx.Err() != nil:
		return nil, false, ctx.Err()
	case errors.Is(err, manifest.ErrChanged): // the blocks are not at fault, so they need no backoff
		c.m.failures.WithLabelValues("refused").Inc()
		return nil, false, nil
	}
	c.thinningFailed(ctx, id, s, &shown, err)
	return nil, false, nil
}

// knownLinks returns the retention.Job.Links of a tenant.
func (c *Compactor) knownLinks(id tenant.ID, s *manifest.State) map[ulid.ULID]int {
	c.mu.Lock()
	w := c.state(id)
	c.mu.Unlock()
	if w.links == nil {
		w.links = map[ulid.ULID]int{}
	}
	maps.DeleteFunc(w.links, func(b ulid.ULID, _ int) bool { return s.Block(b) == nil })
	return w.links
}

// dueBlocks returns the blocks that must be judged now.
func dueBlocks(blocks *inventory.Inventory, p *retention.Policy, l Limits) []*manifest.Entry {
	schedule := p.Schedule()
	due := blocks.Select(func(e *manifest.Entry) bool {
		return schedule.Due(e, l.Now) && int(e.MinReader) <= block.FormatVersion()
	})
	return slices.DeleteFunc(due, func(e *manifest.Entry) bool { return l.Exclude[e.ID] })
}

// oldestHour returns as many of the blocks of the oldest hour as one thinning takes.
func oldestHour(due []*manifest.Entry) (out []*manifest.Entry) {
	hour, traces := retention.HourOf(slices.MinFunc(due, byAge)), uint64(0)
	for _, e := range due {
		if retention.HourOf(e).Equal(hour) && traces < thinnedAtOnce && len(out) < maxInputs {
			out, traces = append(out, e), traces+e.Traces()
		}
	}
	return out
}

// thinningFailed is failed for a thinning, which also reads blocks that are not its inputs.
func (c *Compactor) thinningFailed(ctx context.Context, id tenant.ID, s *manifest.State, j *Job, cause error) {
	if u := (*retention.UnreadableError)(nil); errors.As(cause, &u) && s.Block(u.Block) != nil {
		if err := c.check(ctx, id, s.Block(u.Block)); isDamage(err) {
			j, cause = &Job{Inputs: []*manifest.Entry{s.Block(u.Block)}}, err
		}
	}
	c.failed(ctx, id, j, cause)
}

// thin runs one thinning. It returns the sum of its merges.
func (c *Compactor) thin(ctx context.Context, id tenant.ID, s *manifest.State, job retention.Job) (*block.Merged, error) {
	cache, _, err := readingMemory()
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	ctx = derived.NewContext(ctx, c.opts.Rules(id))
	budget := memory.NewForRequests(setting.Bytes(memory.Fit(thinBytes)), "memory_limit_bytes", nil, nil)
	t := &thinning{rewrite: rewrite{c: c, tenant: id, before: s, job: newJob(job.Now)}, readable: c.withoutDamaged(id, s), Job: job,
		judge: c.opts.Judge(blocklist.New(c.reads, c.manifests, blocklist.Options{Cache: cache, Logger: c.log}), budget, id)}
	if t.Selection, err = t.judge.Select(ctx, t.readable, job); err != nil {
		return nil, err
	}
	if len(t.Inputs) == 0 {
		_, err = c.manifests.Commit(ctx, id, t.Unchanged)
		return &t.sum, err
	}
	if err := c.keepArchived(ctx, id, t.Inputs); err != nil {
		return nil, err
	}
	t.inputs = idsOf(t.Inputs)
	defer t.end()
	if err := t.writeKept(ctx); err != nil {
		return nil, t.abandon(ctx, err)
	}
	if err := t.commitWithRollups(ctx); err != nil {
		return nil, err
	}
	c.m.thinnedSpans.Add(float64(t.sum.Removed))
	c.m.thinningRewrote.Add(float64(t.sum.Spans))
	c.log.Info("retention rules have removed traces", "tenant", id, "blocks", len(t.Inputs), "removed_spans", t.sum.Removed, "kept_spans", t.sum.Spans,
		"stored_before", retention.HourOf(job.Blocks[0]).UTC().Format(time.RFC3339))
	return &t.sum, nil
}

// withoutDamaged returns a manifest without the blocks that nobody can read. Otherwise one such block would
// stop all thinning.
func (c *Compactor) withoutDamaged(id tenant.ID, s *manifest.State) *manifest.State {
	_, damaged := c.excludedBlocks(id, s)
	if len(damaged) == 0 {
		return s
	}
	out := *s
	out.Blocks = slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return damaged[e.ID] })
	return &out
}

// thinning is a rewrite by retention rules.
type thinning struct {
	rewrite
	retention.Job
	*retention.Selection
	judge      retention.Judge
	readable   *manifest.State
	sum        block.Merged
	loss       retention.Loss
	operations *rollups.Built // of the removed spans
}

// writeKept writes the traces that are kept, and computes what the service graph loses without the others.
func (t *thinning) writeKept(ctx context.Context) error {
	for _, o := range t.Outputs {
		j := jobOf(o.Inputs, levelOf(o.Inputs), t.c.blockBytes(t.tenant))
		if err := t.add(ctx, o.Inputs, o.Inputs, block.MergeOptions{Level: j.Level, MaxRows: j.MaxSpans, Hidden: o.Lacks, Thinning: &o.Thinning}); err != nil {
			return err
		}
	}
	after, err := t.replace().Apply(t.readable)
	if err != nil {
		return err
	}
	t.operations = t.Removed.Finish()
	t.loss, err = t.judge.LostEdges(ctx, t.readable, after)
	return err
}

// commitWithRollups writes the rollups of the removed spans and commits, or else deletes all outputs. If another
// thinning has removed the other ends of some span links, only those rollups are written again.
func (t *thinning) commitWithRollups(ctx context.Context) error {
	made, outputs, sum := len(t.made), len(t.outputs), t.sum
	for attempt := 1; ; attempt++ {
		err := t.rebase(ctx)
		if err == nil {
			err = t.writeRollups(ctx)
		}
		if err != nil {
			return t.abandon(ctx, err)
		}
		op := manifest.Thin{Replace: t.replace(), LastTombstone: t.before.LastTombstone, Needs: t.loss.Needs}
		if t.loss.Exclusive {
			op.OnlyAfter = t.before
		}
		ops := []manifest.Op{op}
		if len(t.Unchanged) > 0 { // a change with this operation cannot be forwarded
			ops = append(ops, t.Unchanged)
		}
		if err = t.tryCommit(ctx, ops...); !errors.Is(err, manifest.ErrChanged) || len(op.Needs) == 0 || attempt == maxRebases {
			return t.settle(ctx, err)
		}
		// Blocks never return to the manifest, so the refusal is final. A rebuild must not find two sets of rollups.
		if err := t.c.deleteObjects(ctx, t.tenant, t.made[made:]); err != nil {
			return t.abandon(ctx, err)
		}
		t.made, t.outputs, t.sum = t.made[:made], t.outputs[:outputs], sum
	}
}

// rebase updates the lost edges if the newest manifest lacks a block on which they depend.
func (t *thinning) rebase(ctx context.Context) error {
	if len(t.loss.Needs) == 0 {
		return nil
	}
	s, err := t.c.manifests.Read(ctx, t.tenant, 0)
	switch {
	case err != nil:
	case s.LastTombstone != t.before.LastTombstone || !s.HasAll(t.inputs):
		err = manifest.ErrChanged
	case !s.HasAll(t.loss.Needs):
		t.c.m.thinningRebases.Inc()
		t.loss, err = t.judge.Rebase(ctx, t.c.withoutDamaged(t.tenant, s))
	}
	return err
}

func (t *thinning) writeRollups(ctx context.Context) error {
	removed := t.operations.WithEdges(byPart(t.loss.Edges, t.Inputs))
	record := &block.Thinning{Share: retention.All, Weight: 1, At: t.Policy.LastEnded(t.Now.Sub(retention.HourOf(t.Blocks[0])))}
	return t.add(ctx, nil, t.Inputs, block.MergeOptions{Level: int(levelOf(t.Inputs)), Removed: removed, Thinning: record})
}

// add writes outputs that are as old as the newest of some blocks.
func (t *thinning) add(ctx context.Context, inputs, asOldAs []*manifest.Entry, o block.MergeOptions) error {
	o.Format, o.Origin = max(t.c.opts.Writes().Block, firstFormatWithThinning), originOf(asOldAs...)
	o.Origin.Job = t.job
	m, err := t.write(ctx, inputs, o)
	if err == nil {
		t.sum.Blocks, t.sum.Spans, t.sum.Removed = append(t.sum.Blocks, m.Blocks...), t.sum.Spans+m.Spans, t.sum.Removed+m.Removed
	}
	return err
}

// byPart divides edges into those near the normal traces of some blocks, and the others. Queries then do not
// read the rollups because of a few spans with wrong clocks.
func byPart(edges rollups.Packed, blocks []*manifest.Entry) (parts [rollups.Parts]rollups.Packed) {
	const near = rollups.Minute(2 * rollups.LinkBefore / time.Minute)
	first, last := ^rollups.Minute(0), rollups.Minute(0)
	for _, e := range blocks {
		if e.Normal.Traces > 0 {
			first, last = min(first, max(rollups.OfNanos(e.Normal.MinStart), near)-near), max(last, rollups.OfNanos(e.Normal.MaxStart)+near)
		}
	}
	for part := range parts {
		t := rollups.NewTable(rollups.Finest)
		t.AddMoved(edges, func(m rollups.Minute) (rollups.Minute, bool) { return m, (m >= first && m <= last) == (part == 0) })
		parts[part] = t.Pack()
	}
	return parts
}

// levelOf returns the level of the outputs of a thinning.
func levelOf(inputs []*manifest.Entry) uint8 {
	level := hour.level
	for _, e := range inputs {
		level = max(level, e.Level)
	}
	return level
}

func idsOf(list []*manifest.Entry) []ulid.ULID {
	ids := make([]ulid.ULID, len(list))
	for i, e := range list {
		ids[i] = e.ID
	}
	return ids
}
