package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"uuid"

	"github.com/clewtrace/clew/storage/backend"
)

// ErrOtherStore reports a change of the store that would hide data.
var ErrOtherStore = errors.New("the configured store does not hold the data of this data directory")

// isRefusal reports whether an error says that this process must not use the store.
func isRefusal(err error) bool {
	return errors.Is(err, ErrOtherStore) || errors.Is(err, backend.ErrClaimed) || errors.Is(err, backend.ErrUnfinishedCopy)
}

// check decides whether a data directory may be used with the configured store. It only reads.
type check struct {
	c        *Config
	dataDir  string
	previous record
}

// verdict is the outcome of a check that has passed.
type verdict struct {
	found   *backend.Identity // of the store; nil: it has none yet
	cluster string            // of this process
	// holdsData is true if the store is known to hold the directory's data.
	holdsData bool
}

// abandoned reports whether the operator has given up the previous store.
func (k *check) abandoned() bool {
	return k.c.AbandonStore != "" && k.c.AbandonStore == k.previous.Store
}

// mustFindData reports whether only a store with the previous store's data is acceptable.
func (k *check) mustFindData() bool { return k.previous.Used && !k.abandoned() }

// run checks the store s, which is nil for a folder that does not exist. cluster is the ID that the
// process must have; if it is empty, the verdict chooses one.
func (k *check) run(ctx context.Context, s backend.Store, cluster string) (v verdict, err error) {
	if s != nil {
		if v.found, _, err = backend.ReadIdentity(ctx, s); err != nil {
			return v, err
		}
	}
	var copied, same bool
	if v.found != nil {
		if err := v.found.Finished(s); err != nil {
			return v, err
		}
	}
	if k.previous.Used {
		if copied, err = k.isCopy(ctx, v.found); err == nil && !copied {
			same, err = k.isSame(ctx, s, v.found)
		}
		if err != nil && (!isRefusal(err) || k.mustFindData()) {
			return v, err
		}
	}
	if v.holdsData = copied || same; !v.holdsData && k.mustFindData() {
		return v, k.refusal(k.reason(v.found))
	}
	if v.found == nil {
		v.cluster = cmp.Or(cluster, k.previous.Cluster, uuid.New().String())
		return v, k.sameCluster(v.cluster)
	}
	if copied || s.Local() {
		cluster = cmp.Or(cluster, v.found.Cluster)
	}
	v.cluster = cmp.Or(cluster, k.previous.Cluster, uuid.New().String())
	if err := v.found.Allows(s, v.cluster); err != nil {
		return v, err
	}
	return v, nil
}

// sameCluster refuses to take the directory into a new store under another cluster ID: its WAL may
// hold spans of the cluster that it was part of.
func (k *check) sameCluster(cluster string) error {
	p := &k.previous
	if p.Store == "" || p.Cluster == "" || p.Cluster == cluster || k.abandoned() || !p.Used {
		return nil
	}
	return fmt.Errorf("%w: the data directory %s belongs to cluster %q, not to %q. Set storage.cluster_id to %q, or use another data directory, which starts without the data of this one", backend.ErrClaimed, k.dataDir, p.Cluster, cluster, p.Cluster)
}

// isSame reports whether s is the previous store, at any address.
func (k *check) isSame(ctx context.Context, s backend.Store, found *backend.Identity) (bool, error) {
	p := &k.previous
	switch {
	case s == nil || p.Backend != k.c.location().Backend:
		return false, nil
	case found != nil && found.StoreID() == p.Store:
		return true, nil
	case found != nil && found.Cluster != p.Cluster:
		return false, nil
	case p.Store == unrecorded && found != nil && found.ID == "":
		return true, nil // claimed for this cluster by a release as old as the directory
	case p.Store == unrecorded && found != nil:
		// Other members, with empty disks, may just have claimed a wrong bucket. No ingester has
		// joined its roster then.
		if _, err := s.Stat(ctx, backend.RosterKey); !errors.Is(err, backend.ErrNotFound) {
			return err == nil, err
		}
	case p.Store != unrecorded && found != nil && found.ID != "" && s.Local():
		return false, nil // only this directory writes to its folder, and it would have restored the recorded ID
	case p.Store != unrecorded && !p.sameAddress(k.c.location()):
		return false, nil
	}
	// The identity was deleted, which is the remedy for a damaged one, and may have been written again.
	return backend.HoldsData(ctx, s)
}

