// Package local stores objects as files in a folder on the local disk:
//
//	ROOT.lock   locked by the process that writes to the store
//	ROOT/KEY    a complete object
//	ROOT/~new/  objects being written; emptied at the next start
//
// An object is fsynced and then made visible by an atomic rename.
package local

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	// stagingFolder holds files that are still being written. No key starts with it, because a tenant ID
	// cannot contain a tilde.
	stagingFolder = "~new"
	// Version 0.1 built blocks in folders with this suffix, next to the finished blocks.
	blocksFolder     = "blocks"
	oldStagingSuffix = ".tmp"
)

// ErrGone reports that the folder of an open store has disappeared, or has been replaced by an empty one.
var ErrGone = errors.New("the folder was removed or unmounted while Clew was running: mount or restore it")

// Store implements backend.Store.
type Store struct {
	fs    vfs.FS
	root  string
	lock  io.Closer     // nil if the store is read-only
	files atomic.Uint64 // counter that names the files in stagingFolder
	// swaps serialize the calls of Swap for a key. Read also takes the lock, so that it never returns data
	// that is not durable yet.
	swaps [64]sync.RWMutex
	seed  maphash.Seed

	mu      sync.Mutex
	folders map[string]folder // the folders known to be durable
	syncErr error             // set once a directory sync has failed
}

// Open opens the store in root, and creates the folder if necessary. It locks the store against other
// processes until Close, and removes the unfinished objects of earlier processes.
func Open(fs vfs.FS, root string) (*Store, error) {
	s := newStore(fs, root)
	if err := fs.MkdirAll(root); err != nil {
		return nil, fmt.Errorf("open store %s: %w", s, err)
	}
	var err error
	if s.lock, err = fs.Lock(root + ".lock"); err != nil {
		return nil, fmt.Errorf("open store %s: is another clew running on this data directory? %w", s, err)
	}
	if err := s.clean(); err != nil {
		return nil, errors.Join(fmt.Errorf("open store %s: %w", s, err), s.lock.Close())
	}
	return s, nil
}

// OpenReadOnly opens the store in root for reading, even while another process writes to it. All writes
// fail.
func OpenReadOnly(fs vfs.FS, root string) (*Store, error) {
	s := newStore(fs, root)
	if _, err := fs.ReadDir(root); err != nil {
		return nil, fmt.Errorf("open store %s: %w", s, err)
	}
	return s, nil
}

func newStore(fs vfs.FS, root string) *Store {
	return &Store{fs: fs, root: path.Clean(root), seed: maphash.MakeSeed(), folders: map[string]folder{}}
}

// clean removes unfinished objects, and the unfinished blocks of version 0.1.
func (s *Store) clean() error {
	at := path.Join(s.root, stagingFolder)
	if err := s.fs.RemoveAll(at); err != nil {
		return err
	}
	if err := s.fs.MkdirAll(at); err != nil {
		return err
	}
	tenants, err := s.fs.ReadDir(s.root)
	if err != nil {
		return err
	}
	for _, t := range tenants {
		blocks := path.Join(s.root, t, blocksFolder)
		names, err := s.fs.ReadDir(blocks)
		if err != nil {
			continue // not a tenant's folder, or unreadable, which List will report
		}
		for _, n := range names {
			if strings.HasSuffix(n, oldStagingSuffix) {
				if err := s.fs.RemoveAll(path.Join(blocks, n)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// String implements backend.Store.
func (s *Store) String() string { return "folder " + s.root }

// Local implements backend.Store.
func (s *Store) Local() bool { return true }

// Close implements backend.Store.
func (s *Store) Close() error {
	if s.lock == nil {
		return nil
	}
	return s.lock.Close()
}

// file returns the file of a key.
func (s *Store) file(key string) (string, error) {
	if !fs.ValidPath(key) || key == "." || strings.HasPrefix(key, stagingFolder) {
		return "", fmt.Errorf("%q is not a valid key", key)
	}
	return path.Join(s.root, key), nil
}

// swap returns the lock of a key.
func (s *Store) swap(key string) *sync.RWMutex {
	return &s.swaps[maphash.String(s.seed, key)%uint64(len(s.swaps))]
}

// isGone reports whether the store is no longer at its path. No write can then begin, because only Open creates the
// staging folder. A reader cannot tell.
func (s *Store) isGone() bool {
	if s.lock == nil {
		return false
	}
	_, err := s.fs.Stat(path.Join(s.root, stagingFolder))
	return errors.Is(err, fs.ErrNotExist)
}

// failed wraps an error with the operation, the key and the store. An object does not count as missing if the whole
// store is.
func (s *Store) failed(op, key string, err error) error {
	if errors.Is(err, fs.ErrNotExist) && s.isGone() {
		err = ErrGone
	}
	return fmt.Errorf("%s %s in %s: %w", op, key, s, err)
}

var _ backend.Store = (*Store)(nil)
