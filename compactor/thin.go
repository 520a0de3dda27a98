package compactor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/base/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/setting"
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
	// thinBytes is the memory budget for judging.
	thinBytes = 512 << 20
)

// nextForRules runs a tenant's next thinning, and reports whether there was one. If none is due, it returns a
// merge of thinned blocks, or nil. Those merges wait, so that they find all blocks of their period.
func (c *Compactor) nextForRules(ctx context.Context, id tenant.ID, s *manifest.State, p *retention.Policy, l Limits, settled bool) (j *Job, thinned bool, err error) {
	if !c.owns(id) {
		if p, err = c.ownersPolicy(ctx, id, l.Now); p == nil {
			return nil, false, err
		}
	}
	due := slices.DeleteFunc(dueBlocks(s, p, l), func(e *manifest.Entry) bool { return isUnchecked(s, e) }) // deletions must learn what these hold
	alone := false
	if l.Shared {
		due, alone = c.ownThinning(id, due, p, l.Now)
	}
	switch {
	case c.opts.Writes().Block < firstFormatWithThinning:
		if len(due) > 0 && c.logLimit.Allow("thinning") {
			c.log.Warn("retention rules are not applied, because some process of the cluster cannot read block format 4: upgrade it", "tenant", id, "blocks", len(due))
		}
		return nil, false, nil
	case len(due) == 0:
		jobs := slices.DeleteFunc(planThinned(s, p, l), func(j Job) bool { return !isReady(s, j) })
		if l.Shared {
			jobs = c.ownThinnedMerges(id, jobs)
		}
		if len(jobs) > 0 {
			return &jobs[0], false, nil
		}
		return nil, false, nil
	case !settled || c.opts.Judge == nil:
		return nil, false, nil
	}
	job := retention.Job{Policy: p, Now: l.Now, Blocks: oldestHour(due), Alone: alone, HasLinks: c.knownLinks(id, s)}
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
	}
	c.thinningFailed(ctx, id, s, &shown, err)
	return nil, false, nil
}

// knownLinks returns the retention.Job.HasLinks of a tenant.
func (c *Compactor) knownLinks(id tenant.ID, s *manifest.State) map[ulid.ULID]bool {
	c.mu.Lock()
	w := c.state(id)
	c.mu.Unlock()
	if w.hasLinks == nil {
		w.hasLinks = map[ulid.ULID]bool{}
	}
	maps.DeleteFunc(w.hasLinks, func(b ulid.ULID, _ bool) bool { return s.Block(b) == nil })
	return w.hasLinks
}

// dueBlocks returns the blocks that must be judged now.
func dueBlocks(s *manifest.State, p *retention.Policy, l Limits) (due []*manifest.Entry) {
	schedule := p.Schedule()
	for _, e := range s.Blocks {
		if schedule.Due(e, l.Now) && int(e.MinReader) <= block.FormatVersion() && !l.Exclude[e.ID] {
			due = append(due, e)
		}
	}
	return due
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
	if err := t.writeAll(ctx); err != nil {
		return nil, t.abandon(ctx, err)
	}
	if err := t.commit(ctx, manifest.Thin{Replace: t.replace(), Before: s, Independent: t.Independent}, t.Unchanged); err != nil {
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
	out := *s
	out.Blocks = slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return damaged[e.ID] })
	return &out
}

// thinning is a rewrite by retention rules.
type thinning struct {
	rewrite
	retention.Job
	*retention.Selection
	judge    retention.Judge
	readable *manifest.State
	sum      block.Merged
}

func (t *thinning) writeAll(ctx context.Context) error {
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
	edges, err := t.judge.LostEdges(ctx, t.readable, after)
	if err != nil {
		return err
	}
	for part, some := range byPart(edges, t.Inputs) {
		t.Removed.AddEdges(part, some)
	}
	record := &block.Thinning{Share: retention.All, Weight: 1, At: t.Policy.LastEnded(t.Now.Sub(retention.HourOf(t.Blocks[0])))}
	return t.add(ctx, nil, t.Inputs, block.MergeOptions{Level: int(levelOf(t.Inputs)), Removed: t.Removed.Finish(), Thinning: record})
}

// add writes outputs that are as old as the newest of some blocks.
func (t *thinning) add(ctx context.Context, inputs, asOldAs []*manifest.Entry, o block.MergeOptions) error {
	committed := slices.MaxFunc(asOldAs, byAge).Committed
	o.Format, o.Origin = max(t.c.opts.Writes().Block, firstFormatWithThinning), &block.Origin{Stored: committed, Job: t.job}
	m, err := t.write(ctx, inputs, committed, o)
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
