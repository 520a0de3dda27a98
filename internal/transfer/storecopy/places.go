package storecopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// PlacesResult describes a finished copy between two places.
type PlacesResult struct {
	Result
	// WALCopied is true if the WAL was copied to the destination's data directory, and WALLeft if
	// that directory has kept a WAL of its own. Both are false if the directories are the same.
	WALCopied, WALLeft bool
}

// CopyPlaces copies all data from one configured store to another, while it holds the locks of both data
// directories. The WAL goes with the data if the directories differ. Staged blocks do not need to:
// the WAL keeps their spans until they are in a manifest.
func CopyPlaces(ctx context.Context, from, to *stores.Place, o Options) (_ *PlacesResult, err error) {
	if from.SameStore(to) {
		return nil, fmt.Errorf("%w: source and destination are both %s. Name the source with --from-config, --from-set or --from-data-dir", ErrRefused, to)
	}
	sameDir := from.SameDir(to)
	moveWAL := !sameDir && from.HasWAL()
	var toLock []*stores.Place
	if from.HasDir() {
		toLock = append(toLock, from)
	}
	if (!sameDir || len(toLock) == 0) && (moveWAL || !to.Shared() || to.HasDir()) {
		toLock = append(toLock, to)
	}
	started := false
	for _, p := range toLock {
		release, lockErr := p.Lock()
		if errors.Is(lockErr, vfs.ErrLocked) {
			return nil, fmt.Errorf("%w: the data directory %s is in use: stop Clew first, or wait for the other copy", ErrRefused, p.DataDir)
		} else if lockErr != nil {
			return nil, lockErr
		}
		defer func() { err = errors.Join(err, release(!started)) }()
	}
	res := new(PlacesResult)
	if moveWAL {
		res.WALLeft, err = hasOtherWAL(ctx, from, to)
		if err != nil {
			return nil, err
		}
		if res.WALLeft && !o.Merge {
			return nil, fmt.Errorf("%w: %s has a WAL of its own, so the unflushed spans in %s cannot move there. Choose a new data directory, or flush the source and add --merge", ErrRefused, to.DataDir, from.DataDir)
		}
	}
	o.OwnClusters, err = to.PinInferred(ctx)
	if err != nil {
		return nil, err
	}
	src, err := from.OpenAsSource()
	if err != nil {
		return nil, fmt.Errorf("%w: source: %w", ErrRefused, err)
	}
	defer src.Close()
	dst, listMode, err := to.OpenAsDestination(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: destination: %w", ErrRefused, err)
	}
	defer dst.Close()
	o.Cluster, o.ListMode = to.ClusterID, listMode
	copied, err := Copy(ctx, src, dst, o)
	started = !errors.Is(err, ErrRefused)
	if err != nil {
		return nil, err
	}
	res.Result = *copied
	res.WALCopied = moveWAL && !res.WALLeft
	if !res.WALCopied {
		return res, nil
	}
	if err := to.Record(res.Identity); err != nil {
		return nil, err
	}
	return res, copyWAL(ctx, from, to)
}

// hasOtherWAL reports whether the destination has an ingester's data that differs from the source's.
func hasOtherWAL(ctx context.Context, from, to *stores.Place) (bool, error) {
	dst, err := to.PeekIngester()
	if dst == nil {
		return false, err
	}
	src, err := from.PeekIngester()
	if src == nil {
		return false, err
	}
	same, err := SameTree(ctx, src, dst)
	return !same, err
}

// copyWAL copies the ingester's folder. It gets its name when it is complete.
func copyWAL(ctx context.Context, from, to *stores.Place) error {
	final := to.IngesterDir()
	if _, err := os.Lstat(final); !errors.Is(err, fs.ErrNotExist) {
		return nil // an earlier run has copied it
	}
	src, err := from.PeekIngester()
	if src == nil {
		return err
	}
	partial := final + ".copying"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	dst, err := local.Open(vfs.OS{}, partial)
	if err != nil {
		return err
	}
	if err := errors.Join(Tree(ctx, src, dst), dst.Close(), os.Remove(partial+".lock"), os.RemoveAll(partial+"/~new")); err != nil {
		return err
	}
	if err := os.Rename(partial, final); err != nil {
		return err
	}
	return vfs.OS{}.SyncDir(to.DataDir)
}
