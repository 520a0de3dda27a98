package distributor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// reservation is the memory that one request holds.
type reservation struct {
	d     *Distributor
	n     int64 // of Distributor.inFlight, for spans
	share int64 // of Distributor.records, for log records

	mu    sync.Mutex // guards all fields while the request is being read
	read  bool
	timer *time.Timer
}

// reserveMemory waits until n bytes are free, as reservation.resize does. It refuses a tenant that is over
// its rate limit. The error is context.Canceled or a *portion.Refusal.
func (d *Distributor) reserveMemory(ctx context.Context, id tenant.ID, n int64) (*reservation, error) {
	r := &reservation{d: d}
	if err := d.throttle(id, d.opts.Limits.Of(id), 0); err != nil {
		return r, err
	}
	return r, r.resize(ctx, id, n, 0)
}

// resize changes the reservation to n bytes, and waits up to PushTimeout for the memory. It holds nothing
// while it waits, because requests could otherwise deadlock. read is how much of the request is already in
// memory, and the total for all waiting requests is limited. Log records never wait. After an error, r holds nothing.
func (r *reservation) resize(ctx context.Context, id tenant.ID, n, read int64) error {
	var err error
	if id.IsLogs() {
		err = r.admitRecords(id, n)
	} else {
		err = r.acquire(ctx, id, n, read)
	}
	if err != nil {
		r.release()
	}
	return err
}

// acquire is resize for spans.
func (r *reservation) acquire(ctx context.Context, id tenant.ID, n, read int64) error {
	d := r.d
	switch {
	case n == r.n:
		return nil
	case n < r.n:
		d.inFlight.Release(r.n - n)
	case !d.inFlight.TryAcquire(n - r.n):
		d.inFlight.Release(r.n)
		r.hold(0)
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
	r.hold(n)
	return nil
}

func (r *reservation) release() {
	r.d.inFlight.Release(r.n)
	r.hold(0)
	if r.share > 0 {
		r.d.records.release(r.share)
		r.share = 0
	}
}

// hold records that r has n bytes of Distributor.inFlight.
func (r *reservation) hold(n int64) {
	r.d.m.inFlight.Add(float64(n - r.n))
	r.n = n
}

// memoryFull returns a retryable refusal for a request that got no memory.
func (d *Distributor) memoryFull(id tenant.ID) error {
	r := &portion.Refusal{Reason: reasons.InFlightBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("requests of %d bytes are already waiting for the ingesters (distributor.max_in_flight_bytes)", d.cfg.MaxInFlightBytes)}
	d.countThrottled(id, r)
	d.pushes.failed(d.pushes.successes.Load(), r)
	return r
}

// expectedSize returns how much to reserve for a request whose size is unknown until it has been read. It
// is the size of the largest recent request of its signal.
func (d *Distributor) expectedSize(id tenant.ID) int64 {
	return min(max(d.recentSizeOf(id).Load(), minExpected), int64(d.cfg.MaxRequestBytes))
}

// recentSizeOf keeps the signals apart, or large requests with log records would make every request with spans
// reserve as much.
func (d *Distributor) recentSizeOf(id tenant.ID) *atomic.Int64 {
	if id.IsLogs() {
		return &d.records.recentSize
	}
	return &d.recentSize
}

const minExpected = 16 << 10

// observeSize updates expectedSize with the size of a request. The estimate decays slowly.
func (d *Distributor) observeSize(id tenant.ID, n int) {
	recent := d.recentSizeOf(id)
	was := recent.Load()
	now := max(int64(n), was-(was-int64(n))/64)
	if now != was {
		recent.CompareAndSwap(was, now) // losing the race to another request is harmless
	}
}
