package demo

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/clewtrace/clew/internal/vfs"
)

const (
	folderPrefix = "clew-demo-"
	// A demo holds the lock for as long as it lives. It writes the marker once it has the lock, so a folder with a
	// marker and a free lock is that of a demo that was killed.
	lockName, markerName = "lock", "made-by-clew-demo"
)

// folder is the temporary folder of one demo.
type folder struct {
	path string
	lock io.Closer
}

// newFolder makes a folder, and removes those that killed demos have left.
func newFolder() (*folder, error) {
	removeAbandoned(os.TempDir())
	path, err := os.MkdirTemp("", folderPrefix)
	if err != nil {
		return nil, fmt.Errorf("the demo needs a temporary folder; set TMPDIR to a place for it: %w", err)
	}
	lock, err := vfs.OS{}.Lock(filepath.Join(path, lockName))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	f := &folder{path, lock}
	err = os.WriteFile(filepath.Join(path, markerName), nil, 0o600)
	if err != nil {
		return nil, errors.Join(err, f.remove())
	}
	return f, nil
}

// data is the data directory.
func (f *folder) data() string { return filepath.Join(f.path, "data") }

// receivers is the file of receivers.
func (f *folder) receivers() string { return filepath.Join(f.path, "receivers.yaml") }

// remove deletes the marker last, so that the next demo finishes a removal that was cut short.
func (f *folder) remove() error {
	return errors.Join(os.RemoveAll(f.data()), os.RemoveAll(f.path), f.lock.Close())
}

// removeAbandoned ignores errors: the folders of other users cannot be read, and need not be.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, entry := range entries {
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), folderPrefix) {
			continue
		}
		path := filepath.Join(parent, entry.Name())
		_, err := os.Stat(filepath.Join(path, markerName))
		if err != nil {
			continue
		}
		lock, err := vfs.OS{}.Lock(filepath.Join(path, lockName))
		if err == nil {
			_ = (&folder{path, lock}).remove()
		}
	}
}
