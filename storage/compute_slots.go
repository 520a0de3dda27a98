package storage

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// ComputeSlots is a per-query semaphore. It limits the goroutines that compute at the same time to the
// number of processors, while any number may wait for the store. The query therefore stops soon after its
// client disconnects, and does not starve other work in the meantime.
//
// The semaphore is deliberately unfair. A goroutine that releases its slot between two steps gets it back,
// unless another has taken it by then. Strict turns would evict each goroutine's batch from the CPU caches
// at every step. Once per slotTurn, a slot is handed directly to the longest waiter.
//
// Never block while holding a slot: not on a read, on a lock that others hold while they read, or on a
// second slot.
type ComputeSlots struct {
	share *poolShare // nil outside a ComputePool

	mu       sync.Mutex
	free     int
	waiting  []slotWaiter // longest waiter first
	woken    int          // waiters that were woken for a free slot and have not retried yet
	lastTurn time.Time
}

// slotWaiter receives true when it is handed a slot, and false when it should compete for a free slot.
type slotWaiter chan bool

// slotTurn is roughly the time to process one batch.
const slotTurn = 5 * time.Millisecond

// NewComputeSlots returns a semaphore with one slot per processor.
func NewComputeSlots() *ComputeSlots { return &ComputeSlots{free: runtime.GOMAXPROCS(0)} }

type computeSlotsKey struct{}

// WithComputeSlots returns a context that carries new slots for one query.
func WithComputeSlots(ctx context.Context) context.Context {
	return context.WithValue(ctx, computeSlotsKey{}, NewComputeSlots())
}

// ComputeSlotsOf returns the slots of the query, or nil if it has none. A nil *ComputeSlots never blocks.
func ComputeSlotsOf(ctx context.Context) *ComputeSlots {
	s, _ := ctx.Value(computeSlotsKey{}).(*ComputeSlots)
	return s
}

// Acquire waits for a slot, which the caller must Release. If the context ends first, Acquire returns its
// error and the caller holds no slot.
func (s *ComputeSlots) Acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil || s == nil {
		return err
	}
	if err := s.acquire(ctx); err != nil {
		return err
	}
	if s.share != nil {
		s.share.acquire(ctx)
	}
	return nil
}

func (s *ComputeSlots) acquire(ctx context.Context) error {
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
				// The goroutine that released this slot is about to wait for another. When goroutines wake
				// each other like that, Go's scheduler keeps running only them: a goroutine that the
				// network woke to report a client disconnect was seen to wait 170 ms. Yielding lets it run
				// first.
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

// leave cancels a wait, and passes on any slot or wake-up that the waiter received in the meantime.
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
	if s.share != nil {
		s.share.release()
	}
	s.release()
}

func (s *ComputeSlots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) > 0 && time.Since(s.lastTurn) >= slotTurn {
		s.lastTurn = time.Now()
		s.notifyFirst(true)
		return
	}
	s.free++
	s.wake()
}

// wake wakes one waiter for each free slot.
func (s *ComputeSlots) wake() {
	for ; s.woken < s.free && len(s.waiting) > 0; s.woken++ {
		s.notifyFirst(false)
	}
}

func (s *ComputeSlots) notifyFirst(handed bool) {
	s.waiting[0] <- handed
	s.waiting = slices.Delete(s.waiting, 0, 1)
}
