package distributor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

const (
	// writableCheckInterval is how often a distributor checks whether spans can be written.
	writableCheckInterval = time.Second
	// unwritableGrace is how long writes must fail before the distributor reports an outage. Processes
	// that start together find each other in that time, and a budget that is briefly full is no outage.
	unwritableGrace = 5 * time.Second
	// failureMemory is how long a failed push counts if no other push follows. Load balancers
	// send none to a distributor that is not ready, so it must not wait for a success forever.
	failureMemory = time.Minute
)

// Outage says why no spans can be written.
type Outage struct {
	Cause error
	// TooFewIngesters is set if ingesters are missing or refuse spans. Otherwise pushes are timing out,
	// for example on slow disks, and removing the distributor from load balancing would not help.
	TooFewIngesters bool
}

// Outage returns why no spans can be written, or nil if they can.
func (d *Distributor) Outage() *Outage { return d.outage.Load() }

// Run checks whether spans can be written until ctx ends, and reports changes. The outcome of
// real pushes decides. The ring and probes add what is known without any push: that there is no
// quorum, or that the cause of earlier failures may be gone.
func (d *Distributor) Run(ctx context.Context) {
	var before replicate.Health
	var noQuorumSince time.Time
	for range wait.Every(ctx, writableCheckInterval) {
		health := d.ingesters.Health(ctx, d.pushes.failing.Load())
		if ctx.Err() != nil {
			return
		}
		now := time.Now()
		outage := d.pushes.outage(now, health, mayHaveRecovered(before, health))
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

// mayHaveRecovered reports whether an ingester has joined, left, or started to pass its probe.
func mayHaveRecovered(before, now replicate.Health) bool {
	for id, accepts := range now.Accepting {
		if accepted, known := before.Accepting[id]; !known || accepts && !accepted {
			return true
		}
	}
	return len(before.Accepting) != len(now.Accepting)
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
	first, last time.Time  // times of the first and last failure
	expires     time.Time  // when they stop counting
	err         error      // of the last failure
	cause       cause      // of the last failure
	refusals    int        // failures in which an ingester refused spans
}

// cause is the kind of a push's failure.
type cause uint8

const (
	clientFault   cause = iota // a bad request, or the limits of one tenant
	noAnswer                   // a timeout, or an error that is no refusal
	misconfigured              // a refusal that probes do not detect
	ingesterFull               // a refusal that probes detect, and that fails pushes while it lasts
	ingesterAway               // a refusal that probes detect, but the next pushes choose another builder
)

func causeOf(err error) cause {
	refusal, ok := errors.AsType[*portion.Refusal](err)
	switch {
	case errors.Is(err, otlpwire.ErrMalformed):
		return clientFault
	case !ok:
		return noAnswer
	}
	if q, ok := errors.AsType[*replicate.QuorumError](err); ok && q.Cause != nil {
		refusal = q.Cause
	}
	switch refusal.Reason {
	case reasons.RateBytes, reasons.TenantLiveBytes, reasons.TenantLogBytes:
		return clientFault
	case reasons.Quorum, reasons.InFlightBytes:
		return noAnswer
	case reasons.Owners:
		return misconfigured
	case reasons.Starting, reasons.Stopping, reasons.Leaving, reasons.DiskFull:
		return ingesterAway
	}
	return ingesterFull
}

// failed records the error of a push that began when successes had the given value.
func (r *pushRecord) failed(successes uint64, err error) {
	why := causeOf(err)
	if why == clientFault {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if successes != r.successes.Load() {
		return // another push succeeded while this one was under way
	}
	now := time.Now()
	if r.after != successes || now.Sub(r.last) > failureMemory {
		r.after, r.first, r.refusals = successes, now, 0
	}
	r.last, r.expires, r.err, r.cause = now, now.Add(failureMemory), err, why
	if why != noAnswer {
		r.refusals++
	}
	r.failing.Store(true)
}

// probesClear reports whether probes show that the cause of the failures is gone. Probes are not trusted
// once pushes have kept failing for unwritableGrace. The caller holds mu.
func (r *pushRecord) probesClear(health replicate.Health) bool {
	allAccept := !slices.Contains(slices.Collect(maps.Values(health.Accepting)), false)
	return r.last.Sub(r.first) < unwritableGrace && (r.cause == ingesterAway || r.cause == ingesterFull && allAccept)
}

// outage returns the outage that the failed pushes show, if any. recovered says that the
// ingesters may have recovered since the last call.
func (r *pushRecord) outage(now time.Time, health replicate.Health, recovered bool) *Outage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failing.Load() {
		return nil
	}
	switch soon := now.Add(writableCheckInterval); {
	case health.NoQuorum != nil:
		r.expires = now.Add(failureMemory) // so that the probes go on
	case (recovered || r.probesClear(health)) && soon.Before(r.expires):
		r.expires = soon // unless another push fails first
	}
	if r.after != r.successes.Load() || !now.Before(r.expires) {
		r.failing.Store(false)
		return nil
	}
	if now.Sub(r.first) < unwritableGrace {
		return nil
	}
	// A single refused push does not justify removing the distributor from load balancing.
	return &Outage{TooFewIngesters: r.refusals > 1,
		Cause: fmt.Errorf("no push has succeeded for %s; the last one failed with: %w", now.Sub(r.first).Round(time.Second), r.err)}
}
