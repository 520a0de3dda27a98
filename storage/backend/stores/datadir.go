package stores

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
)

// Entries of the data directory.
const (
	storeFolder    = "store"
	stagingFolder  = "stage"
	mergeFolder    = "merge"
	cacheFolder    = "cache"
	ingesterFolder = "ingester"
	walFolder      = ingesterFolder + "/log"
)

// createdAtStart lists what a start can create in the data directory. Nothing else is removed after
// a failed start, because the directory may hold files of the user.
var createdAtStart = []string{recordFile, ingesterFolder, "ring.json", "ring.tmp", "overrides.copy.json", cacheFolder, mergeFolder, stagingFolder, storeFolder, stagingFolder + ".lock", storeFolder + ".lock"}

func folderIn(dataDir, name string) string { return path.Join(filepath.ToSlash(dataDir), name) }

func exists(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// peek opens a folder of the data directory without changing it; nil if there is none.
func peek(dataDir, folder string) (backend.Store, error) {
	s, err := local.OpenReadOnly(vfs.ReadOnly{}, folderIn(dataDir, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// dataDir is a locked data directory that can be put back as it was.
type dataDir struct {
	path    string
	lock    io.Closer
	parents []string // folders that were created for it, the deepest first
	absent  []string // those of createdAtStart that did not exist
}

// lockDataDir creates the directory if necessary, and keeps other processes out of it.
func lockDataDir(name string) (*dataDir, error) {
	d := &dataDir{path: name}
	for at := filepath.Clean(name); !exists(at); at = filepath.Dir(at) {
		d.parents = append(d.parents, at)
	}
	// Not for the group either, which on some systems has every user. A directory that exists keeps its group's access.
	if err := os.MkdirAll(name, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w (make it writable, or choose another with --data-dir, which starts without the data of this one)", err)
	}
	var err error
	if d.lock, err = vfs.LockDir(name); err != nil {
		return nil, fmt.Errorf("open %s: is another clew running on this data directory? %w", name, err)
	}
	// Earlier releases lock only the folder that they write to.
	for _, folder := range []string{storeFolder, stagingFolder} {
		file := filepath.Join(name, folder+".lock")
		if !exists(file) {
			continue
		}
		l, err := vfs.OS{}.Lock(file)
		if errors.Is(err, vfs.ErrLocked) {
			return nil, errors.Join(fmt.Errorf("open %s: is another clew running on this data directory? %w", name, err), d.lock.Close())
		}
		if err == nil {
			_ = l.Close() // nothing was written
		}
	}
	for _, entry := range createdAtStart {
		if at := filepath.Join(name, entry); !exists(at) {
			d.absent = append(d.absent, at)
		}
	}
	return d, nil
}

// makePrivate takes away the access of other users from what Clew keeps in the directory, and from the
// directory itself unless it holds something else too.
func (d *dataDir) makePrivate(log *slog.Logger) {
	entries, err := os.ReadDir(d.path)
	shared := err != nil
	for _, e := range entries {
		switch {
		case slices.Contains(createdAtStart, e.Name()):
			err = errors.Join(err, vfs.MakeTreePrivate(filepath.Join(d.path, e.Name())))
		case e.Name() != "lost+found": // the root of a volume has it
			shared = true
		}
	}
	if !shared {
		err = errors.Join(err, vfs.MakePrivate(d.path))
	}
	if err != nil {
		log.Warn("other users may be able to read the data directory: run chmod -R o= on it", "data_dir", d.path, "err", err)
	}
}

// keep excludes an entry from what release may remove.
func (d *dataDir) keep(entry string) {
	d.absent = slices.DeleteFunc(d.absent, func(name string) bool { return filepath.Base(name) == entry })
}

// release unlocks the directory. With undo it first removes what was created since it was locked.
func (d *dataDir) release(undo bool) error {
	var errs []error
	if undo {
		for _, name := range d.absent {
			errs = append(errs, os.RemoveAll(name))
		}
		for _, name := range d.parents {
			_ = os.Remove(name) // it stays if somebody else has put something there
		}
	}
	return errors.Join(append(errs, d.lock.Close())...)
}
