package memory

import (
	"runtime/metrics"
	"sync/atomic"
)

// ample is the memory limit at and above which Fit returns full sizes.
const ample = 2 << 30

// limit is the memory limit of the process. 0 means no limit.
var limit atomic.Int64

// SetLimit sets the memory limit of the process. Call it before creating anything that calls Fit.
func SetLimit(bytes int64) { limit.Store(bytes) }

// Fit returns the size for a small cache or queue that has no configuration key. With ample memory that is
// most. With a lower limit the size shrinks in proportion, because these caches together would otherwise
// fill the process.
func Fit(most int) int {
	if l := limit.Load(); l > 0 && l < ample {
		return max(1, int(int64(most)*l/ample))
	}
	return most
}

// Accounts are estimates, and some memory is in no account. Budgets therefore also check the size of the
// live heap.
const (
	// HeldPercent is the percentage of the limit that may be live permanently. The garbage collector needs
	// the remainder, or it would run continuously. Above this level, queries reduce their concurrency.
	HeldPercent = 70
	// fullPercent is the level at which the garbage collector cannot keep up with several queries. Above
	// it, queries get no more than their shares.
	fullPercent = 85
)

// heapPercent returns the live heap after the last garbage collection as a percentage of the limit, or 0
// if there is no limit.
func heapPercent() int64 {
	l := limit.Load()
	if l <= 0 {
		return 0
	}
	live := [1]metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live[:])
	return int64(float64(live[0].Value.Uint64()) * 100 / float64(l))
}
