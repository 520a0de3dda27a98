package storecopy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// A tombstone names traces by their IDs, which mean the same in both stores. It may also select data by time or
// by names: a whole tenant, an attribute of all spans, or rows of rollups. Those selections were meant for the
// store in which they were made. So a tombstone of the source is narrowed to its IDs before it could select
// data of the destination.

// checkDeletions returns an error if a deletion of one store would remove data of the other that it was not
// meant for, or is too damaged to be applied in the destination.
func (m *tenantMerge) checkDeletions(ctx context.Context) error {
	if err := m.refuseMatching(ctx, m.src, "source"); err != nil {
		return err
	}
	if err := m.refuseMatching(ctx, m.dst, "destination"); err != nil {
		return err
	}
	if err := m.refuseDamagedRuns(ctx); err != nil {
		return err
	}
	for _, t := range m.incoming() {
		if !m.selectsOwnData(t) {
			continue
		}
		if !m.Distinct { // if it were narrowed, the destination's copies of the source's spans would keep the deleted data
			return fmt.Errorf("deletion %s of the source would also remove %s of the destination's data: repeat it in the destination first, merge in the other direction, or add --distinct if the stores never held the same spans", t.ID, selectionOf(t))
		}
		purging, err := m.isPurging(ctx, t)
		if err != nil {
			return err
		}
		pending := func(e *manifest.Entry) bool { return e.AppliedTombstones < t.Seq && selects(t, e, nil) }
		if purging || slices.ContainsFunc(m.from.Blocks, pending) {
			return fmt.Errorf("deletion %s has not removed all of its data from the source: run Clew with that store, and clew delete receipt %[1]s --now --wait", t.ID)
		}
	}
	return nil
}

// refuseMatching returns an error if a deletion in a store has not found all of its traces yet. After the merge
// it would go on, and match those of both stores.
func (m *tenantMerge) refuseMatching(ctx context.Context, s backend.Store, side string) error {
	requests, err := deletion.Unmatched(ctx, s, m.id)
	if err != nil {
		return err
	}
	for _, request := range requests {
		r, err := deletion.Get(ctx, s, m.id, request)
		if err != nil && !errors.Is(err, backend.ErrNotFound) {
			return err
		}
		if err == nil && r.State == deletion.Matching && !r.DryRun {
			return fmt.Errorf("deletion %s is still matching in the %s: run Clew with that store until clew delete list shows another state", request, side)
		}
	}
	return nil
}

// refuseDamagedRuns returns an error if the merge would add a tombstone whose trace IDs are lost. That would stop
// the queries of the destination's own data too.
func (m *tenantMerge) refuseDamagedRuns(ctx context.Context) error {
	for i := range m.from.Tombstones {
		t := &m.from.Tombstones[i]
		own := m.to.Tombstone(t.ID)
		if own != nil && own.Count() >= t.Count() {
			continue
		}
		if err := verifyRuns(ctx, m.src, m.id, t); err != nil {
			return fmt.Errorf("source: %w. Restore them from a backup, and merge again", err)
		}
	}
	return nil
}

// receipt returns the source's record of a deletion, or nil if it is lost.
func (m *tenantMerge) receipt(ctx context.Context, t *manifest.Tombstone) (*deletion.Record, error) {
	r, err := deletion.Get(ctx, m.src, m.id, t.ID)
	if isLostRecord(err) {
		return nil, nil
	}
	return r, err
}

// isPurging reports whether the source still has bytes of a deletion to remove.
func (m *tenantMerge) isPurging(ctx context.Context, t *manifest.Tombstone) (bool, error) {
	r, err := m.receipt(ctx, t)
	return r != nil && r.NeedsPurge(), err
}

// tombstonesOnlyIn returns the deletions of one manifest that another does not have.
func tombstonesOnlyIn(s, other *manifest.State) (only []*manifest.Tombstone) {
	for i := range s.Tombstones {
		if other.Tombstone(s.Tombstones[i].ID) == nil {
			only = append(only, &s.Tombstones[i])
		}
	}
	return only
}

// incoming returns the tombstones that the merge adds to the destination.
func (m *tenantMerge) incoming() []*manifest.Tombstone { return tombstonesOnlyIn(m.from, m.to) }

// ownTenantDeletion returns when the tenant was last deleted in the destination alone, or 0.
func (m *tenantMerge) ownTenantDeletion() (at int64) {
	for _, t := range m.to.Tombstones {
		// A narrowed tombstone in the source has not deleted the source's own data.
		if there := m.from.Tombstone(t.ID); there == nil || there.StoredBefore == 0 {
			at = max(at, t.StoredBefore)
		}
	}
	return at
}

// deletedAt returns the time up to which the source's data may be a copy of what the destination has deleted
// with the whole tenant, or 0.
func (m *tenantMerge) deletedAt() int64 {
	if m.Distinct {
		return 0
	}
	return m.ownTenantDeletion()
}

