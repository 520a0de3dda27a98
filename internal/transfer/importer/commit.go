package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// commit turns the chosen hours into blocks, and commits them.
func (j *Job) commit(ctx context.Context, choose func(*hourBatch) bool) error {
	if err := j.commitBackground(ctx); err != nil {
		return err
	}
	var chosen []*hourBatch
	for _, h := range j.hours {
		if choose(h) {
			if err := j.build(ctx, h); err != nil {
				return err
			}
			chosen = append(chosen, h)
		}
	}
	for _, h := range chosen {
		delete(j.hours, h.start) // the manifest may come to list its blocks, so Run must not discard them
	}
	return j.commitBuilt(ctx, chosen)
}

// commitBuilt adds the blocks of some hours to the manifest in one step, and then records the tasks that this
// completes.
func (j *Job) commitBuilt(ctx context.Context, chosen []*hourBatch) error {
	if !j.o.DryRun {
		var err error
		if chosen, err = j.addBlocks(ctx, chosen); err != nil {
			return err
		}
	}
	for _, h := range chosen {
		for _, m := range h.built {
			j.result.Blocks++
			j.result.Imported += int64(m.Rows)
		}
		j.result.Duplicates += h.duplicates
		for t := range h.tasks {
			j.release(t)
		}
	}
	j.Progress.Imported.Store(j.result.Imported)
	if j.o.DryRun {
		return nil
	}
	return j.journal.flush(ctx)
}

// addBlocks completes the blocks of some hours and adds them to the manifest. It returns the hours without
// those that were closed meanwhile.
func (j *Job) addBlocks(ctx context.Context, hours []*hourBatch) ([]*hourBatch, error) {
	var metas []*block.Meta
	var ids []ulid.ULID
	for _, h := range hours {
		for _, m := range h.built {
			metas, ids = append(metas, m), append(ids, m.Block)
		}
	}
	if len(metas) == 0 {
		return hours, nil
	}
	// The compactor never deletes a complete block that is in no manifest, so the next import has to.
	pending, err := j.journal.write(ctx, &record{Pending: ids})
	if err != nil {
		return nil, err
	}
	for _, m := range metas {
		raw, err := m.Encode()
		if err == nil {
			err = j.o.Store.Put(ctx, backend.BlockPrefix(m.Tenant, m.Block)+block.MetaObject, raw)
		}
		if err != nil {
			return nil, err
		}
	}
	for len(hours) > 0 {
		s, err := j.o.Manifests.Commit(ctx, j.o.Tenant, addHours(hours))
		if err == nil {
			break
		} else if !errors.Is(err, errClosed) {
			return nil, err
		}
		closed := closedIn(s)
		hours = slices.DeleteFunc(hours, func(h *hourBatch) bool {
			lost := h.overlaps(closed)
			if lost {
				j.discard(h)
				j.result.Problems++
				j.o.Report(fmt.Sprintf("the hour from %s is not imported: %v", time.Unix(0, int64(h.start)).UTC().Format(time.RFC3339), errClosed))
			}
			return lost
		})
	}
	return hours, j.o.Store.Delete(ctx, pending)
}

var errClosed = fmt.Errorf("%w: spans of its time were downsampled, or the tenant was deleted, during the import", manifest.ErrRefused)

// addHours adds blocks, unless the time of one of them has been closed since its spans were filtered.
type addHours []*hourBatch

// Apply implements manifest.Op.
func (a addHours) Apply(s *manifest.State) (_ *manifest.State, err error) {
	closed := closedIn(s)
	for _, h := range a {
		for _, m := range h.built {
			if s.Block(m.Block) != nil || s.WasRemoved(m.Block) {
				continue // by an attempt whose response was lost
			}
			if h.overlaps(closed) {
				return nil, errClosed
			}
			// Retention counts from the newest span.
			add := manifest.Add{Block: manifest.NewEntry(m, time.Unix(0, int64(max(m.Normal.MaxStart, 1)))), BegunAt: h.begunAt}
			if s, err = add.Apply(s); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// overlaps reports whether the hour's blocks may have a span in a closed time.
func (h *hourBatch) overlaps(closed ranges) bool {
	for _, m := range h.built {
		for _, r := range closed {
			if !h.closed.covers(r.intersect(Range{m.Normal.MinStart, m.Normal.MaxStart + 1})) {
				return true
			}
		}
	}
	return false
}

// abortPending deletes the blocks that an interrupted import has completed, but has not added to the manifest.
func (j *Job) abortPending(ctx context.Context) error {
	for _, id := range j.journal.pending {
		_, err := j.o.Manifests.Commit(ctx, j.o.Tenant, manifest.Abort{Blocks: []manifest.Removed{{ID: id, Job: ulid.Make()}}})
		if errors.Is(err, manifest.ErrRefused) {
			continue // the block was added, or the store cannot rule that out
		}
		if err == nil {
			err = j.blocks.Discard(j.o.Store, j.o.Tenant, id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
