package storecopy

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// copied reports whether an object belongs in the destination. A folder gets no roster: no cluster
// runs on one, and a stale roster would later make a bucket pass for a cluster's.
func (j *job) copied(key string) bool {
	class, _ := backend.Classify(key)
	return class.IsTenantData() || class == backend.TenantNames || class == backend.Roster && !j.dst.Local()
}

// mirror makes the destination's data equal to the source's.
func (j *job) mirror(ctx context.Context) error {
	// What an earlier copy has left and the source no longer has goes first: it takes space.
	err := j.each(ctx, j.dst, "", func(ctx context.Context, o backend.Object) error {
		if !j.copied(o.Key) {
			return nil
		}
		_, err := j.src.Stat(ctx, o.Key)
		if errors.Is(err, backend.ErrNotFound) {
			return j.dst.Delete(ctx, o.Key)
		}
		return err
	})
	if err != nil {
		return err
	}
	return j.each(ctx, j.src, "", func(ctx context.Context, o backend.Object) error {
		if !j.copied(o.Key) {
			return nil
		}
		return j.ensure(ctx, o)
	})
}

// checkMirror compares the destination as a whole with the source, and reads its manifests.
func (j *job) checkMirror(ctx context.Context) error {
	now, err := backend.ReadContents(ctx, j.dst)
	if err != nil {
		return err
	}
	if now.Digest != j.source.Digest {
		return fmt.Errorf("the destination changed during the copy: stop every Clew process that uses %s", j.dst)
	}
	tenants, err := tenantsOf(ctx, j.dst)
	if err != nil {
		return err
	}
	for _, id := range tenants {
		if err := j.checkTenant(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// checkTenant reports the blocks and deletions of a tenant that are incomplete in the destination.
func (j *job) checkTenant(ctx context.Context, id tenant.ID) error {
	hasManifest, err := hasKeys(ctx, j.dst, string(id)+"/manifest/")
	if err != nil {
		return err
	}
	folders, err := listBlocks(ctx, j.dst, id)
	if err != nil || !hasManifest && len(folders) == 0 {
		return err
	}
	state, err := j.checkManifest(ctx, id, hasManifest)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && !hasManifest:
		j.omitOf(id, Incomplete, "the manifest, which the source lacks and the copy cannot build: %v. Run clew inspect manifest --rebuild in the destination", err)
		return nil
	case err != nil:
		j.Logger.Warn("a manifest was copied exactly, and cannot be read: check it with clew inspect manifest --verify", "tenant", id, "err", err)
		return nil
	}
	for _, b := range folders.incomplete(state) {
		j.omitIncomplete(id, b, lostObjects)
	}
	for b := range folders {
		if !hasManifest && !folders.isFinished(b) && state.Block(b) == nil {
			j.omitIncomplete(id, b, lostMeta)
		}
	}
	for i := range state.Tombstones {
		if err := verifyRuns(ctx, j.dst, id, &state.Tombstones[i]); err != nil {
			j.omitOf(id, Incomplete, "%v. Restore them in the source from a backup, and copy again", err)
		}
	}
	return ctx.Err()
}

// checkManifest reads a tenant's manifest in the destination. A restored backup has none: a process
// would build it in a folder, but not in a bucket, so it is built here.
func (j *job) checkManifest(ctx context.Context, id tenant.ID, exists bool) (*manifest.State, error) {
	if exists {
		return readManifest(ctx, j.dst, id)
	}
	lists, err := j.destinationManifests()
	if err != nil {
		return nil, err
	}
	rebuilt, err := lists.RebuildCopy(ctx, id, j.src)
	if err != nil {
		return nil, err
	}
	for _, u := range rebuilt.Undecided {
		j.Logger.Warn("the source has no manifest, and the rebuilt one may give wrong counts", "tenant", id, "why", u.String())
	}
	return readManifest(ctx, j.dst, id)
}

func (j *job) destinationManifests() (*manifest.Manifests, error) {
	cluster, err := j.cluster()
	if err != nil {
		return nil, err
	}
	return manifest.Open(j.dst, manifest.Options{Cluster: cluster, ListMode: j.ListMode, Shared: !j.dst.Local()})
}

// readManifest reads a manifest without changing the store.
func readManifest(ctx context.Context, s backend.Store, id tenant.ID) (*manifest.State, error) {
	lists, err := manifest.OpenReadOnly(s)
	if err != nil {
		return nil, err
	}
	return lists.Read(ctx, id, 0)
}

// tenantsOf returns the folders of a store that can be tenants'.
func tenantsOf(ctx context.Context, s backend.Store) (ids []tenant.ID, err error) {
	names, err := s.Folders(ctx, "")
	for _, name := range names {
		if id, err := tenant.ParseStored(name); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, err
}

var errFound = errors.New("found")

func hasKeys(ctx context.Context, s backend.Store, prefix string) (bool, error) {
	err := s.List(ctx, prefix, func(backend.Object) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
