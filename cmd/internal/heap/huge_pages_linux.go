package heap

import (
	"cmp"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

var hugePagesOnce sync.Once

// UseHugePages asks the kernel for transparent huge pages at the beginning of the heap, where the runtime allocates
// first. A new process then takes one page fault for each 2 MiB that its queries fill instead of 512, and live columns,
// which are read out of order, miss the TLB less often. Many kernels give huge pages only to a process that asks, and
// the runtime does not.
//
// A huge page stays resident even if the runtime uses only a part of it, so the range is at most an eighth of
// memoryLimit, of which 0 means none. Call it at the start, while the heap is small. Only the first call has an effect.
func UseHugePages(memoryLimit int64) {
	if strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") { // the runtime's own switch
		return
	}
	hugePagesOnce.Do(func() { adviseHugePages(min(maxKeptHeap, cmp.Or(memoryLimit, math.MaxInt64)/8)) })
}

// adviseHugePages has the runtime map some more heap, which it keeps mapped with the advice.
//
// The runtime zeroes all of an object if any of its pages was used before. So a first object reaches beyond all such
// pages, and the second, which is much larger, touches none.
func adviseHugePages(bytes int64) {
	defer debug.FreeOSMemory()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would free the first object
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	const page = 64 << 10 // the largest, so that the objects adjoin
	first := min(int64(stats.HeapSys+stats.StackSys+stats.GCSys), bytes) / page * page
	for _, size := range []int64{first, bytes - first} {
		// It fails if the kernel has no such pages, or if the bytes are too few to begin on a page.
		_ = unix.Madvise(make([]byte, size), unix.MADV_HUGEPAGE)
	}
}
