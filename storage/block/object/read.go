package object

import (
	"context"
)

// Objects reads the objects of one block.
type Objects interface {
	// ReadRange returns length bytes of the object, starting at off. The caller may retain the result but
	// must not modify it.
	ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error)
}

// LocalObjects are Objects that may be local files. If Local returns true, a lookup by trace ID reads only
// the pages that it needs and leaves caching to the file system. Otherwise it reads a whole row group with
// one request and stores it in the Cache.
type LocalObjects interface {
	Objects
	Local() bool
}

// Range is a byte range of an object together with the buffer to read it into.
type Range struct {
	Off  int64
	Into []byte
}

// RangeReader is implemented by Objects that can read into the caller's buffers. A scan reads gigabytes
// and retains nothing, and allocating, zeroing and collecting that memory would take as long as reading
// it.
type RangeReader interface {
	// ReadRanges fills all ranges. A short read is an error.
	ReadRanges(ctx context.Context, object string, ranges []Range) error
}

// CachedObjects are remote Objects with a disk cache. Cached ranges are read like local files: on demand,
// page by page, with ReadRanges. The read still succeeds if the range was evicted in the meantime.
type CachedObjects interface {
	RangeReader
	// Cached reports whether the range can currently be read without a request to the store.
	Cached(ctx context.Context, object string, off, length int64) bool
}
