//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// lines leaves it to the processor.
func lines(unsafe.Pointer, uintptr) {}
