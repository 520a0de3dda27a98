package rewrite

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// tombstoneFilter applies the tombstones of a manifest to one merge.
type tombstoneFilter struct {
	inputs []*manifest.Entry
	seq    uint64 // the last tombstone that it applies
	cursor *deletion.Cursor
	found  bool // isDeleted has returned true
}

// filterFor returns the filter for a merge of some blocks. AwaitMerge counts the merge as running until end is
// called.
func (rw *Rewriter) filterFor(ctx context.Context, s *manifest.State, inputs []*manifest.Entry) (f *tombstoneFilter, end func()) {
	f = &tombstoneFilter{inputs: inputs, seq: s.LastTombstone, cursor: deletion.Deleted(rw.Store, rw.Tombstones, rw.ID, s.Tombstones, appliedBy(s, inputs)).Cursor(ctx)}
	rw.mu.Lock()
	defer rw.mu.Unlock()
	rw.filters = append(rw.filters, f)
	return f, func() {
		rw.mu.Lock()
		defer rw.mu.Unlock()
		rw.filters = slices.DeleteFunc(rw.filters, func(o *tombstoneFilter) bool { return o == f })
	}
}

// appliedBy returns the last tombstone that all of some blocks have applied.
func appliedBy(s *manifest.State, blocks []*manifest.Entry) uint64 {
	applied := s.LastTombstone
	for _, e := range blocks {
		applied = min(applied, e.AppliedTombstones)
	}
	return applied
}

// isDeleted reports whether a trace has a tombstone. Its results are valid only if err returns nil afterwards.
func (f *tombstoneFilter) isDeleted(t *trace.ID) bool {
	deleted := f.cursor.Has(t)
	f.found = f.found || deleted
	return deleted
}

func (f *tombstoneFilter) err() error { return f.cursor.Err() }

// redactionsFor returns the redactions that some inputs of a merge have not applied.
func (rw *Rewriter) redactionsFor(s *manifest.State, inputs []*manifest.Entry) (redaction.List, error) {
	return deletion.Redactions(rw.Store, rw.Tombstones, rw.ID, s.Tombstones, appliedBy(s, inputs))
}

// rollupEditFor returns what the tombstones change in the inputs' rollups of removed spans, or nil.
func rollupEditFor(s *manifest.State, inputs []*manifest.Entry, rules *derived.Rules) (rollups.Edit, error) {
	for _, e := range inputs {
		edit, err := deletion.RollupEdit(s.Tombstones, e, rules)
		if edit != nil && len(inputs) > 1 { // it must not change the rollups that were made after the deletion
			return nil, errors.New("rollups cannot be merged before a deletion has been applied to them")
		}
		if edit != nil || err != nil {
			return edit, err
		}
	}
	return nil, nil
}

// AwaitMerge waits for a merge of the tenant's blocks that began before the deletion
// took effect, because that merge may still write the data. It also waits for a merge that reads a block
// which has left the manifest, and so may have the data in scratch files.
func (rw *Rewriter) AwaitMerge(ctx context.Context, r *deletion.Record) (done bool, waitingFor string, err error) {
	rw.mu.Lock()
	running := slices.Clone(rw.filters)
	rw.mu.Unlock()
	if len(running) == 0 {
		return true, "", nil
	}
	s, err := rw.Manifests.Read(ctx, rw.ID, job.PurgeInterval)
	if err != nil {
		return false, "", err
	}
	t := s.Tombstone(r.ID)
	outdated := slices.ContainsFunc(running, func(f *tombstoneFilter) bool {
		return t != nil && f.seq < t.Seq || slices.ContainsFunc(f.inputs, func(e *manifest.Entry) bool { return s.Block(e.ID) == nil })
	})
	return !outdated, "a merge that began earlier is still running", nil
}
