// Package vfs is the minimal file system interface that Clew's WAL and blocks need. It lets tests simulate
// errors, a full disk and power cuts. OS is the real file system, Faulty injects errors, and Memory
// simulates power cuts.
package vfs

import (
	"errors"
	"io"
	"time"
)

// ErrLocked reports that another process holds a lock.
var ErrLocked = errors.New("locked by another process")

// FS is a tree of files. Names use slashes. Methods are safe for concurrent use.
type FS interface {
	// Create makes a file for writing; an existing one is an error (fs.ErrExist).
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// Rename moves a file or folder. It atomically replaces an existing file.
	Rename(from, to string) error
	// Remove removes a file or an empty folder; RemoveAll a whole tree.
	Remove(name string) error
	RemoveAll(name string) error
	// MkdirAll durably creates a folder and its parents.
	MkdirAll(name string) error
	// ReadDir returns the names in a folder, sorted.
	ReadDir(name string) ([]string, error)
	// Stat describes a file or folder.
	Stat(name string) (Info, error)
	// SyncDir makes the entries of a folder durable.
	SyncDir(name string) error
	// Lock takes a lock that excludes other processes, until Close. If it is
	// taken the error is ErrLocked.
	Lock(name string) (io.Closer, error)
	// Free returns the available space, in bytes, on the file system that contains name.
	Free(name string) (int64, error)
}

// Info is the result of Stat.
type Info struct {
	Size     int64 // of a file, in bytes
	Modified time.Time
	Dir      bool
}

// File is an open file. Write appends. WriteAt overwrites, and extends the file if it writes past the end.
// Calls of Write, WriteAt and Truncate must not run concurrently. ReadAt follows io.ReaderAt.
type File interface {
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Closer
	// Sync makes the written bytes durable. After an error it is unknown which bytes are durable, and a
	// second call that succeeds proves nothing.
	Sync() error
	// Truncate shortens the file to size bytes. Later calls of Write append from there.
	Truncate(size int64) error
	// Size is the present size in bytes.
	Size() (int64, error)
}
