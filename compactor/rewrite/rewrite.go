package rewrite

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// Rewrite replaces some blocks with the outputs of one or more merges. Call Write for each merge, and then
// either Commit or Abandon, and at last End. No input is removed until the outputs have been read back and verified.
type Rewrite struct {
	Before   *manifest.State
	Job      ulid.ULID
	Replaced []ulid.ULID

	rw      *Rewriter
	made    []ulid.ULID // blocks that may have objects
	outputs []*manifest.Entry
	ends    []func() // of the tombstone filters
	// exclusive is set if the outputs would count twice beside those of a rival. See block.Origin.Job.
	exclusive bool
}

// End tells deletions that the rewrite has left no objects that they do not know.
func (r *Rewrite) End() {
	for _, end := range r.ends {
		end()
	}
}

// OriginOf returns the Origin of a block that replaces some others. It is as old as the newest of them.
func OriginOf(inputs ...*manifest.Entry) *block.Origin {
	return &block.Origin{Stored: slices.MaxFunc(inputs, plan.ByAge).Committed}
}

// Write merges some of the inputs. It applies the tombstones of the manifest, in addition to o.Hidden. o must
// have an Origin.
func (r *Rewrite) Write(ctx context.Context, from []*manifest.Entry, o block.MergeOptions) (*block.Merged, error) {
	rw, s := r.rw, r.Before
	inputs := make([]*block.Block, len(from))
	for i, e := range from {
		b, err := rw.Open(e.Meta(rw.ID))
		if err != nil {
			return nil, err
		}
		inputs[i] = b
	}
	o.Tenant, o.ClusterID, o.Lineage, o.Rules, o.Scratch = rw.ID, rw.ClusterID, r.Replaced, rw.Rules(rw.ID), rw.Scratch
	r.exclusive = !o.Origin.Job.IsZero()
	var err error
	if o.Origin.Ancestors, err = rw.ancestorsOf(ctx, r.Replaced); err != nil {
		return nil, err
	}
	if o.Redactions, err = rw.redactionsFor(s, from); err != nil {
		return nil, err
	}
	if o.EditRemoved, err = rollupEditFor(s, from, o.Rules); err != nil {
		return nil, err
	}
	deleted, end := rw.filterFor(ctx, s, from)
	r.ends = append(r.ends, end)
	hidden := o.Hidden
	o.Hidden = func(t *trace.ID) bool { return deleted.isDeleted(t) || hidden != nil && hidden(t) }
	if rw.Model != nil {
		m, err := rw.Model.Merge(ctx, from, o)
		if err == nil {
			r.addOutputs(m, o.Origin.Stored)
		}
		return m, err
	}
	undo, next := r.Mark(), r.outputsIn(ctx)
	m, err := block.Merge(ctx, inputs, next, o)
	if err == nil && deleted.found && len(m.UnusedKeys) > 0 { // keys are data too, and name columns
		if err = undo(ctx); err == nil {
			o.WithoutColumns = m.UnusedKeys
			m, err = block.Merge(ctx, inputs, next, o)
		}
	}
	if err = errors.Join(err, deleted.err()); err == nil {
		err = m.Verify(ctx, func(m *block.Meta) (*block.Block, error) { return rw.Open(m) })
	}
	if err != nil {
		return nil, err
	}
	r.addOutputs(m, o.Origin.Stored)
	return m, nil
}

// nextOutput creates a block.
type nextOutput = func() (ulid.ULID, block.Output, error)

func (r *Rewrite) outputsIn(ctx context.Context) nextOutput {
	return func() (ulid.ULID, block.Output, error) {
		b := ulid.Make()
		r.made = append(r.made, b)
		return b, backend.BlockOutput(ctx, r.rw.Store, r.rw.ID, b), nil
	}
}

// Mark returns a function that deletes the outputs which are written from now on. Use it only while no commit of
// them can still take effect.
func (r *Rewrite) Mark() (undo func(context.Context) error) {
	made, outputs := len(r.made), len(r.outputs)
	return func(ctx context.Context) error {
		if err := r.rw.DeleteObjects(ctx, r.made[made:]); err != nil {
			return err
		}
		r.made, r.outputs = r.made[:made], r.outputs[:outputs]
		return nil
	}
}

func (r *Rewrite) addOutputs(m *block.Merged, committed int64) {
	for _, b := range m.Blocks {
		e := manifest.NewEntry(b, time.Unix(0, committed))
		e.AppliedTombstones = r.Before.LastTombstone
		r.outputs = append(r.outputs, e)
	}
}

// Abandon deletes the outputs after an error. No other process knows them, so that is safe.
func (r *Rewrite) Abandon(ctx context.Context, err error) error {
	return errors.Join(err, r.rw.discard(ctx, r.made))
}

// Replace returns the change of the manifest for the outputs so far.
func (r *Rewrite) Replace() manifest.Replace {
	op := manifest.Replace{Job: r.Job, Inputs: r.Replaced, Outputs: r.outputs, Why: manifest.Merged, BegunAt: r.Before.Version}
	if len(op.Outputs) == 0 {
		op.Why = manifest.Dropped
	}
	return op
}

// Commit changes the manifest, or else deletes the outputs.
func (r *Rewrite) Commit(ctx context.Context, ops ...manifest.Op) error {
	return r.Settle(ctx, r.TryCommit(ctx, ops...))
}

// TryCommit changes the manifest. Pass its result to Settle, unless it is a refusal that is final.
func (r *Rewrite) TryCommit(ctx context.Context, ops ...manifest.Op) error {
	failpoint.Reach("merge-commit")
	_, err := r.rw.Manifests.Commit(ctx, r.rw.ID, ops...)
	failpoint.Reach("merge-committed")
	if err == nil && r.exclusive {
		r.recordCommit(ctx)
	}
	return err
}

// recordCommit tells a rebuild of the manifest that this job has won. After a failure, the next sweep does that.
func (r *Rewrite) recordCommit(ctx context.Context) {
	if err := r.rw.Manifests.BackUpCommitted(ctx, r.rw.ID, r.outputs); err != nil && ctx.Err() == nil {
		r.rw.Logger.Warn("if the manifest is lost before the next sweep, a rebuild may not know that a compaction was committed", "tenant", r.rw.ID, "err", err)
	}
}

// Settle deletes the outputs if err, the result of TryCommit, is not nil. It returns err.
func (r *Rewrite) Settle(ctx context.Context, err error) error {
	if err == nil || len(r.made) == 0 {
		return err
	}
	// The commit may have succeeded, or may still take effect later. Aborting the outputs rules out both,
	// so that they can be deleted. If the abort fails, a sweep cleans up.
	a := manifest.Abort{}
	for _, b := range r.made {
		a.Blocks = append(a.Blocks, manifest.Removed{ID: b, Job: r.Job})
	}
	if _, no := r.rw.Manifests.Commit(ctx, r.rw.ID, a); no == nil {
		return r.Abandon(ctx, err)
	}
	return err
}
