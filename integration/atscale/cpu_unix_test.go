//go:build unix

package atscale

import (
	"syscall"
	"time"
)

// cpuTime returns the CPU time that the process has used. Unlike the clock, it advances within a simulation.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
