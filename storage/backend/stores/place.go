package stores

import (
	"context"
	"os"
	"path/filepath"

	"github.com/clewtrace/clew/storage/backend"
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

// SameDir reports whether two places have one data directory.
func (p *Place) SameDir(o *Place) bool { return sameFolder(p.DataDir, o.DataDir) }

// SameStore reports whether two places name one store, also through a link or a mount.
func (p *Place) SameStore(o *Place) bool {
	if !p.location().sameAddress(o.location()) {
		return false
	}
	return p.Shared() || p.SameDir(o) || sameFolder(folderIn(p.DataDir, storeFolder), folderIn(o.DataDir, storeFolder))
}

// HasDir reports whether the data directory exists.
func (p *Place) HasDir() bool { return exists(p.DataDir) }

// HasWAL reports whether the data directory has a WAL.
func (p *Place) HasWAL() bool { return exists(filepath.Join(p.DataDir, walFolder)) }

// IngesterDir is the ingester's folder of the data directory.
func (p *Place) IngesterDir() string { return folderIn(p.DataDir, ingesterFolder) }

// PeekIngester opens the ingester's folder without changing it; nil if there is none.
func (p *Place) PeekIngester() (backend.Store, error) { return peek(p.DataDir, ingesterFolder) }

// Lock creates the data directory if necessary, and keeps other processes out of it. With undo, release
// removes what was created meanwhile, except for the record of PinInferred.
func (p *Place) Lock() (release func(undo bool) error, err error) {
	dir, err := lockDataDir(p.DataDir)
	if err != nil {
		return nil, err
	}
	dir.keep(recordFile)
	return dir.release, nil
}

// OpenAsSource opens the store for a copy. A bucket is writable, because its identity counts the copies.
func (p *Place) OpenAsSource() (backend.Store, error) {
	if p.Shared() {
		return p.kind().open(&p.Config, nil)
	}
	return OpenReadOnly(&p.Config, p.DataDir)
}

// OpenAsDestination is OpenToEdit for a copy, which may restore a store that is missing.
func (p *Place) OpenAsDestination(ctx context.Context) (store backend.Store, noConditions bool, err error) {
	return openToWrite(ctx, &p.Config, p.DataDir)
}

// Record notes in the data directory that the store with this identity holds its data.
func (p *Place) Record(id *backend.Identity) error {
	return record{Cluster: id.Cluster, Store: id.StoreID(), location: p.location(), Used: true}.write(p.DataDir)
}

// PinInferred writes the record of a directory that an earlier release last used with a bucket,
// because a copy into store/ changes the file times that say so. It returns the cluster ID under
// which the directory may have claimed a bucket.
func (p *Place) PinInferred(ctx context.Context) (clusters []string, err error) {
	stage, err := readFolder(ctx, p.DataDir, stagingFolder)
	if stage.id == nil {
		return nil, err
	}
	r, err := previousStore(ctx, p.DataDir, false)
	if err == nil && r.Store == unrecorded && r.isBucket() {
		err = r.write(p.DataDir)
	}
	return []string{stage.id.Cluster}, err
}

func sameFolder(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errA == nil && errB == nil && os.SameFile(x, y)
}
