package main

import (
	"cmp"
	"context"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Live columns fill the heap for some minutes, and go at once when their block is built. Left alone, the
// runtime then gives their pages back to the kernel and collects garbage often, as the heap is small, only to
// get each page again by a fault. So the heap keeps the size that it has needed lately: its peak is the same.

const (
	// gcPercent is by how much the heap may exceed what is in use. Live columns hold no pointers, so collecting
	// often costs little and keeps the process near what it really holds.
	gcPercent = 50
	// keptMinutes is how long a size is kept: for two blocks of the default age.
	keptMinutes = 11
	// maxKeptHeap bounds it, so that what a large query has taken goes back soon.
	maxKeptHeap = 512 << 20
)

// heapKeeper decides when garbage is collected.
type heapKeeper struct {
	limit int64              // of the process
	sizes [keptMinutes]int64 // the largest that the heap has needed in each minute, the present one first
}

// next begins another minute.
func (k *heapKeeper) next() {
	copy(k.sizes[1:], k.sizes[:])
	k.sizes[0] = 0
}

// settings returns those of the runtime for some live bytes. others is what it takes beside the heap.
func (k *heapKeeper) settings(live, others int64) (percent int, limit int64) {
	needed := live + live/100*gcPercent
	k.sizes[0] = max(k.sizes[0], min(needed, maxKeptHeap))
	kept := needed
	for _, size := range k.sizes {
		kept = max(kept, size)
	}
	if kept == needed || kept+others >= k.limit {
		return gcPercent, k.limit
	}
	// With a percentage the runtime collects every two minutes, and keeps no more than was in use then.
	return -1, kept + others
}

// keepHeap applies a heapKeeper after each collection and each minute, until ctx ends.
func (m memoryLimit) keepHeap(ctx context.Context) error {
	k := heapKeeper{limit: cmp.Or(int64(m.bytes), math.MaxInt64)}
	percent, limit := gcPercent, k.limit
	set := func(p int, l int64) {
		if p != percent {
			debug.SetGCPercent(p)
		}
		if l != limit {
			debug.SetMemoryLimit(l)
		}
		percent, limit = p, l
	}
	defer func() { set(gcPercent, k.limit) }()
	minute, collected := time.NewTicker(time.Minute), make(chan struct{}, 1)
	defer minute.Stop()
	for awaited := false; ; {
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
		set(k.settings(readHeap()))
	}
}

// readHeap returns what the last collection found in use, and about what the runtime takes beside objects.
func readHeap() (live, others int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	bytes := func(i int) int64 { return int64(min(s[i].Value.Uint64(), math.MaxInt64)) }
	return bytes(0), bytes(1) - bytes(2) - bytes(3) - bytes(4)
}
