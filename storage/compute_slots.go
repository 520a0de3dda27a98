package storage

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// ComputeSlots is a semaphore of one query: no more of its goroutines compute at the same time
// than there are processors, while any number may wait for a store. So the query ends soon after
// its client has left, and takes the processors from nobody else meanwhile.
//
// Who gives a slot back between two steps gets it again, unless another one has taken it by then: if
// all took turns at each step, none would find its batch in the caches of the processor. Every
// slotTurn, the one that has waited longest gets a slot in any case.
//
// Never block while holding a slot: not on a read, on a lock that others hold while they read,
// or on a second slot.
type ComputeSlots struct {
	mu       sync.Mutex
	free     int
	waiting  []slotWaiter // the longest first
	woken    int          // were told that a slot is free, and have not tried yet
	lastTurn time.Time
}

// slotWaiter gets true with a slot, and false if one is free.
type slotWaiter chan bool

// slotTurn is about what a batch takes.
const slotTurn = 5 * time.Millisecond

// NewComputeSlots returns one for each processor.
func NewComputeSlots() *ComputeSlots { return &ComputeSlots{free: runtime.GOMAXPROCS(0)} }

type computeSlotsKey struct{}

// WithComputeSlots returns the context of a query with slots of its own.
func WithComputeSlots(ctx context.Context) context.Context {
	return context.WithValue(ctx, computeSlotsKey{}, NewComputeSlots())
}

// ComputeSlotsOf returns the slots of the query, nil if it has none: then nobody waits.
func ComputeSlotsOf(ctx context.Context) *ComputeSlots {
	s, _ := ctx.Value(computeSlotsKey{}).(*ComputeSlots)
	return s
}

// Acquire waits for a slot, which must be given back by Release. After an error, which is that
// of the context, there is none to give back.
func (s *ComputeSlots) Acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil || s == nil {
		return err
	}
	s.mu.Lock()
	var w slotWaiter
	for place := len(s.waiting); s.free == 0; place = 0 {
		if w == nil {
			w = make(slotWaiter, 1)
		}
		s.waiting = slices.Insert(s.waiting, place, w)
		s.mu.Unlock()
		select {
		case handed := <-w:
			if handed {
				// Who gave this slot back is about to wait for one. Where goroutines wake each other like
				// that, Go's scheduler runs them alone: one that the network woke, to say that the
				// client has left, was seen to wait for 170 ms. To yield is to queue behind it.
				runtime.Gosched()
				return nil
			}
		case <-ctx.Done():
			s.leave(w)
			return ctx.Err()
		}
		s.mu.Lock()
		s.woken--
	}
	s.free--
	s.mu.Unlock()
	return nil
}

// leave ends a wait, and passes on what the waiter was given meanwhile.
func (s *ComputeSlots) leave(w slotWaiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiting, w); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	} else if handed := <-w; handed {
		s.free++
	} else {
		s.woken--
	}
	s.wake()
}

// Release gives a slot back.
func (s *ComputeSlots) Release() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) > 0 && time.Since(s.lastTurn) >= slotTurn {
		s.lastTurn = time.Now()
		s.tellFirst(true)
		return
	}
	s.free++
	s.wake()
}

// wake sees to it that somebody is on the way to each free slot.
func (s *ComputeSlots) wake() {
	for ; s.woken < s.free && len(s.waiting) > 0; s.woken++ {
		s.tellFirst(false)
	}
}

func (s *ComputeSlots) tellFirst(handed bool) {
	s.waiting[0] <- handed
	s.waiting = slices.Delete(s.waiting, 0, 1)
}
