package replicate

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/reasons"
)

// buildRate is how many bytes a second a builder decodes at least, when others keep it
// busy. Who only keeps a portion is sooner ready than who builds it.
const buildRate = 20 << 20

// abortTimeout bounds Abort, which only saves others work.
const abortTimeout = time.Second

// errBug reports a panic.
var errBug = errors.New("internal error: see the log of the distributor")

// Delivery is a portion to be given to its owners.
type Delivery struct {
	*portion.Portion
	// Free is called when nobody reads the payload any more, which may be after
	// Replicate has returned. After a panic it is not called.
	Free func()
}

// Replicate gives portions to their owners. Nil means that all of them are safe, and that
// their spans can be found. After an error some may be: the client may push all of it
// again. It is a *portion.Refusal, which says when, or what became of the only owner.
//
// A portion is decided even if nobody waits for it: ctx only bounds what has one owner.
// The others have Config.Timeout.
func (r *Replicator) Replicate(ctx context.Context, of ...Delivery) (portion.Receipt, error) {
	for _, d := range of {
		r.countVolume(d.Stream.Tenant, d.RawSize)
	}
	if len(of) == 1 && len(of[0].Owners) == 0 {
		// Its only owner is waited for in any case, so it needs no goroutine, and may
		// have the bytes as they came.
		start := time.Now()
		receipt, err := r.send(ctx, of[0].Stream.Builder, of[0].Portion)
		of[0].Free()
		r.m.decided(err, time.Since(start))
		return receipt, err
	}
	outcomes := make(chan outcome, len(of))
	for _, d := range of {
		d.Raw = nil // it may be gone before the last owner has read it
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

// outcome is what was decided of a portion.
type outcome struct {
	receipt portion.Receipt
	err     error
}

// add makes o the outcome of one more portion. Of several errors, the one that tells the
// client to wait longest stays.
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

// retryAfter is when a client may try again.
func retryAfter(err error) time.Duration {
	if r := refusal(err); r != nil {
		return r.RetryAfter
	}
	return 0
}

// response is the answer of an owner to a push, or to a promotion.
type response struct {
	rank    int
	promote bool
	receipt portion.Receipt
	err     error
}

// ownReasons are the reasons of refusals that are one ingester's alone: others build until
// they are gone. If it lacks memory, they soon would too.
var ownReasons = map[string]bool{reasons.Starting: true, reasons.Stopping: true, reasons.Leaving: true, reasons.DiskFull: true}

// delivery is a portion on its way to its owners.
type delivery struct {
	*Replicator
	p            *portion.Portion
	acks         *ackTable
	responses    chan response
	pending      int // calls that have not ended
	start        time.Time
	firstAck     time.Duration // that the first owner took which has it
	promoteAfter time.Duration // that who is to build has
	promoteTimer *time.Timer   // runs while it has
}

// deliver gives a portion to its owners, and tells the outcome as soon as it is decided.
// It returns when the last of them has answered: until then the bytes are in use.
func (r *Replicator) deliver(ctx context.Context, p Delivery, decided chan<- outcome) {
	d := &delivery{Replicator: r, p: p.Portion, acks: newAckTable(p.Portion, r.to.replicas/2+1), responses: make(chan response), start: time.Now()}
	d.promoteAfter = r.cfg.PromoteAfter + time.Duration(p.RawSize)*time.Second/buildRate
	d.promoteTimer = time.NewTimer(d.promoteAfter)
	defer d.promoteTimer.Stop()
	if len(p.Owners) == 0 {
		d.promoteTimer.Stop() // nobody could build in its place
	} else {
		// Slow owners get theirs also when the client has its answer, or has left.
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
			continue // R4: it is decided once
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

// call makes a call to an owner.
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

// observe takes an answer into the table, and into what is known of the owner.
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
	switch r := refusal(a.err); {
	case r != nil && ownReasons[r.Reason]:
		d.unavailable(o.Identity, r.Reason)
	case a.err != nil && r == nil:
		d.missed(o, a.err.Error())
	case r != nil && a.rank == 0:
		d.rememberRefusal(d.p.Stream, r)
	case !o.missNoted:
		d.inTime(o.Identity)
	}
}

// builderTimeout notes that the time of who is to build is over. It has at least twice as long as
// the first of the others took: where all are slow, more work makes them slower.
func (d *delivery) builderTimeout() {
	if len(d.acks.durable) == 0 {
		d.promoteTimer.Reset(d.promoteAfter) // nobody could build in its place
		return
	}
	if rest := 2*d.firstAck - time.Since(d.start); rest > 0 {
		d.promoteTimer.Reset(rest)
		return
	}
	d.acks.builderLate = true
	for i := range d.acks.owners {
		if o := &d.acks.owners[i]; o.push == waiting {
			d.missed(o, fmt.Sprintf("no answer after %s", time.Since(d.start).Round(time.Millisecond)))
		}
	}
}

// decide returns the outcome if it is known, or if the time is over.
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

// promote asks an owner to build, and gives it as much time as the one before.
func (d *delivery) promote(ctx context.Context, rank int) {
	o := &d.acks.owners[rank]
	d.m.promoted(&d.acks.owners[0])
	o.build, d.acks.builderLate = waiting, false
	d.promoteTimer.Reset(d.promoteAfter)
	d.call(rank, true, func() (portion.Receipt, error) {
		to, err := d.to.peer(o.Identity)
		if err != nil {
			return portion.Receipt{}, err
		}
		return to.Promote(ctx, d.p.ID())
	})
}

// abort tells the owners that may have the portion, and do not build it, that nobody
// relies on it. One that is not told may build a block of spans that the client has sent
// again.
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

// send gives a portion to one owner.
func (r *Replicator) send(ctx context.Context, id portion.Identity, p *portion.Portion) (portion.Receipt, error) {
	if err := r.reserve(id, len(p.Payload)); err != nil {
		return portion.Receipt{}, err
	}
	defer r.sent(id, len(p.Payload))
	to, err := r.to.peer(id)
	if err != nil {
		return portion.Receipt{}, err
	}
	return to.Push(ctx, p)
}
