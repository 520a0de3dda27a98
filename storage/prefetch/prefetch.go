// Package prefetch asks for memory that will be used soon, without waiting for it. Live columns are
// far larger than the caches of a processor and are used out of order, so that waiting for memory would take
// longer than the work. All of it is a hint: nothing is read or changed.
package prefetch

import "unsafe"

// maxBytes bounds what is asked for at once. Beyond that the processor follows by itself.
const maxBytes = 4096

// Value asks for what p points to.
func Value[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Slice asks for the elements of s, of a long one for the first.
func Slice[T any](s []T) {
	p := unsafe.SliceData(s)
	lines(unsafe.Pointer(p), min(uintptr(len(s))*unsafe.Sizeof(*p), maxBytes))
}
