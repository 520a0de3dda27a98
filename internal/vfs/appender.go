package vfs

import "io"

// Appender is a write-only file that is synced after each write. Every File is an Appender.
type Appender interface {
	io.WriterAt
	io.Closer
	Sync() error
	Truncate(size int64) error
}

// Uncached converts a file to an Appender that bypasses the page cache where the system supports that.
// This uses less CPU, and does not evict the pages of files that are being read. A write may then be
// padded with zeros, up to the offset that Padded returns.
func Uncached(f File) Appender {
	if can, ok := f.(interface{ uncached() Appender }); ok {
		return can.uncached()
	}
	return f
}

// Padded returns the end offset of a write including its padding, given the end offset of its data.
func Padded(f Appender, end int64) int64 {
	if in, ok := f.(interface{ padded(int64) int64 }); ok {
		return in.padded(end)
	}
	return end
}
