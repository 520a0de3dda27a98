package host

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// CPU returns the user and system time that a process has used. It reads the process's CPU clock, because /proc
// rounds both times down to 10 ms, which is too coarse to compare short queries.
func CPU(pid int) (time.Duration, error) {
	const scheduled = 2                 // CPUCLOCK_SCHED
	clock := ^int32(pid)<<3 | scheduled // as clock_getcpuclockid makes it
	var used unix.Timespec
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}
