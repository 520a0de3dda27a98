package local

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
)

// folder is the sync state of a folder whose own directory entry is durable.
type folder struct {
	synced      bool // the changes of earlier processes in it are durable
	hasUnsynced bool // it has objects from CommitEarly that are not durable yet
}

// maxFolders limits the number of cached folder states. An evicted folder is synced again on its next use.
const maxFolders = 10000

// folder returns the cached state of a folder, if there is one, and the error of any failed sync.
func (s *Store) folder(dir string) (f folder, known bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known = s.folders[dir]
	return f, known, s.syncErr
}

// update changes the cached state of a folder.
func (s *Store) update(dir string, change func(*folder)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.folders) >= maxFolders {
		maps.DeleteFunc(s.folders, func(_ string, f folder) bool { return !f.hasUnsynced })
	}
	f := s.folders[dir]
	change(&f)
	s.folders[dir] = f
}

func (s *Store) forget(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.folders, dir)
}

// makeFolder durably creates a folder, unless it is known to exist.
func (s *Store) makeFolder(dir string) error {
	_, known, err := s.folder(dir)
	if known || err != nil {
		return err
	}
	if err := s.fs.MkdirAll(dir); err != nil {
		return err
	}
	s.update(dir, func(*folder) {})
	return nil
}

// syncFolder makes a folder's entries durable. After a failed fsync the state of the disk is unknown, and
// a retry would prove nothing. The store then refuses all writes, and Read returns no data that could
// still be lost.
func (s *Store) syncFolder(dir string) error {
	s.update(dir, func(f *folder) { f.hasUnsynced = false })
	err := s.fs.SyncDir(dir)
	if errors.Is(err, fs.ErrNotExist) { // Delete removed it
		s.forget(dir)
		return err
	}
	if err != nil {
		err = fmt.Errorf("sync folder %s: %w: its files may not be durable; check the disk and restart clew", dir, err)
		s.mu.Lock()
		s.syncErr = err
		s.mu.Unlock()
		return err
	}
	s.update(dir, func(f *folder) { f.synced = true })
	return nil
}

// syncInherited makes the changes of earlier processes in an existing folder durable.
func (s *Store) syncInherited(dir string) error {
	f, _, err := s.folder(dir)
	if f.synced || err != nil {
		return err
	}
	if err := s.makeFolder(dir); err != nil {
		return err
	}
	return s.syncFolder(dir)
}

// rename moves a file into place and syncs its folder. With early, it leaves the sync to the next rename
// into that folder. A power cut can preserve any subset of a folder's unsynced entries, so a final rename
// first makes the early ones durable.
func (s *Store) rename(from, to string, early bool) error {
	dir := path.Dir(to)
	f, _, err := s.folder(dir)
	if err == nil && f.hasUnsynced && !early {
		err = s.syncFolder(dir)
	}
	if err == nil {
		err = s.makeFolder(dir)
	}
	if err == nil {
		err = s.fs.Rename(from, to)
	}
	if errors.Is(err, fs.ErrNotExist) { // Delete removed the folder in between
		s.forget(dir)
		if err = s.makeFolder(dir); err == nil {
			err = s.fs.Rename(from, to)
		}
	}
	if err == nil && early {
		s.update(dir, func(f *folder) { f.hasUnsynced = true })
		return nil
	}
	if err != nil {
		return err
	}
	return s.syncFolder(dir)
}
