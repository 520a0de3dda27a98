// Package heap keeps the heap at the size that it needed recently.
//
// Live spans fill the heap for several minutes and are freed all at once when their block is built. By
// default the runtime would then return the pages to the kernel, collect garbage often because the heap is
// small, and fault each page in again. To avoid that, the heap stays at the size that it needed recently.
// Peak memory is the same, unless the process needs less than firstHeap.
package heap

import (
	"cmp"
	"context"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/prefetch"
)

const (
	// GCPercent is the GOGC value. Live columns contain no pointers, so frequent collections are cheap,
	// and they keep the process close to its live size.
	GCPercent = 50
	// keptMinutes is how long the heap keeps a size. It covers two blocks of the default age.
	keptMinutes = 11
	// maxKeptHeap caps the kept size, so that the memory of a large query is released soon.
	maxKeptHeap = 512 << 20
	// firstHeap is kept in the first minutes, unless it exceeds an eighth of the memory limit. The first queries fill the
	// caches, and would otherwise spend a fifth of their time on collections that free little.
	firstHeap = 96 << 20
)

// keeper decides when garbage is collected.
type keeper struct {
	limit int64              // the memory limit of the process
	sizes [keptMinutes]int64 // the peak heap size of each minute, newest first
}

func newKeeper(limit int64) keeper {
	k := keeper{limit: limit}
	k.sizes[0] = min(firstHeap, limit/8)
	return k
}

// next starts a new minute.
func (k *keeper) next() {
	copy(k.sizes[1:], k.sizes[:])
	k.sizes[0] = 0
}

// settings returns the GC percentage and the memory limit for a live heap size. others is the runtime's
// memory outside the heap.
func (k *keeper) settings(live, others int64) (percent int, limit int64) {
	needed := live + live/100*GCPercent
	k.sizes[0] = max(k.sizes[0], min(needed, maxKeptHeap))
	kept := needed
	for _, size := range k.sizes {
		kept = max(kept, size)
	}
	if kept == needed || kept+others >= k.limit {
		return GCPercent, k.limit
	}
	// Turn the percentage off. With one, the runtime collects every two minutes and shrinks the heap to
	// what is in use.
	return -1, kept + others
}

// Keep sets the garbage collector after each collection and each minute, until ctx ends. A memoryLimit of 0
// means none.
func Keep(ctx context.Context, memoryLimit int64) error {
	k := newKeeper(cmp.Or(memoryLimit, math.MaxInt64))
	percent, limit := GCPercent, k.limit
	set := func(p int, l int64) {
		if p != percent {
			debug.SetGCPercent(p)
		}
		if l != limit {
			debug.SetMemoryLimit(l)
		}
		percent, limit = p, l
	}
	defer func() { set(GCPercent, k.limit) }()
	minute, collected := time.NewTicker(time.Minute), make(chan struct{}, 1)
	defer minute.Stop()
	set(k.settings(readHeap()))
	prefaultOnce.Do(func() { prefault(k.sizes[0] / 3 * 2) }) // the start has used about a third
	for awaited := false; ; {
		set(k.settings(readHeap()))
		if !awaited {
			runtime.AddCleanup(new(*byte), func(c chan struct{}) { c <- struct{}{} }, collected)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-collected:
			awaited = false
		case <-minute.C:
			awaited = true
			k.next()
		}
	}
}

var prefaultOnce sync.Once

// prefault gives the runtime some free heap that is resident. The first queries would otherwise spend a fifth of their
// time on page faults. The runtime returns the pages like any others, if the heap does not need them.
func prefault(bytes int64) {
	prefetch.Pages(make([]byte, bytes))
	runtime.GC()
}

// readHeap returns the live heap size at the last collection, and an estimate of the runtime's other
// memory.
func readHeap() (live, others int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	bytes := func(i int) int64 { return int64(min(s[i].Value.Uint64(), math.MaxInt64)) }
	return bytes(0), bytes(1) - bytes(2) - bytes(3) - bytes(4)
}
