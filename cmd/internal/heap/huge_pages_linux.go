package heap

import (
	"cmp"
	"math"
	"os"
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

// adviseHugePages has the runtime map some more heap, which it keeps mapped with the advice. No page is touched.
func adviseHugePages(bytes int64) {
	// It fails if the kernel has no such pages, or if the bytes are too few to begin on a page.
	_ = unix.Madvise(make([]byte, bytes), unix.MADV_HUGEPAGE)
	debug.FreeOSMemory()
}
