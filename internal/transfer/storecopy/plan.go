package storecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
)

// plan reads both stores. It returns the identity that the destination will have, and whether the
// destination has data of its own that the source must be merged into.
func (j *job) plan(ctx context.Context) (id *backend.Identity, merge bool, err error) {
	if j.from, _, err = backend.ReadIdentity(ctx, j.src); err != nil {
		return nil, false, err
	}
	if j.from == nil {
		return nil, false, fmt.Errorf("the source, %s, has no %s: check its name and prefix. If it does hold data, start Clew with it once", j.src, backend.ClaimKey)
	}
	if err := j.from.Finished(j.src); err != nil {
		return nil, false, err
	}
	if j.to, j.toTag, err = backend.ReadIdentity(ctx, j.dst); err != nil {
		return nil, false, err
	}
	twin := j.to != nil && j.to.StoreID() == j.from.StoreID()
	if twin && !j.src.Local() && !j.dst.Local() {
		return nil, false, fmt.Errorf("%s and %s are the same store, or one is a copy that includes %s: Clew accepts either without clew store copy", j.src, j.dst, backend.ClaimKey)
	}
	if j.source, err = backend.ReadContents(ctx, j.src); err != nil {
		return nil, false, err
	}
	if j.target, err = backend.ReadContents(ctx, j.dst); err != nil {
		return nil, false, err
	}
	replace, err := j.mayReplace(ctx)
	if err != nil {
		return nil, false, err
	}
	if !replace && !j.Merge {
		return nil, false, fmt.Errorf("the destination, %s, holds other data (%d objects): choose an empty store or prefix, or add --merge to keep the data of both", j.dst, j.target.Objects)
	}
	cluster, err := j.cluster()
	if err != nil {
		return nil, false, err
	}
	switch {
	case replace:
		err = j.refuseLosses(ctx)
	case j.Distinct && j.to != nil && (twin || isWholeCopy(j.to, j.from) || isWholeCopy(j.from, j.to)):
		err = fmt.Errorf("one of %s and %s is a copy of the other, so they have held the same spans: omit --distinct", j.src, j.dst)
	default:
		err = j.eachTenant(ctx, (*tenantMerge).checkDeletions)
	}
	if err != nil {
		return nil, false, err
	}
	// A store that gets other data must not pass for what it was before.
	if j.to == nil || twin || replace && j.from.Origin(j.to.StoreID()) != nil {
		return backend.NewIdentity(cluster), !replace, nil
	}
	kept := *j.to
	kept.ID, kept.Cluster = j.to.StoreID(), cluster
	return &kept, !replace, nil
}

// mayReplace reports whether the destination has nothing that would be lost if it became equal to
// the source.
func (j *job) mayReplace(ctx context.Context) (bool, error) {
	if j.to != nil {
		earlier := j.to.Origin(j.from.StoreID())
		if j.to.Copying() && earlier == nil {
			return false, fmt.Errorf("the destination, %s, holds an unfinished copy of another store: finish that copy, or delete everything there", j.dst)
		}
		// An earlier copy, or the store that the source was copied from; neither was written to since. The source
		// may have removed data meanwhile, which a merge must keep.
		outdated := isWholeCopy(j.to, j.from) && earlier.Digest == j.target.Digest ||
			isWholeCopy(j.from, j.to) && j.from.Origin(j.to.StoreID()).Digest == j.target.Digest
		if j.to.Copying() || outdated && !j.Merge {
			return true, nil
		}
	}
	if j.target.Objects > 0 {
		return j.target.Digest == j.source.Digest, nil
	}
	_, err := j.dst.Stat(ctx, backend.RosterKey) // the ingesters of a new cluster may have spans
	if errors.Is(err, backend.ErrNotFound) {
		return true, nil
	}
	return false, err
}

// isWholeCopy reports whether a store once got all data of another.
func isWholeCopy(s, of *backend.Identity) bool {
	o := s.Origin(of.StoreID())
	return o != nil && !o.Partial
}

// cluster returns the cluster ID of the destination, or an error if another cluster owns it.
func (j *job) cluster() (string, error) {
	if j.to == nil {
		return cmp.Or(j.Cluster, j.from.Cluster), nil
	}
	// A folder belongs to its data directory, whose lock the caller holds.
	own := j.dst.Local() || j.to.Origin(j.from.StoreID()) != nil || j.to.Cluster == j.from.Cluster || slices.Contains(j.OwnClusters, j.to.Cluster)
	if own && (j.Cluster == "" || j.dst.Local() || j.to.Copying()) {
		return cmp.Or(j.Cluster, j.to.Cluster), nil
	}
	finished := *j.to
	finished.SetCopying(false)
	return j.to.Cluster, finished.Allows(j.dst, cmp.Or(j.Cluster, j.from.Cluster))
}
