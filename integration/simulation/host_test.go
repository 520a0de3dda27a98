package simulation

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
)

var (
	errDead  = errors.New("the process was killed")
	errReset = errors.New("connection reset")
	errAway  = errors.New("503 slow down")
)

// host is where one process runs, from its start to its end.
type host struct {
	*world
	name string
	dead chan struct{} // closed when it is killed, or has stopped
	log  *slog.Logger
	off  atomic.Int64 // of its clock

	mu      sync.Mutex
	rng     *rand.Rand
	resumed chan struct{} // not nil while the process hangs
}

func (w *world) newHost(name string) *host {
	w.net.Lock()
	w.lives[name]++
	life := w.lives[name]
	w.net.Unlock()
	key := fnv.New64()
	fmt.Fprint(key, name, life)
	h := &host{world: w, name: name, dead: make(chan struct{}), log: w.logger(name), rng: rand.New(rand.NewPCG(w.seed, key.Sum64()))}
	h.off.Store(int64(anHour(h.rng)))
	return h
}

// anHour returns at most an hour, back or forth.
func anHour(rng *rand.Rand) time.Duration {
	return time.Duration(rng.Int64N(int64(2*time.Hour))) - time.Hour
}

// now is what the clock of the process says. All that others read is dated by it; timers
// are not.
func (h *host) now() time.Time { return time.Now().Add(time.Duration(h.off.Load())) }

func (h *host) isDead() bool {
	select {
	case <-h.dead:
		return true
	default:
		return false
	}
}

// chance is true n times in 1000.
func (h *host) chance(n int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rng.IntN(1000) < n
}

// upTo returns a duration of at most d. No two are equal, so that what happens does not
// depend on which goroutine is faster.
func (h *host) upTo(d time.Duration) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Duration(h.rng.Int64N(int64(d))) + 1
}

// hang stops the process from speaking to anyone, and from answering, for a while.
func (h *host) hang(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.resumed != nil {
		return
	}
	h.resumed = make(chan struct{})
	time.AfterFunc(d, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		close(h.resumed)
		h.resumed = nil
	})
}

func (h *host) hanging() chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.resumed
}

// ready waits until the process can do something; an error means that it is dead.
func (h *host) ready() error {
	for {
		r := h.hanging()
		if h.isDead() {
			return errDead
		}
		if r == nil {
			return nil
		}
		select {
		case <-r:
		case <-h.dead:
		}
	}
}

// disk is the file system of a node as long as the process lives.
// changes counts what may change it.
func (h *host) disk(fs vfs.FS, changes *atomic.Int64) vfs.FS {
	return &vfs.Faulty{FS: fs, Hook: func(op, name string) (int, error) {
		if h.isDead() {
			return 0, errDead
		}
		h.log.Debug("disk", "op", op, "name", name)
		if op != "ReadAt" {
			defer changes.Add(1)
		}
		if op == "Sync" {
			time.Sleep(h.upTo(2 * time.Millisecond))
			if h.isDead() {
				return 0, errDead
			}
		}
		return 0, nil
	}}
}

// bucket is the store as the process reaches it. Requests and replies are lost, more of
// them while the store has an outage.
func (h *host) bucket(slow bool) backend.Store {
	return h.store.Client(func(op, key string, do func() error) error {
		h.log.Debug("store", "op", op, "key", key)
		if slow {
			time.Sleep(h.upTo(5 * time.Millisecond))
		}
		if err := h.ready(); err != nil {
			return err
		}
		away, lost := h.outage.Load(), int(h.loss.Load())
		switch {
		case away && h.chance(900):
			if slow {
				time.Sleep(h.upTo(2 * time.Second))
			}
			return errAway
		case h.chance(lost):
			return fmt.Errorf("%w: the request is lost", errReset)
		}
		err := do()
		if h.isDead() {
			return errDead
		}
		if away && h.chance(500) || h.chance(lost) {
			return fmt.Errorf("%w: the reply is lost", errReset)
		}
		return err
	})
}

// link is a direction between two hosts.
type link struct{ from, to string }

// reaches reports whether what one sends arrives at the other.
func (w *world) reaches(from, to string) bool {
	w.net.Lock()
	defer w.net.Unlock()
	return !w.cut[link{from, to}]
}

// call sends a request to another process, and waits for the answer. Either may be lost,
// or come late; the request may come twice, and after the caller has given up. What nobody
// gets is given to drop.
func call[T any](ctx context.Context, from, to *host, do func(context.Context) (T, error), drop func(T)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	var none T
	answers := make(chan answer)
	taken := make(chan struct{}) // closed when the caller waits no more
	defer close(taken)
	w, lost := from.world, int(from.loss.Load())
	if err := from.ready(); err != nil {
		return none, err
	}
	serve := func(wait time.Duration) {
		time.Sleep(wait)
		if !w.reaches(from.name, to.name) || from.chance(lost) {
			return
		}
		a := answer{err: errReset}
		if to.ready() == nil {
			a.value, a.err = do(ctx)
			if to.isDead() {
				drop(a.value)
				a = answer{err: errReset}
			}
		}
		time.Sleep(to.upTo(2 * time.Millisecond))
		if w.reaches(to.name, from.name) && !to.chance(lost) {
			select {
			case answers <- a:
				return
			case <-taken:
			}
		}
		drop(a.value)
	}
	w.calls.Go(func() { serve(from.upTo(2 * time.Millisecond)) })
	if from.chance(lost) {
		w.calls.Go(func() { serve(from.upTo(20 * time.Second)) })
	}
	select {
	case a := <-answers:
		return a.value, a.err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	case <-from.dead:
		return none, errDead
	case <-time.After(10*time.Second + from.upTo(time.Second)): // the keep-alive of the connection
		return none, errReset
	}
}
