//go:build !linux

package drive

import "time"

// CPU times are measured only on Linux.
func threadCPU() time.Duration  { return 0 }
func processCPU() time.Duration { return 0 }
