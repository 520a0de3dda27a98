package replicate

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// buildRate is the minimum decoding rate of a busy builder, in bytes per second. A builder responds later
// than a follower, because it also decodes the portion.
const buildRate = 20 << 20

// abortTimeout is the timeout for Abort, which is only an optimization.
const abortTimeout = time.Second

// errBug reports a panic.
var errBug = errors.New("internal error: see the log of the distributor")

// Delivery is a portion to send to its owners.
type Delivery struct {
	*portion.Portion
	// Free is called when the payload is no longer in use, which may be after Replicate has returned. It
	// is not called after a panic.
	Free func()
}

// Replicate sends portions to their owners. A nil error means that all portions are durable and their
// spans are queryable. After an error some portions may still be stored, and the client may retry the
// whole push. The error is either a *portion.Refusal, which says when to retry, or the error of a
// portion's only owner.
//
// Replication continues even if the caller stops waiting. ctx limits only portions with a single owner.
// Config.Timeout limits the others.
func (r *Replicator) Replicate(ctx context.Context, of ...Delivery) (portion.Receipt, error) {
	for _, d := range of {
		r.countVolume(d.Stream.Tenant, d.RawSize)
	}
	if len(of) == 1 && len(of[0].Owners) == 0 {
		// The caller waits for the only owner anyway, so no goroutine is needed and the owner can use the
		// uncompressed bytes.
		start := time.Now()
		receipt, err := r.send(ctx, of[0].Stream.Builder, of[0].Portion)
		of[0].Free()
		r.m.decided(err, time.Since(start))
		return receipt, err
	}
	outcomes := make(chan outcome, len(of))
	for _, d := range of {
		d.Raw = nil // it may be reused before the last owner has read it
		r.running.Go(func() { r.deliver(ctx, d, outcomes) })
	}
	var all outcome
	for range of {
		all.add(<-outcomes)
	}
	if all.err != nil {
		return portion.Receipt{}, all.err
	}
	return all.receipt, nil
}

// outcome is the result of replicating a portion.
type outcome struct {
	receipt portion.Receipt
	err     error
}

// add merges the outcome of another portion into o. Of several errors, it keeps the one with the longest
// retry delay.
func (o *outcome) add(p outcome) {
	for reason, n := range p.receipt.Rejected {
		if o.receipt.Rejected == nil {
			o.receipt.Rejected = map[string]int{}
		}
		o.receipt.Rejected[reason] += n
	}
	if o.err == nil || p.err != nil && retryAfter(p.err) > retryAfter(o.err) {
		o.err = p.err
	}
}

// retryAfter returns how long a client should wait before it retries.
func retryAfter(err error) time.Duration {
	if r := refusal(err); r != nil {
		return r.RetryAfter
	}
	return 0
}

// response is an owner's response to a push or a promotion.
type response struct {
	rank    int
	promote bool
	receipt portion.Receipt
	err     error
}

// localReasons lists the refusal reasons that affect only one ingester. Other ingesters build in its place
// until the cause is gone. Lack of memory is not listed, because the others would soon run out too.
var localReasons = map[string]bool{reasons.Starting: true, reasons.Stopping: true, reasons.Leaving: true, reasons.DiskFull: true}

// delivery is the state of a portion that is being replicated.
type delivery struct {
	*Replicator
	p            *portion.Portion
	acks         *ackTable
	responses    chan response
	pending      int // calls that have not ended
	start        time.Time
	firstAck     time.Duration // how long the first successful owner took
	decoding     time.Duration // how long a builder may take for the portion's size alone
	promoteAfter time.Duration // how long the current builder may take
	promoteTimer *time.Timer   // fires when that time is over
}

// deliver sends a portion to its owners, and reports the outcome as soon as it is known. It returns only
// when the last owner has responded, because the payload is in use until then.
func (r *Replicator) deliver(ctx context.Context, p Delivery, decided chan<- outcome) {
	d := &delivery{Replicator: r, p: p.Portion, acks: newAckTable(p.Portion, r.to.replicas/2+1), responses: make(chan response), start: time.Now()}
	d.decoding = time.Duration(p.RawSize) * time.Second / buildRate
	d.promoteAfter = r.cfg.PromoteAfter + d.decoding
	d.promoteTimer = time.NewTimer(d.promoteAfter)
	defer d.promoteTimer.Stop()
	if len(p.Owners) == 0 {
		d.promoteTimer.Stop() // there is no follower to promote
	} else {
		// Slow owners still receive the portion after the client has its response or has disconnected.
		c, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.Timeout)
		defer cancel()
		ctx = c
	}
	for rank, o := range d.acks.owners {
		d.call(rank, false, func() (portion.Receipt, error) { return r.send(ctx, o.Identity, p.Portion) })
	}
	var result *outcome
	bug := false
	for end := ctx.Done(); d.pending > 0; {
		timeout := false
		select {
		case a := <-d.responses:
			d.pending--
			d.observe(a)
			bug = bug || errors.Is(a.err, errBug)
		case <-d.promoteTimer.C:
			d.builderTimeout()
		case <-end:
			end, timeout = nil, true
		}
		if result != nil {
			continue // the outcome is decided only once (R4)
		}
		if result = d.decide(timeout); result != nil {
			r.m.decided(result.err, time.Since(d.start))
			decided <- *result
		} else if rank := d.acks.nextToPromote(); rank >= 0 {
			d.promote(ctx, rank)
		}
	}
	if !bug {
		p.Free()
	}
	if result.err != nil {
		d.abort(ctx)
	}
}

