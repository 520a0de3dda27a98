package stores

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/storecopy"
)

// Place is a configured store with the data directory of the process that uses it.
type Place struct {
	Config
	DataDir string
}

// String names the store.
func (p *Place) String() string { return p.location().describe(p.DataDir) }

// UsePrevious makes p name the store that its data directory last used, and keeps p's other
// settings, such as credentials. It reports false if the directory does not say where that is.
func (p *Place) UsePrevious(ctx context.Context) (known bool, err error) {
	r, err := previousStore(ctx, p.DataDir, p.Shared())
	if err != nil || r.Backend == "" {
		return false, err
	}
	if r.isBucket() && r.Bucket == "" {
		p.Backend = r.Backend
		return false, nil
	}
	if r.isBucket() {
		r.apply(&p.Config)
	} else {
		p.Backend, p.Prefix = r.Backend, ""
	}
	return true, nil
}

// CopyResult describes a finished copy.
type CopyResult struct {
	storecopy.Result
	// WALCopied is true if the WAL was copied to the destination's data directory, and WALLeft if
	// that directory has kept a WAL of its own. Both are false if the directories are the same.
	WALCopied, WALLeft bool
}

// Copy copies all data from one store to another, while it holds the locks of both data
// directories. The WAL goes with the data if the directories differ. Staged blocks do not need to:
// the WAL keeps their spans until they are in a manifest.
func Copy(ctx context.Context, from, to *Place, o storecopy.Options) (_ *CopyResult, err error) {
	sameDir := sameFolder(from.DataDir, to.DataDir)
	sameStore := sameDir || sameFolder(folderIn(from.DataDir, storeFolder), folderIn(to.DataDir, storeFolder)) // through a link or a mount
	if from.location().sameAddress(to.location()) && (from.Shared() || sameStore) {
		return nil, fmt.Errorf("%w: source and destination are both %s. Name the source with --from-config, --from-set or --from-data-dir", storecopy.ErrRefused, to)
	}
	moveWAL := !sameDir && exists(filepath.Join(from.DataDir, walFolder))
	var dirs []string
	if exists(from.DataDir) {
		dirs = append(dirs, from.DataDir)
	}
	if (!sameDir || len(dirs) == 0) && (moveWAL || !to.Shared() || exists(to.DataDir)) {
		dirs = append(dirs, to.DataDir)
	}
	started := false
	for _, name := range dirs {
		dir, lockErr := lockDataDir(name)
		if errors.Is(lockErr, vfs.ErrLocked) {
			return nil, fmt.Errorf("%w: the data directory %s is in use: stop Clew first, or wait for the other copy", storecopy.ErrRefused, name)
		} else if lockErr != nil {
			return nil, lockErr
		}
		dir.keep(recordFile) // see pinInferred
		defer func() { err = errors.Join(err, dir.release(!started)) }()
	}
	res := new(CopyResult)
	if moveWAL {
		if res.WALLeft, err = hasOtherWAL(ctx, from.DataDir, to.DataDir); err != nil {
			return nil, err
		}
		if res.WALLeft && !o.Merge {
			return nil, fmt.Errorf("%w: %s has a WAL of its own, so the unflushed spans in %s cannot move there. Choose a new data directory, or flush the source and add --merge", storecopy.ErrRefused, to.DataDir, from.DataDir)
		}
	}
	if o.OwnClusters, err = pinInferred(ctx, to.DataDir); err != nil {
		return nil, err
	}
	src, err := openSource(from)
	if err != nil {
		return nil, fmt.Errorf("%w: source: %w", storecopy.ErrRefused, err)
	}
	defer src.Close()
	dst, listMode, err := OpenToEdit(ctx, &to.Config, to.DataDir)
	if err != nil {
		return nil, fmt.Errorf("%w: destination: %w", storecopy.ErrRefused, err)
	}
	defer dst.Close()
	o.Cluster, o.ListMode = to.ClusterID, listMode
	copied, err := storecopy.Copy(ctx, src, dst, o)
	if started = !errors.Is(err, storecopy.ErrRefused); err != nil {
		return nil, err
	}
	res.Result = *copied
	if res.WALCopied = moveWAL && !res.WALLeft; !res.WALCopied {
		return res, nil
	}
	r := record{Cluster: res.Identity.Cluster, Store: res.Identity.StoreID(), location: to.location(), Used: true}
	if err := r.write(to.DataDir); err != nil {
		return nil, err
	}
	return res, copyWAL(ctx, from.DataDir, to.DataDir)
}

func sameFolder(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errA == nil && errB == nil && os.SameFile(x, y)
}

func openSource(p *Place) (backend.Store, error) {
	if p.Shared() {
		return p.kind().open(&p.Config, nil)
	}
	return OpenReadOnly(&p.Config, p.DataDir)
}

// pinInferred writes the record of a directory that an earlier release last used with a bucket,
// because a copy into store/ changes the file times that say so. It returns the cluster ID under
// which the directory may have claimed a bucket.
func pinInferred(ctx context.Context, dataDir string) (clusters []string, err error) {
	stage, err := readFolder(ctx, dataDir, stagingFolder)
	if stage.id == nil {
		return nil, err
	}
	r, err := previousStore(ctx, dataDir, false)
	if err == nil && r.Store == unrecorded && r.isBucket() {
		err = r.write(dataDir)
	}
	return []string{stage.id.Cluster}, err
}

// hasOtherWAL reports whether the destination has an ingester's data that differs from the source's.
func hasOtherWAL(ctx context.Context, fromDir, toDir string) (bool, error) {
	dst, err := peek(toDir, ingesterFolder)
	if dst == nil {
		return false, err
	}
	src, err := peek(fromDir, ingesterFolder)
	if src == nil {
		return false, err
	}
	same, err := storecopy.SameTree(ctx, src, dst)
	return !same, err
}

// copyWAL copies the ingester's folder. It gets its name when it is complete.
func copyWAL(ctx context.Context, fromDir, toDir string) error {
	final := folderIn(toDir, ingesterFolder)
	if exists(final) {
		return nil // an earlier run has copied it
	}
	src, err := peek(fromDir, ingesterFolder)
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
	if err := errors.Join(storecopy.Tree(ctx, src, dst), dst.Close(), os.Remove(partial+".lock"), os.RemoveAll(partial+"/~new")); err != nil {
		return err
	}
	if err := os.Rename(partial, final); err != nil {
		return err
	}
	return vfs.OS{}.SyncDir(toDir)
}
