// Package prefetch issues CPU prefetch hints for memory that will be used soon. Live columns are far
// larger than the CPU caches and are accessed out of order, so cache misses would otherwise take longer
// than the work itself. The functions are only hints: they do not read or change anything.
package prefetch

import "unsafe"

// maxBytes limits the size of one prefetch. Beyond that, the hardware prefetcher takes over.
const maxBytes = 4096

// Value prefetches the value that p points to.
func Value[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Slice prefetches the elements of s, up to maxBytes.
func Slice[T any](s []T) {
	p := unsafe.SliceData(s)
	lines(unsafe.Pointer(p), min(uintptr(len(s))*unsafe.Sizeof(*p), maxBytes))
}
