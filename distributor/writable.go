package distributor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/storage/reasons"
)

const (
	// writableCheckInterval is how often a distributor checks whether spans can be written.
	writableCheckInterval = time.Second
	// unwritableGrace is how long writes must fail before it says so. Processes that start
	// together find each other in that time, and a budget that is briefly full is no outage.
	unwritableGrace = 5 * time.Second
	// failureMemory is how long a failed push counts if no other push follows. Load balancers
	// send none to a distributor that is not ready, so it must not wait for a success forever.
	failureMemory = time.Minute
)

// Outage says why no spans can be written.
type Outage struct {
	Cause error
	// TooFewIngesters is set if ingesters are missing or refuse spans. Otherwise pushes time
	// out, as on slow disks, and taking the distributor away from clients would not help.
	TooFewIngesters bool
}

// Outage returns why no spans can be written, or nil if they can.
func (d *Distributor) Outage() *Outage { return d.outage.Load() }

// Run checks whether spans can be written until ctx ends, and reports changes. The outcome of
// real pushes decides. The ring and probes add what is known without any push: that there is no
// quorum, or that the cause of earlier failures may be gone.
func (d *Distributor) Run(ctx context.Context) {
	tick := time.NewTicker(writableCheckInterval)
	defer tick.Stop()
	var before replicate.Health
	var noQuorumSince time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		health := d.ingesters.Health(ctx, d.pushes.failing.Load())
		if ctx.Err() != nil {
			return
		}
		now := time.Now()
		outage := d.pushes.outage(now, health, !maps.Equal(before.Accepting, health.Accepting))
		before = health
		switch {
		case health.NoQuorum == nil:
			noQuorumSince = time.Time{}
		case noQuorumSince.IsZero():
			noQuorumSince = now
		}
		if health.NoQuorum != nil && (outage != nil || now.Sub(noQuorumSince) >= unwritableGrace) {
			outage = &Outage{Cause: health.NoQuorum, TooFewIngesters: true}
		}
		d.setOutage(outage)
	}
}

func (d *Distributor) setOutage(o *Outage) {
	switch was := d.outage.Swap(o); {
	case o != nil && was == nil:
		d.m.writable.Set(0)
		d.opts.Logger.Error("no spans can be written", "err", o.Cause)
	case o == nil && was != nil:
		d.m.writable.Set(1)
		d.opts.Logger.Info("spans can be written again")
	}
}

// pushRecord tracks the pushes that have failed since the last one succeeded. It counts whole
// pushes, as clients do: a push fails if one of its portions does.
type pushRecord struct {
	successes atomic.Uint64
	failing   atomic.Bool // a failure counts now

	mu          sync.Mutex // guards the rest, and setting failing
	after       uint64     // value of successes when the failures began
	first, last time.Time  // of the failures
	expires     time.Time  // when they stop counting
	err         error      // of the last failure
	refused     bool       // an ingester refused one of the pushes
	probeSees   bool       // probes fail as long as the cause of the last failure lasts
}

// failed records the error of a push that began when successes had the given value. The
// sender's own faults and the limits of one tenant say nothing about the write path.
func (r *pushRecord) failed(successes uint64, err error) {
	if errors.Is(err, otlpwire.ErrMalformed) {
		return
	}
	refused, probeSees := false, false
	if refusal, ok := errors.AsType[*portion.Refusal](err); ok {
		switch refusal.Reason {
		case reasons.RateBytes, reasons.TenantLiveBytes, reasons.TenantLogBytes:
			return
		case reasons.Quorum, reasons.InFlightBytes:
		case reasons.Owners:
			refused = true
		default:
			refused, probeSees = true, true
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if successes != r.successes.Load() {
		return // another push succeeded while this one was under way
	}
	now := time.Now()
	if r.after != successes || now.Sub(r.last) > failureMemory {
		r.after, r.first, r.refused = successes, now, false
	}
	r.last, r.expires = now, now.Add(failureMemory)
	r.err, r.refused, r.probeSees = err, r.refused || refused, probeSees
	r.failing.Store(true)
}

// outage returns the outage that the failed pushes show, if any. changed says that an ingester
// has come, gone, or answered its probe differently since the last call.
func (r *pushRecord) outage(now time.Time, health replicate.Health, changed bool) *Outage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failing.Load() {
		return nil
	}
	allAccept := true
	for _, ok := range health.Accepting {
		allAccept = allAccept && ok
	}
	// Probes are believed unless pushes have kept failing in spite of them.
	mayBeOver := changed || allAccept && r.probeSees && r.last.Sub(r.first) < unwritableGrace
	switch soon := now.Add(writableCheckInterval); {
	case health.NoQuorum != nil || !allAccept && r.probeSees && !changed:
		r.expires = now.Add(failureMemory) // the probes confirm the failures
	case mayBeOver && soon.Before(r.expires):
		r.expires = soon // unless another push fails first
	}
	if r.after != r.successes.Load() || !now.Before(r.expires) {
		r.failing.Store(false)
		return nil
	}
	if now.Sub(r.first) < unwritableGrace {
		return nil
	}
	return &Outage{TooFewIngesters: r.refused,
		Cause: fmt.Errorf("no push has succeeded for %s; the last one failed with: %w", now.Sub(r.first).Round(time.Second), r.err)}
}
