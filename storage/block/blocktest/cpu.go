//go:build unix

package blocktest

import (
	"syscall"
	"testing"
)

// CPUSeconds returns the CPU time that the process has used, including garbage collection.
func CPUSeconds(t testing.TB) float64 {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9
}

// Least is the smallest CPU time of n runs, in seconds.
func Least(t testing.TB, n int, run func()) float64 {
	t.Helper()
	var best float64
	for i := range n {
		from := CPUSeconds(t)
		run()
		if d := CPUSeconds(t) - from; i == 0 || d < best {
			best = d
		}
	}
	return best
}
