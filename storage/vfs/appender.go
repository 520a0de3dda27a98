package vfs

import "io"

// Appender is a file that is written piece by piece, synced after each, and not read. Every File is one.
type Appender interface {
	io.WriterAt
	io.Closer
	Sync() error
	Truncate(size int64) error
}

// Uncached returns an Appender in place of a file. Where the system can, it writes past the kernel's cache:
// that takes less CPU, and no pages from files that are read. Then a write may put zeros behind its bytes, up
// to Padded.
func Uncached(f File) Appender {
	if can, ok := f.(interface{ uncached() Appender }); ok {
		return can.uncached()
	}
	return f
}

// Padded returns up to where a write has changed a file, given where its bytes end.
func Padded(f Appender, end int64) int64 {
	if in, ok := f.(interface{ padded(int64) int64 }); ok {
		return in.padded(end)
	}
	return end
}
