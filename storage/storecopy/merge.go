package storecopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// merge adds the source's data to a destination that keeps its own. Spans that both have are
// duplicates, which queries count once. Indexes are left out: the compactor builds them again.
func (j *job) merge(ctx context.Context) error {
	tenants, err := tenantsOf(ctx, j.src)
	if err != nil {
		return err
	}
	for _, id := range tenants {
		// The state goes first, because tombstones refer to objects in it.
		if err := j.each(ctx, j.src, string(id)+"/", j.mergeState); err != nil {
			return err
		}
		if err := j.mergeBlocks(ctx, id); err != nil {
			return err
		}
		if err := archiveIn(j.dst).Merge(ctx, id, archiveIn(j.src)); err != nil {
			return err
		}
	}
	return nil
}

func archiveIn(s backend.Store) *archive.Store {
	return archive.New(s, archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return readManifest(ctx, s, id) })
}

// refuseUnmatchedDeletions returns an error if a deletion in the source has not found all of its traces yet.
// In the destination it would go on, and match data that it was not meant for.
func (j *job) refuseUnmatchedDeletions(ctx context.Context) error {
	tenants, err := tenantsOf(ctx, j.src)
	if err != nil {
		return err
	}
	for _, id := range tenants {
		requests, err := deletion.Unmatched(ctx, j.src, id)
		if err != nil {
			return err
		}
		for _, request := range requests {
			r, err := deletion.Get(ctx, j.src, id, request)
			if err != nil && !errors.Is(err, backend.ErrNotFound) {
				return err
			}
			if err == nil && r.State == deletion.Matching && !r.DryRun {
				return fmt.Errorf("deletion %s of tenant %s is still matching in the source: run Clew with that store until clew delete list shows another state", request, id)
			}
		}
	}
	return nil
}

// mergeBlocks copies a tenant's live blocks, and adds them to its manifest in one step.
func (j *job) mergeBlocks(ctx context.Context, id tenant.ID) error {
	from, err := readManifest(ctx, j.src, id)
	if err != nil || from.Version == 0 {
		return err
	}
	lists, err := j.destinationManifests()
	if err != nil {
		return err
	}
	to, err := lists.Commit(ctx, id) // a manifest must exist before the first block
	if err != nil {
		return err
	}
	if from, err = j.mergeTombstones(ctx, lists, id, from, to); err != nil {
		return err
	}
	prefix := string(id) + "/blocks/"
	err = j.each(ctx, j.src, prefix, func(ctx context.Context, o backend.Object) error {
		folder, _, _ := strings.Cut(o.Key[len(prefix):], "/")
		if b, err := ulid.ParseStrict(folder); err != nil || from.Block(b) == nil || to.WasRemoved(b) {
			return nil
		}
		return j.ensure(ctx, o)
	})
	if err != nil {
		return err
	}
	var ops []manifest.Op
	for _, e := range from.Blocks {
		added := *e
		added.AppliedTombstones = 0 // tombstones have other numbers in the destination
		ops = append(ops, manifest.Add{Block: &added, BegunAt: to.Version})
	}
	var coverage []block.Coverage // keeps the WAL from adding these spans again
	for _, s := range from.Coverage {
		coverage = append(coverage, s.Coverage)
	}
	ops = append(ops, manifest.Cover{Coverage: coverage})
	for _, p := range from.Pins {
		ops = append(ops, manifest.AddPin{Name: p.Name})
	}
	_, err = lists.Commit(ctx, id, ops...)
	return err
}

// mergeTombstones makes the deletions of each store apply to the data of both. It adds the source's
// tombstones to the destination. It returns the source's manifest without the blocks that were stored before
// the tenant was deleted in the destination.
func (j *job) mergeTombstones(ctx context.Context, lists *manifest.Manifests, id tenant.ID, from, to *manifest.State) (*manifest.State, error) {
	for i := range from.Tombstones {
		if _, err := lists.AddTombstone(ctx, id, from.Tombstones[i].Op()); err != nil {
			return nil, err
		}
	}
	own := slices.DeleteFunc(slices.Clone(to.Tombstones), func(t manifest.Tombstone) bool { return from.Tombstone(t.ID) != nil })
	deletedAt, kept := deletion.StoredBefore(own), *from
	kept.Blocks = slices.DeleteFunc(slices.Clone(from.Blocks), func(e *manifest.Entry) bool { return deletedAt != 0 && e.Committed <= deletedAt })
	if n := len(from.Blocks) - len(kept.Blocks); n > 0 {
		j.Logger.Warn("blocks are not copied: they were stored before the tenant was deleted in the destination", "tenant", id, "blocks", n, "deleted_at", time.Unix(0, deletedAt).UTC())
	}
	return &kept, nil
}

// mergeState copies limits and state that the destination does not have.
func (j *job) mergeState(ctx context.Context, o backend.Object) error {
	if class, _ := backend.Classify(o.Key); class != backend.State {
		return nil
	}
	if _, err := j.dst.Stat(ctx, o.Key); errors.Is(err, backend.ErrNotFound) {
		return j.ensure(ctx, o)
	} else if err != nil {
		return err
	}
	same, err := j.equal(ctx, o)
	if err == nil && !same {
		j.Logger.Warn("both stores have this object: the destination keeps its own", "key", o.Key)
	}
	return err
}