// call runs a call to an owner in a new goroutine.
func (d *delivery) call(rank int, promote bool, call func() (portion.Receipt, error)) {
	d.pending++
	go func() {
		a := response{rank: rank, promote: promote}
		defer func() {
			if v := recover(); v != nil {
				d.log.Error("bug: call to an ingester", "panic", v, "stack", string(debug.Stack()))
				a.err = errBug
			}
			d.responses <- a
		}()
		a.receipt, a.err = call()
	}()
}

// observe records a response in the ack table and updates the owner's health.
func (d *delivery) observe(a response) {
	if a.promote {
		d.acks.promotionEnded(a.rank, a.receipt, a.err)
		return
	}
	d.acks.pushEnded(a.rank, a.receipt, a.err)
	if a.err == nil && len(d.acks.durable) == 1 {
		d.firstAck = time.Since(d.start)
	}
	o := &d.acks.owners[a.rank]
	if a.err == nil {
		d.recordDelay(o)
	}
	switch r := refusal(a.err); {
	case errors.Is(a.err, errShareFull):
	case r != nil && localReasons[r.Reason]:
		d.unavailable(o.Identity, r.Reason)
	case a.err != nil && r == nil:
		d.missed(o, a.err.Error())
	case r != nil && a.rank == 0:
		d.cacheRefusal(d.p.Stream, r)
	case !o.missCounted:
		d.inTime(o.Identity)
	}
}

// builderTimeout handles the expiry of the builder's timer.
func (d *delivery) builderTimeout() {
	for i := range d.acks.owners {
		if o := &d.acks.owners[i]; o.push == waiting {
			d.recordDelay(o) // when an overload begins, no slow response has arrived yet
		}
	}
	if len(d.acks.durable) == 0 {
		d.promoteTimer.Reset(d.promoteAfter) // no follower can be promoted yet
		return
	}
	if rest := d.builderDeadline() - time.Since(d.start); rest > 0 {
		d.promoteTimer.Reset(min(rest, d.promoteAfter)) // a faster follower may respond meanwhile
		return
	}
	d.acks.builderLate = true
	for i := range d.acks.owners {
		if o := &d.acks.owners[i]; o.push == waiting {
			d.missed(o, fmt.Sprintf("no answer after %s", time.Since(d.start).Round(time.Millisecond)))
		}
	}
}

// decide returns the outcome if it is known or the push has timed out, and otherwise nil.
func (d *delivery) decide(timeout bool) *outcome {
	if d.acks.safe() {
		b, _ := d.acks.builder()
		return &outcome{receipt: b.receipt}
	}
	if timeout || d.acks.impossible() {
		return &outcome{err: d.acks.failure(time.Since(d.start))}
	}
	return nil
}

// promote asks an owner to build, and gives it as much time as the previous builder had. In an overload that
// is at most half of the time that is left, so that a third owner can still be asked.
func (d *delivery) promote(ctx context.Context, rank int) {
	o := &d.acks.owners[rank]
	d.m.promoted(&d.acks.owners[0])
	o.build, d.acks.builderLate = waiting, false
	left := d.cfg.Timeout - time.Since(d.start)
	d.promoteTimer.Reset(max(d.promoteAfter, min(d.builderDeadline(), left/2)))
	d.call(rank, true, func() (portion.Receipt, error) {
		to, err := d.to.peer(o.Identity)
		if err != nil {
			return portion.Receipt{}, err
		}
		return to.Promote(ctx, d.p.ID())
	})
}

// abort tells the followers that may have the portion that it was never acknowledged. A follower that
// misses this may build a block of spans that the client has sent again.
func (d *delivery) abort(ctx context.Context) {
	set := []portion.Set{{Stream: d.p.Stream, Seqs: block.Intervals{{From: d.p.Seq, To: d.p.Seq}}}}
	for _, o := range d.acks.owners[1:] {
		if o.build == yes || o.push == no && refusal(o.err) != nil {
			continue
		}
		d.running.Go(func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			if to, err := d.to.peer(o.Identity); err == nil {
				_ = to.Abort(ctx, set)
			}
		})
	}
}

// send sends a portion to one owner.
func (r *Replicator) send(ctx context.Context, id portion.Identity, p *portion.Portion) (portion.Receipt, error) {
	if err := r.reserve(id, p.Stream.Tenant, len(p.Payload)); err != nil {
		return portion.Receipt{}, err
	}
	defer r.sent(id, p.Stream.Tenant, len(p.Payload))
	to, err := r.to.peer(id)
	if err != nil {
		return portion.Receipt{}, err
	}
	return to.Push(ctx, p)
}
