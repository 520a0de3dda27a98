package compactor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// rewrite replaces some blocks with the outputs of one or more merges. Call write for each merge, and then
// either commit or abandon, and at last end. No input is removed until the outputs have been read back and verified.
type rewrite struct {
	c      *Compactor
	tenant tenant.ID
	before *manifest.State
	job    ulid.ULID
	inputs []ulid.ULID

	made    []ulid.ULID // blocks that may have objects
	outputs []*manifest.Entry
	ends    []func() // of the tombstone filters
}

// end tells deletions that the rewrite has left no objects that they do not know.
func (r *rewrite) end() {
	for _, end := range r.ends {
		end()
	}
}

// originOf returns the Origin of a block that replaces some others. It is as old as the newest of them.
func originOf(inputs ...*manifest.Entry) *block.Origin {
	return &block.Origin{Stored: slices.MaxFunc(inputs, byAge).Committed}
}

// write merges some of the inputs. It applies the tombstones of the manifest, in addition to o.Hidden. o must
// have an Origin.
func (r *rewrite) write(ctx context.Context, from []*manifest.Entry, o block.MergeOptions) (*block.Merged, error) {
	c, id, s := r.c, r.tenant, r.before
	inputs := make([]*block.Block, len(from))
	for i, e := range from {
		b, err := c.open(id, e.Meta(id))
		if err != nil {
			return nil, err
		}
		inputs[i] = b
	}
	next := func() (ulid.ULID, block.Output, error) {
		b := ulid.Make()
		r.made = append(r.made, b)
		return b, backend.BlockOutput(ctx, c.store, id, b), nil
	}
	o.Tenant, o.ClusterID, o.Lineage, o.Rules, o.Scratch = id, c.opts.ClusterID, r.inputs, c.opts.Rules(id), c.opts.Scratch
	var err error
	if o.Origin.Ancestors, err = c.ancestorsOf(ctx, id, r.inputs); err != nil {
		return nil, err
	}
	if o.Redactions, err = c.redactionsFor(id, s, from); err != nil {
		return nil, err
	}
	if o.EditRemoved, err = rollupEditFor(s, from, o.Rules); err != nil {
		return nil, err
	}
	deleted, end := c.filterFor(ctx, id, s, from)
	r.ends = append(r.ends, end)
	hidden := o.Hidden
	o.Hidden = func(t *trace.ID) bool { return deleted.isDeleted(t) || hidden != nil && hidden(t) }
	if c.opts.Model != nil {
		m, err := c.opts.Model.Merge(ctx, from, o)
		if err == nil {
			r.addOutputs(m, o.Origin.Stored)
		}
		return m, err
	}
	first := len(r.made)
	m, err := block.Merge(ctx, inputs, next, o)
	if err == nil && deleted.found && len(m.UnusedKeys) > 0 { // keys are data too, and name columns
		if err = c.deleteObjects(ctx, id, r.made[first:]); err == nil {
			r.made, o.WithoutColumns = r.made[:first], m.UnusedKeys
			m, err = block.Merge(ctx, inputs, next, o)
		}
	}
	if err = errors.Join(err, deleted.err()); err == nil {
		err = m.Verify(ctx, func(m *block.Meta) (*block.Block, error) { return c.open(id, m) })
	}
	if err != nil {
		return nil, err
	}
	r.addOutputs(m, o.Origin.Stored)
	return m, nil
}

func (r *rewrite) addOutputs(m *block.Merged, committed int64) {
	for _, b := range m.Blocks {
		e := manifest.NewEntry(b, time.Unix(0, committed))
		e.AppliedTombstones = r.before.LastTombstone
		r.outputs = append(r.outputs, e)
	}
}

// abandon deletes the outputs after an error. No other process knows them, so that is safe.
func (r *rewrite) abandon(ctx context.Context, err error) error {
	return errors.Join(err, r.c.discard(ctx, r.tenant, r.made))
}

// replace returns the change of the manifest for the outputs so far.
func (r *rewrite) replace() manifest.Replace {
	op := manifest.Replace{Job: r.job, Inputs: r.inputs, Outputs: r.outputs, Why: manifest.Merged, BegunAt: r.before.Version}
	if len(op.Outputs) == 0 {
		op.Why = manifest.Dropped
	}
	return op
}

// commit changes the manifest, or else deletes the outputs.
func (r *rewrite) commit(ctx context.Context, ops ...manifest.Op) error {
	return r.settle(ctx, r.tryCommit(ctx, ops...))
}

func (r *rewrite) tryCommit(ctx context.Context, ops ...manifest.Op) error {
	failpoint.Reach("merge-commit")
	_, err := r.c.manifests.Commit(ctx, r.tenant, ops...)
	failpoint.Reach("merge-committed")
	return err
}

// settle deletes the outputs if err, the result of tryCommit, is not nil. It returns err.
func (r *rewrite) settle(ctx context.Context, err error) error {
	if err == nil || len(r.made) == 0 {
		return err
	}
	// The commit may have succeeded, or may still take effect later. Aborting the outputs rules out both,
	// so that they can be deleted. If the abort fails, a sweep cleans up.
	a := manifest.Abort{}
	for _, b := range r.made {
		a.Blocks = append(a.Blocks, manifest.Removed{ID: b, Job: r.job})
	}
	if _, no := r.c.manifests.Commit(ctx, r.tenant, a); no == nil {
		return r.abandon(ctx, err)
	}
	return err
}
