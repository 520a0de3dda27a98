package memory

import (
	"runtime/metrics"
	"sync/atomic"
)

// ample is the limit from which on everything has its full size.
const ample = 2 << 30

// limit is that of the process; 0: none.
var limit atomic.Int64

// SetLimit says how much memory the process may take, before anything is made that asks Fit.
func SetLimit(bytes int64) { limit.Store(bytes) }

// Fit returns the size of a small cache or queue that has no key in the configuration: most in a process with ample
// memory, and in proportion in a smaller one, which they would fill together.
func Fit(most int) int {
	if l := limit.Load(); l > 0 && l < ample {
		return max(1, int(int64(most)*l/ample))
	}
	return most
}

// Accounts are estimates, and the process holds things that are in none. So budgets look at the heap too.
const (
	// HeldPercent is the part of the limit that may be held all the time. The rest is what the garbage collector
	// needs: with less it would run without pause. Beyond it queries do less at once.
	HeldPercent = 70
	// fullPercent is where the collector can no longer keep up with several queries: they get no more than
	// their shares.
	fullPercent = 85
)

// heapPercent is the part of the limit that the last garbage collection found in use; 0 without a limit.
func heapPercent() int64 {
	l := limit.Load()
	if l <= 0 {
		return 0
	}
	live := [1]metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live[:])
	return int64(float64(live[0].Value.Uint64()) * 100 / float64(l))
}
