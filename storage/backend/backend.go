package backend

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

var (
	// ErrNotFound reports that there is no such object; errors.Is(err,
	// fs.ErrNotExist) holds too.
	ErrNotFound = fs.ErrNotExist
	// ErrNotModified reports that an object still has the tag that the caller passed.
	ErrNotModified = errors.New("not modified")
	// ErrConflict reports that the object did not have the tag that Swap expected. An earlier attempt of
	// the same call may have been applied, and then replaced by another writer.
	ErrConflict = errors.New("the object has changed since it was read")
	// ErrNoConditions reports a store that ignores the condition of Swap.
	ErrNoConditions = errors.New("the store does not support conditional writes")
	// ErrUnavailable reports that a circuit breaker is open: the request was not sent, or was
	// cancelled. The outcome of a write is unknown.
	ErrUnavailable = errors.New("the circuit breaker is open")
)

// Tag identifies the content of an object, like an ETag: equal tags mean equal bytes. The zero value
// stands for an object that does not exist.
type Tag string

// Object describes a stored object.
type Object struct {
	Key  string
	Size int64
	// Modified is when the object was written, by the clock of the store.
	Modified time.Time
}

// Store is an object store. Its methods are safe for concurrent use. An error names the operation, the
// store and the key, and gives a remedy if there is one.
//
// Writes are atomic. When a write returns, the object is durable and visible to all readers.
type Store interface {
	// String names the store in messages, without secrets.
	String() string
	// Local reports whether objects are local files, which are very cheap to read.
	Local() bool

	// ReadRange returns length bytes of an object, starting at off. A short read is an error. The caller
	// may keep the bytes but must not modify them.
	ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error)
	// Read returns a whole object of at most 64 MiB and its tag. It returns ErrNotModified if the object's
	// tag equals known.
	Read(ctx context.Context, key string, known Tag) ([]byte, Tag, error)
	// Stat describes one object, as List does.
	Stat(ctx context.Context, key string) (Object, error)

	// Create starts writing an object of any size. It replaces an existing object.
	Create(ctx context.Context, key string) (Writer, error)
	// Put writes a small object in one call. It replaces an existing object.
	Put(ctx context.Context, key string, data []byte) error
	// Swap is a compare-and-swap: it atomically replaces an object if its tag is old. With the zero Tag,
	// it creates the object if none exists. data is at most 5 MiB.
	//
	// After any error other than ErrNoConditions the outcome is unknown: read the object to find out. Swap
	// repeats only a write that was throttled or not processed, or whose connection broke while the object kept its
	// tag. Do not delete objects that Swap writes, because some servers accept the old tag of a deleted object
	// and recreate it.
	Swap(ctx context.Context, key string, data []byte, old Tag) (Tag, error)
	// Delete deletes objects. A missing object is not an error.
	Delete(ctx context.Context, keys ...string) error

	// List calls fn for every object whose key starts with prefix, and stops with fn's first error.
	// Objects are sorted either by whole key or by path element: some servers list the folder a before the
	// folder a-b.
	List(ctx context.Context, prefix string, fn func(Object) error) error
	// Folders returns the sorted names of the folders directly under prefix, which is empty or ends with a
	// slash. Some servers still list a folder after all its objects are deleted.
	Folders(ctx context.Context, prefix string) ([]string, error)

	// Close releases the store's resources.
	Close() error
}

// Writer writes one object. The caller must end it with Commit or Abort. It is not safe for concurrent
// use.
type Writer interface {
	Write(b []byte) (int, error)
	// Commit makes the object visible and durable. After an error, the object may or may not exist.
	Commit() error
	// Abort discards what was written. It does nothing after Commit.
	Abort()
}

// ValidatePrefix returns an error unless prefix is a valid key prefix for a bucket: empty, or a path.
func ValidatePrefix(prefix string) error {
	if prefix != "" && (!fs.ValidPath(prefix) || prefix == ".") {
		return fmt.Errorf("%q: want a path such as traces or team/traces, without a slash at its ends", prefix)
	}
	return nil
}
