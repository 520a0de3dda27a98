//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines prefetches the cache lines that hold n bytes at p, and at least one line. It never faults,
// whatever the address.
//
//go:noescape
func lines(p unsafe.Pointer, n uintptr)