// isCopy reports whether clew store copy has filled the store from the previous one. A copy that
// lacks later writes is an error.
func (k *check) isCopy(ctx context.Context, found *backend.Identity) (bool, error) {
	p := &k.previous
	if found == nil || found.StoreID() == p.Store {
		return false, nil
	}
	from := found.Origin(p.Store)
	if p.Store == unrecorded && p.isBucket() {
		return slices.ContainsFunc(found.CopiedFrom, func(o backend.Origin) bool { return o.Cluster == p.Cluster && o.Copy > 0 }), nil
	}
	if from == nil {
		return false, nil
	}
	current := from.Copy > p.Copies
	if !p.isBucket() {
		var err error
		if current, err = k.folderUnchanged(ctx, from); err != nil {
			return false, err
		}
	}
	if !current {
		return false, k.refusal("which is an outdated copy: the source was used again after it was copied")
	}
	return true, nil
}

// folderUnchanged reports whether the local store has nothing that its copy lacks.
func (k *check) folderUnchanged(ctx context.Context, from *backend.Origin) (bool, error) {
	ctx = context.WithoutCancel(ctx) // the time limit is for the bucket
	folder, err := peek(k.dataDir, storeFolder)
	if folder == nil || !k.c.Shared() { // deleted after the copy, or replaced by it
		return err == nil, err
	}
	contents, err := backend.ReadContents(ctx, folder)
	return contents.Objects == 0 || contents.Digest == from.Digest, err
}

// reason says why a store with the given identity is not the previous one.
func (k *check) reason(found *backend.Identity) string {
	const merge = " (if it has data of its own, a copy needs --merge)"
	switch {
	case found == nil:
		return "which is empty or has no " + backend.ClaimKey
	case found.Cluster != k.previous.Cluster:
		return fmt.Sprintf("which is another store, of cluster %q%s", found.Cluster, merge)
	}
	return "which is another store" + merge
}

// refusal is ErrOtherStore with the remedies.
func (k *check) refusal(reason string) error {
	p, now := &k.previous, k.c.location()
	abandon := "To start without that data, set storage.abandon_store=" + p.Store
	if p.sameAddress(now) {
		return fmt.Errorf("%w: the data was in %s, %s now. Mount or restore the store, or correct its address; `clew store copy` can restore it from a copy. %s", ErrOtherStore, now.describe(k.dataDir), reason, abandon)
	}
	source := ""
	switch {
	case p.isBucket() && p.Bucket == "":
		source = ", and with --from-config for the previous configuration"
	case p.isBucket() && !now.isBucket():
		source = ", and with --from-config or --from-set if the bucket needs credentials"
	}
	return fmt.Errorf("%w: the data is in %s, and the configuration names %s, %s. Either restore the previous storage settings, or move the data: run `clew store copy` with the same --config, --set and --data-dir flags%s, then start again. %s",
		ErrOtherStore, p.describe(k.dataDir), now.describe(k.dataDir), reason, source, abandon)
}

// withoutAnswer decides about a bucket that cannot be reached, and returns the cluster ID. The
// process may start if the bucket can be the previous store; run checks that when it answers.
func (k *check) withoutAnswer(cause error) (cluster string, err error) {
	p := &k.previous
	if k.mustFindData() && (!p.isBucket() || p.Bucket != "" && !p.sameName(k.c.location())) {
		return "", fmt.Errorf("%w. If you have copied the data already, start again when the bucket answers: %w", k.refusal("which cannot be reached to check whether it has a copy"), cause)
	}
	cluster = cmp.Or(k.c.ClusterID, p.Cluster, uuid.New().String())
	return cluster, k.sameCluster(cluster)
}
