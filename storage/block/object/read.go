package object

import (
	"context"
)

// Objects reads the objects of one block.
type Objects interface {
	// ReadRange returns the length bytes of the object from off on. The caller
	// may keep them, and does not write.
	ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error)
}

// LocalObjects are Objects that may be local files. If Local says so, lookups
// by ID read the pages that they need and leave caching them to the file
// system; otherwise a whole row group with one request, which the Cache keeps.
type LocalObjects interface {
	Objects
	Local() bool
}

// Range is a part of an object, and the memory that it is read into.
type Range struct {
	Off  int64
	Into []byte
}

// RangeReader is Objects that read into the caller's memory. A scan reads gigabytes of which it keeps
// nothing: to allocate, clear and collect them takes as long as to read them.
type RangeReader interface {
	// ReadRanges fills all ranges. Fewer bytes are an error.
	ReadRanges(ctx context.Context, object string, ranges []Range) error
}

// CachedObjects are far away, and have parts on the local disk. These are read as local files are: when they are
// needed, page by page, with ReadRanges. That still works if they have gone since.
type CachedObjects interface {
	RangeReader
	// Cached reports whether a read of some bytes would take no request at the moment.
	Cached(ctx context.Context, object string, off, length int64) bool
}
