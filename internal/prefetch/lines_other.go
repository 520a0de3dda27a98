//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// lines does nothing on this architecture, and leaves prefetching to the CPU.
func lines(unsafe.Pointer, uintptr) {}
