package thin

import (
	"context"
	"errors"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
)

// Thin runs one thinning. It returns the sum of its merges.
func (th *Thinner) Thin(ctx context.Context, s *manifest.State, order retention.Job) (*block.Merged, error) {
	if err := th.Config.CheckThinning(th.Manifests, th.Owns != nil); err != nil {
		return nil, err
	}
	cache, _, err := job.ReadingMemory()
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	if th.ID.IsLogs() {
		order.Owner, err = th.Manifests.Read(ctx, th.ID.Owner(), 0)
		if err != nil {
			return nil, err
		}
	}
	rules := th.Rules(th.ID)
	if !th.ID.IsLogs() && policy.MeansOtherwise(order.Policy, rules) { // the next pass begins the delay
		return nil, manifest.ErrChanged
	}
	ctx = derived.NewContext(ctx, rules)
	budget := memory.NewForRequests(setting.Bytes(memory.Fit(thinBytes)), "memory_limit_bytes", nil, nil)
	t := &thinning{th: th, order: order, readable: th.withoutDamaged(s), judge: th.Judge(th.Blocklist(cache), budget, th.ID)}
	if t.Selection, err = t.judge.Select(ctx, t.readable, order); err != nil {
		return nil, err
	}
	if len(t.Inputs) == 0 {
		_, err = th.Manifests.Commit(ctx, th.ID, t.Unchanged)
		return &t.sum, err
	}
	if err := t.replaceInputs(ctx, s); err != nil {
		return nil, &rewriteError{error: err, inputs: job.IDsOf(t.Inputs)}
	}
	if th.ID.IsLogs() {
		th.Logger.Info("the log records of traces that are no longer stored were removed", "tenant", th.ID.Owner(), "blocks", len(t.Inputs), "kept_records", t.sum.Spans)
		return &t.sum, nil
	}
	th.Metrics.ThinnedSpans.Add(float64(t.sum.Removed))
	th.Metrics.ThinningRewrote.Add(float64(t.sum.Spans))
	th.Logger.Info("retention rules have removed traces", "tenant", th.ID, "blocks", len(t.Inputs), "removed_spans", t.sum.Removed, "kept_spans", t.sum.Spans,
		"stored_before", retention.HourOf(order.Blocks[0]).UTC().Format(time.RFC3339))
	return &t.sum, nil
}

// thinning is a rewrite by retention rules.
type thinning struct {
	*rewrite.Rewrite
	th    *Thinner
	order retention.Job
	*retention.Selection
	judge      retention.Judge
	readable   *manifest.State
	sum        block.Merged
	loss       retention.Loss
	operations *rollups.Built // of the removed spans
}

// rewriteError names the inputs of a failed thinning, which include the blocks that it took along.
type rewriteError struct {
	error
	inputs []ulid.ULID
}

func (e *rewriteError) Unwrap() error { return e.error }

// replaceInputs writes and commits all outputs, or else deletes them.
func (t *thinning) replaceInputs(ctx context.Context, s *manifest.State) error {
	if err := t.th.KeepArchived(ctx, t.Inputs); err != nil {
		return err
	}
	t.Rewrite = t.th.rewriter.Begin(s, job.NewID(t.order.Now), t.Inputs)
	defer t.End()
	if err := t.writeKept(ctx); err != nil {
		return t.Abandon(ctx, err)
	}
	return t.commitWithRollups(ctx)
}

// writeKept writes the traces that are kept, and computes what the service graph loses without the others.
func (t *thinning) writeKept(ctx context.Context) error {
	for _, o := range t.Outputs {
		j := plan.JobOf(o.Inputs, levelOf(o.Inputs), t.th.BlockBytes())
		if err := t.add(ctx, o.Inputs, o.Inputs, block.MergeOptions{Level: j.Level, MaxRows: j.MaxSpans, Hidden: o.Lacks, Thinning: &o.Thinning}); err != nil {
			return err
		}
	}
	after, err := t.Replace().Apply(t.readable)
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
	undo, sum := t.Mark(), t.sum
	for attempt := 1; ; attempt++ {
		err := t.rebase(ctx)
		if err == nil {
			err = t.writeRollups(ctx)
		}
		if err != nil {
			return t.Abandon(ctx, err)
		}
		op := manifest.Thin{Replace: t.Replace(), LastTombstone: t.Before.LastTombstone, Needs: t.loss.Needs}
		if t.loss.Exclusive {
			op.OnlyAfter = t.Before
		}
		ops := []manifest.Op{op}
		if len(t.Unchanged) > 0 { // a change with this operation cannot be forwarded
			ops = append(ops, t.Unchanged)
		}
		err = t.TryCommit(ctx, ops...)
		if !errors.Is(err, manifest.ErrChanged) || len(op.Needs) == 0 || attempt == maxRebases {
			return t.Settle(ctx, err)
		}
		// Blocks never return to the manifest, so the refusal is final. A rebuild must not find two sets of rollups.
		if err := undo(ctx); err != nil {
			return t.Abandon(ctx, err)
		}
		t.sum = sum
	}
}

// rebase updates the lost edges if the newest manifest lacks a block on which they depend.
func (t *thinning) rebase(ctx context.Context) error {
	if len(t.loss.Needs) == 0 {
		return nil
	}
	s, err := t.th.Manifests.Read(ctx, t.th.ID, 0)
	switch {
	case err != nil:
	case s.LastTombstone != t.Before.LastTombstone || !s.HasAll(t.Replaced):
		err = manifest.ErrChanged
	case !s.HasAll(t.loss.Needs):
		t.th.Metrics.ThinningRebases.Inc()
		t.loss, err = t.judge.Rebase(ctx, t.th.withoutDamaged(s))
	}
	return err
}

func (t *thinning) writeRollups(ctx context.Context) error {
	if t.th.ID.IsLogs() {
		return nil
	}
	removed := t.operations.WithEdges(byPart(t.loss.Edges, t.Inputs))
	record := &block.Thinning{Share: retention.All, Weight: 1, At: t.order.Policy.LastEnded(t.order.Now.Sub(retention.HourOf(t.order.Blocks[0])))}
	return t.add(ctx, nil, t.Inputs, block.MergeOptions{Level: int(levelOf(t.Inputs)), Removed: removed, Thinning: record})
}

// add writes outputs that are as old as the newest of some blocks.
func (t *thinning) add(ctx context.Context, inputs, asOldAs []*manifest.Entry, o block.MergeOptions) error {
	o.Origin = rewrite.OriginOf(asOldAs...)
	o.Origin.Job = t.Job
	if len(inputs) == 0 {
		o.Origin.JobRows = new(t.sum.Spans)
	}
	m, err := t.Write(ctx, inputs, o)
	if err == nil {
		t.sum.Blocks = append(t.sum.Blocks, m.Blocks...)
		t.sum.Spans += m.Spans
		t.sum.Removed += m.Removed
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
	level := manifest.HourLevel
	for _, e := range inputs {
		level = max(level, e.Level)
	}
	return level
}
