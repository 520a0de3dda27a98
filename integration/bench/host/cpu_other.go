//go:build !linux

package host

import (
	"errors"
	"time"
)

// CPU fails, because the benchmarks measure processes only on Linux.
func CPU(int) (time.Duration, error) {
	return 0, errors.New("measuring the CPU time of a process needs Linux")
}
