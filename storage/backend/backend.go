// Package backend is where blocks and manifests are kept: a folder of the local
// disk (backend/local) or a bucket (backend/s3), behind one small interface. One
// suite of tests, backend/backendtest, holds for each.
//
// Keys are slash-separated paths without "." and "..":
//
//	clew.json                          which store this is, and whose
//	TENANT/manifest/root               the tenant's list of blocks, replaced by Swap
//	TENANT/manifest/…                  its immutable parts
//	TENANT/blocks/ULID/OBJECT          the objects of a block
//	TENANT/traces/…                    which blocks have which traces
//	TENANT/copies                      which spans several blocks have
//	TENANT/corrections/…               calls between the spans of several blocks
//	TENANT/overrides.json              limits that were set for the tenant, replaced by Swap
//	TENANT/state/DUTY                  where remote write and rules are, replaced by Swap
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
	// ErrNotModified reports that an object is as the caller knows it.
	ErrNotModified = errors.New("not modified")
	// ErrConflict reports that Swap found another object than it was to replace.
	// Whether an earlier attempt of the same call was applied is not known.
	ErrConflict = errors.New("the object is another one than was read")
	// ErrNoConditions reports a store that ignores the condition of Swap.
	ErrNoConditions = errors.New("the store does not support conditional writes")
	// ErrUnavailable reports that a circuit breaker is open: the request was not sent, or was
	// cancelled. The outcome of a write is unknown.
	ErrUnavailable = errors.New("the circuit breaker is open")
)

// Tag is the state of an object, as the store tells it: equal tags mean equal
// bytes. The zero value stands for an object that does not exist.
type Tag string

// Object is what List tells of an object.
type Object struct {
	Key  string
	Size int64
	// Modified is when the object was written, by the clock of the store.
	Modified time.Time
}

// Store keeps objects. Methods are safe for concurrent use. An error names the
// operation, the store and the key, and what to do where something can be done.
//
// An object is there as a whole or not at all, and what was written is durable
// and read by everyone when the call returns.
type Store interface {
	// String names the store in messages, without secrets.
	String() string
	// Local reports whether objects are files at hand, of which a read costs next
	// to nothing.
	Local() bool

	// ReadRange returns the length bytes of an object from off on. The caller may
	// keep them, and does not write. Fewer bytes are an error.
	ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error)
	// Read returns a whole object of at most 64 MiB and its tag. If known is the
	// object's tag, it is ErrNotModified.
	Read(ctx context.Context, key string, known Tag) ([]byte, Tag, error)
	// Stat returns what List would.
	Stat(ctx context.Context, key string) (Object, error)

	// Create makes an object of any size, replacing one of that name.
	Create(ctx context.Context, key string) (Writer, error)
	// Put makes a small object at once, replacing one of that name.
	Put(ctx context.Context, key string, data []byte) error
	// Swap replaces an object if its tag is old, in one step; with the zero Tag it
	// makes one if there is none. An error other than ErrNoConditions means that
	// the outcome is unknown: read the object to find out. It is never tried again
	// by itself. data is at most 5 MiB. Some servers make an object anew that was
	// deleted since it had the tag: what Swap writes is not deleted.
	Swap(ctx context.Context, key string, data []byte, old Tag) (Tag, error)
	// Delete deletes objects. One that does not exist is no error.
	Delete(ctx context.Context, keys ...string) error

	// List calls fn for every object whose key begins with prefix, and returns its
	// error. The order is that of the keys, or of the names in them: some servers
	// have what is in the folder a before what is in a-b.
	List(ctx context.Context, prefix string, fn func(Object) error) error
	// Folders returns the names before the next slash of the keys that begin with
	// prefix, which is empty or ends with a slash; sorted. Some servers go on to name
	// those whose keys are deleted.
	Folders(ctx context.Context, prefix string) ([]string, error)

	// Close gives the store back.
	Close() error
}

// Writer is an object being made. Exactly one of Commit and Abort ends it. Not
// for concurrent use.
type Writer interface {
	Write(b []byte) (int, error)
	// Commit makes the object appear, durable. After an error it may be there.
	Commit() error
	// Abort gives up what was written. It does nothing after Commit.
	Abort()
}

// ValidatePrefix reports whether prefix can stand before all keys of a bucket: it is empty, or
// a path.
func ValidatePrefix(prefix string) error {
	if prefix != "" && (!fs.ValidPath(prefix) || prefix == ".") {
		return fmt.Errorf("%q: want a path such as traces or team/traces, without a slash at its ends", prefix)
	}
	return nil
}
