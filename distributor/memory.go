package distributor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/tenant"
)

// reservation is bytes of Config.MaxInFlightBytes that a request holds.
type reservation struct {
	d *Distributor
	n int64

	mu    sync.Mutex // guards all of it while the request is read
	read  bool
	timer *time.Timer
}

// reserveMemory waits until n bytes are free; see reservation.resize. A tenant that is over
// its rate gets none. An error is context.Canceled or a *portion.Refusal.
func (d *Distributor) reserveMemory(ctx context.Context, id tenant.ID, n int64) (*reservation, error) {
	r := &reservation{d: d}
	if err := d.throttle(id, d.opts.Limits.Of(id), 0); err != nil {
		return r, err
	}
	return r, r.resize(ctx, id, n, 0)
}

// resize makes n bytes of what r holds. It waits for what is missing up to
// PushTimeout, and holds nothing meanwhile: requests that wait for each other
// would wait forever. read is how much of the request lies in memory already; not
// much may wait so. After an error r holds nothing.
func (r *reservation) resize(ctx context.Context, id tenant.ID, n, read int64) error {
	d := r.d
	switch {
	case n == r.n:
		return nil
	case n < r.n:
		d.inFlight.Release(r.n - n)
	case !d.inFlight.TryAcquire(n - r.n):
		r.release()
		if !d.waiting.TryAcquire(read) {
			return d.memoryFull(id)
		}
		defer d.waiting.Release(read)
		ctx, cancel := context.WithTimeout(ctx, d.cfg.PushTimeout)
		defer cancel()
		d.m.waiting.Inc()
		err := d.inFlight.Acquire(ctx, n)
		d.m.waiting.Dec()
		if err != nil {
			if errors.Is(err, context.Canceled) {
				return err
			}
			return d.memoryFull(id)
		}
	}
	d.m.inFlight.Add(float64(n - r.n))
	r.n = n
	return nil
}

func (r *reservation) release() {
	r.d.inFlight.Release(r.n)
	r.d.m.inFlight.Sub(float64(r.n))
	r.n = 0
}

// memoryFull refuses a request for the time being.
func (d *Distributor) memoryFull(id tenant.ID) error {
	r := &portion.Refusal{Reason: reasons.InFlightBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("requests of %d bytes wait for the ingesters already (distributor.max_in_flight_bytes)", d.cfg.MaxInFlightBytes)}
	d.countThrottled(id, r)
	d.pushes.failed(d.pushes.successes.Load(), r)
	return r
}

// expectedSize is what is reserved for a request whose size is known only once it has been
// read: the size of the largest of late.
func (d *Distributor) expectedSize() int64 {
	return min(max(d.recentSize.Load(), minExpected), int64(d.cfg.MaxRequestBytes))
}

const minExpected = 16 << 10

// observeSize takes the size of a request into expectedSize, which falls slowly.
func (d *Distributor) observeSize(n int) {
	was := d.recentSize.Load()
	now := max(int64(n), was-(was-int64(n))/64)
	if now != was {
		d.recentSize.CompareAndSwap(was, now) // losing to another request is as good
	}
}
