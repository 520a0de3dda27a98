// Package failpoint names the steps between which a crash must lose nothing. It does nothing
// but in programs that tests link with -ldflags "-X …/storage/failpoint.armed=yes": there
//
//	CLEW_KILL_AT=STEP:N
//
// kills the process with SIGKILL when it comes to a step for the N-th time. A build tag would
// have most of Clew compiled a second time.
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

// Armed reports whether this is a program that tests crash.
func Armed() bool { return armed != "" }

// Reach says that the process comes to a step, and kills it if the step is the one.
func Reach(step string) {
	if step == fatal && left.Add(-1) == 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // a process may kill itself
		select {}                                      // until it arrives
	}
}
