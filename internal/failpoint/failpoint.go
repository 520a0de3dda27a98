// Package failpoint marks the steps at which a crash must not lose data. It is inactive unless a test
// links the binary with -ldflags "-X …/internal/failpoint.armed=yes". In such a binary,
//
//	CLEW_KILL_AT=STEP:N
//
// kills the process with SIGKILL when it reaches the step for the N-th time. A linker flag is used because
// a build tag would recompile most of Clew.
package failpoint

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
)

var (
	armed string // only the linker sets it
	fatal string
	left  atomic.Int64
)

func init() {
	if !Armed() {
		return
	}
	setting := os.Getenv("CLEW_KILL_AT")
	if setting == "" {
		return
	}
	step, times, _ := strings.Cut(setting, ":")
	var n int64
	if _, err := fmt.Sscan(times, &n); err != nil || n < 1 {
		panic("CLEW_KILL_AT: " + setting + ": want STEP:N")
	}
	fatal = step
	left.Store(n)
}

// Armed reports whether failpoints are enabled in this binary.
func Armed() bool { return armed != "" }

// Reach marks a step. It kills the process if CLEW_KILL_AT selects this occurrence of the step.
func Reach(step string) {
	if step == fatal && left.Add(-1) == 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // a process is always allowed to signal itself
		select {}                                      // wait for the signal
	}
}
