package storage

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// However waiters arrive and cancel, no more goroutines compute than there are slots, and no slot is lost.
func TestComputeSlots(t *testing.T) {
	const most = 2
	s, seed := &ComputeSlots{free: most}, testseed.New(t)
	var inside atomic.Int32
	var wg sync.WaitGroup
	for g := range uint64(16) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, g))
			for range 2000 {
				ctx, cancel := context.WithCancel(t.Context())
				if rng.IntN(3) == 0 {
					go cancel()
				}
				if s.Acquire(ctx) == nil {
					if n := inside.Add(1); n > most {
						t.Errorf("%d compute at once", n)
					}
					runtime.Gosched()
					inside.Add(-1)
					s.Release()
				}
				cancel()
			}
		})
	}
	wg.Wait()
	if s.free != most || s.woken != 0 || len(s.waiting) != 0 {
		t.Errorf("in the end %d are free, %d woken, %d wait", s.free, s.woken, len(s.waiting))
	}
}

// A goroutine can reacquire the slot that it released until its turn is over. The slot then goes to the
// longest waiter.
func TestComputeSlotsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &ComputeSlots{lastTurn: time.Now()}
		first, second := make(slotWaiter, 1), make(slotWaiter, 1)
		s.waiting = []slotWaiter{first, second}
		s.Release()
		if handed := <-first; handed || s.free != 1 {
			t.Fatalf("within a turn the slot was handed over: %t; %d are free", handed, s.free)
		}
		if err := s.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(slotTurn)
		s.Release()
		if len(second) != 1 || !<-second || s.free != 0 {
			t.Errorf("after a turn the slot was not handed over; %d are free", s.free)
		}
	})
}
