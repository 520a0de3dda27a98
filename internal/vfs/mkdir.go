package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
)

// maker is what mkdirAll needs of a file system.
type maker interface {
	mkdir(name string) error // creates one folder in an existing parent, without a sync
	isDir(name string) (bool, error)
	SyncDir(name string) error
}

// mkdirAll durably creates name and its parents. It makes each folder durable before it creates the next
// level, so the existence of a folder proves that its parents are durable, even if the process that
// created them crashed. Only the deepest existing folder may still be unsynced, so mkdirAll syncs its
// parent first.
func mkdirAll(f maker, name string) error {
	var missing []string
	at := path.Clean(name)
	for {
		is, err := f.isDir(at)
		if err != nil {
			return fmt.Errorf("make folder %s: %w", name, err)
		}
		if is {
			break
		}
		missing = append(missing, at)
		at = path.Dir(at)
	}
	// If this user cannot read the parent, it did not create the folder, so the sync is not needed.
	if err := f.SyncDir(path.Dir(at)); err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("make folder %s: sync %s: %w", name, path.Dir(at), err)
	}
	slices.Reverse(missing)
	for _, m := range missing {
		if err := f.mkdir(m); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("make folder %s: %w", name, err)
		}
		if err := f.SyncDir(path.Dir(m)); err != nil {
			return fmt.Errorf("make folder %s: sync %s: %w", name, path.Dir(m), err)
		}
	}
	return nil
}