// selects reports whether a tombstone may change a block other than by trace IDs. It ignores the attributes
// that the block has lost to its own tombstones.
func selects(t *manifest.Tombstone, e *manifest.Entry, own []manifest.Tombstone) bool {
	if rows := deletion.RollupSelection(t.Rollups); len(rows) > 0 && e.RollupsOnly() {
		return rows.Check() != nil || rows.Covers(e)
	}
	parts := partsOf(e)
	return slices.ContainsFunc(parts[:], func(p *manifest.Part) bool { return p.Traces > 0 && redacts(t, p.MinStart, p.MaxStart, own) })
}

// selectsArchived is selects for an archived trace.
func selectsArchived(t *manifest.Tombstone, e *archive.Entry, own []manifest.Tombstone) bool {
	start := uint64(e.Start) * nanosPerMilli
	return redacts(t, start, start+uint64(e.Duration*1e9)+nanosPerMilli, own)
}

// redacts reports whether a tombstone removes its attribute from spans that start from first to last.
func redacts(t *manifest.Tombstone, first, last uint64, own []manifest.Tombstone) bool {
	return first < t.StartedBefore && !slices.ContainsFunc(own, func(o manifest.Tombstone) bool {
		return o.Attribute == t.Attribute && o.StartedBefore > min(last, t.StartedBefore-1)
	})
}

// selectionOf says what a tombstone selects other than by trace IDs.
func selectionOf(t *manifest.Tombstone) string {
	if t.Attribute != "" {
		return "the attribute " + t.Attribute
	}
	return "rows in the rollups"
}

// selectsOwnData reports whether a tombstone of the source may change what only the destination has.
func (m *tenantMerge) selectsOwnData(t *manifest.Tombstone) bool {
	inBlock := func(e *manifest.Entry) bool { return selects(t, e, m.to.Tombstones) && m.from.Block(e.ID) == nil }
	inArchive := func(e archive.Entry) bool { return selectsArchived(t, &e, m.to.Tombstones) }
	return slices.ContainsFunc(m.to.Blocks, inBlock) || slices.ContainsFunc(m.toArchive, inArchive)
}

func (m *tenantMerge) mustNarrow(t *manifest.Tombstone) bool {
	return t.StoredBefore != 0 || m.selectsOwnData(t)
}

// mergeReceipts copies the records of the deletions that are narrowed. A purge follows the record, and would
// otherwise remove the destination's saved queries, stored rules and alert history.
func (m *tenantMerge) mergeReceipts(ctx context.Context) error {
	for _, t := range m.incoming() {
		if !m.mustNarrow(t) {
			continue
		}
		r, err := m.receipt(ctx, t)
		if err == nil && r != nil {
			err = deletion.Adopt(ctx, m.dst, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mergeTombstones adds the source's tombstones to the destination.
func (m *tenantMerge) mergeTombstones(ctx context.Context) error {
	for i := range m.from.Tombstones {
		t := &m.from.Tombstones[i]
		add, own := t.Op(), m.to.Tombstone(t.ID)
		switch {
		case own != nil && own.Count() >= t.Count():
			continue
		case own != nil: // the source has matched more traces
			add.StoredBefore, add.StartedBefore, add.Rollups = own.StoredBefore, own.StartedBefore, own.Rollups
		case m.mustNarrow(t):
			add.StoredBefore, add.StartedBefore, add.Rollups = 0, 0, nil
		}
		backup, err := manifest.ReadTombstoneBackup(ctx, m.src, m.id, t.ID)
		if err != nil && !errors.Is(err, backend.ErrNotFound) && !errors.Is(err, manifest.ErrCorrupt) {
			return err
		}
		add.Blocks = backup.Blocks
		if _, err := m.lists.AddTombstone(ctx, m.id, add); err != nil {
			return err
		}
		if !m.id.IsLogs() { // a twin is no deletion of its own
			m.deletions++
		}
	}
	return nil
}

// reportRedacted names the deletions of the destination that may change the source's data as it arrives.
func (m *tenantMerge) reportRedacted(blocks []*manifest.Entry) {
	for i := range m.to.Tombstones {
		t := &m.to.Tombstones[i]
		if there := m.from.Tombstone(t.ID); there != nil && there.StartedBefore == t.StartedBefore && len(there.Rollups) >= len(t.Rollups) {
			continue
		}
		var ids []ulid.ULID
		for _, e := range blocks {
			if selects(t, e, m.from.Tombstones) {
				ids = append(ids, e.ID)
			}
		}
		switch {
		case len(ids) > 0:
			m.omit(Redacted, "%s in %s: deletion %s of the destination applies there", selectionOf(t), some("block", ids), t.ID)
		case slices.ContainsFunc(m.fromArchive, func(e archive.Entry) bool { return selectsArchived(t, &e, m.from.Tombstones) }):
			m.omit(Redacted, "%s in archived traces: deletion %s of the destination applies there", selectionOf(t), t.ID)
		}
	}
}
