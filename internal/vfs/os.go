package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"syscall"
)

// OS is the file system of the machine.
type OS struct{}

// osFile tracks the append offset for Write itself, because O_APPEND would rule out WriteAt.
type osFile struct {
	*os.File
	end int64
}

// Create implements FS.
func (OS) Create(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, FileMode)
	if err != nil {
		return nil, err
	}
	return &osFile{File: f}, nil
}

// Open implements FS.
func (OS) Open(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	g := &osFile{File: f}
	if g.end, err = g.Size(); err != nil {
		f.Close()
		return nil, err
	}
	return g, nil
}

// ReadOnly is an OS that opens files read-only, so it works on a read-only disk and with another user's
// files.
type ReadOnly struct{ OS }

// Open implements FS. The file cannot be written.
func (ReadOnly) Open(name string) (File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return &osFile{File: f}, nil
}

// Write implements File.
func (f *osFile) Write(b []byte) (int, error) { return f.WriteAt(b, f.end) }

// WriteAt implements File.
func (f *osFile) WriteAt(b []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(b, off)
	f.end = max(f.end, off+int64(n))
	return n, err
}

// Truncate implements File.
func (f *osFile) Truncate(size int64) error {
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	f.end = size
	return nil
}

// Size implements File.
func (f *osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// Rename implements FS.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// MkdirAll implements FS.
func (o OS) MkdirAll(name string) error { return mkdirAll(o, name) }

func (OS) mkdir(name string) error { return os.Mkdir(name, DirMode) }

func (OS) isDir(name string) (bool, error) {
	st, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !st.IsDir():
		return false, &fs.PathError{Op: "mkdir", Path: name, Err: syscall.ENOTDIR}
	}
	return true, nil
}

// ReadDir implements FS.
func (OS) ReadDir(name string) ([]string, error) {
	d, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	sort.Strings(names)
	return names, err
}

// Stat implements FS.
func (OS) Stat(name string) (Info, error) {
	st, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return Info{Size: st.Size(), Modified: st.ModTime(), Dir: st.IsDir()}, nil
}

// SyncDir implements FS.
func (OS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Lock implements FS by flock, which the kernel releases when a process dies.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, FileMode)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock %s: %w", name, ErrLocked)
		}
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return f, nil
}

// LockDir locks a folder against other callers of LockDir without creating a file. If the lock is
// taken, the error is ErrLocked. On a file system that cannot lock folders, such as NFS, it locks
// nothing.
func LockDir(name string) (io.Closer, error) {
	d, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		d.Close()
		return nil, fmt.Errorf("lock %s: %w", name, ErrLocked)
	}
	return d, nil
}

// Free implements FS.
func (OS) Free(name string) (int64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(filepath.Clean(name), &st); err != nil {
		return 0, fmt.Errorf("free space of %s: %w", name, err)
	}
	return int64(st.Bavail) * int64(st.Bsize), nil //nolint:unconvert // on macOS it is another type
}

// Usage returns the bytes that are in use on the disk of a file, and the bytes that this process may still
// write. Like df, it counts what is reserved for the superuser as neither.
func (OS) Usage(name string) (used, free int64, err error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(filepath.Clean(name), &st); err != nil {
		return 0, 0, fmt.Errorf("used space of %s: %w", name, err)
	}
	size := int64(st.Bsize) //nolint:unconvert // on macOS it is another type
	return int64(st.Blocks-st.Bfree) * size, int64(st.Bavail) * size, nil
}
