//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines asks for the cache lines of n bytes, at least one. No address makes it fail.
//
//go:noescape
func lines(p unsafe.Pointer, n uintptr)
