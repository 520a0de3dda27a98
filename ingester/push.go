package ingester

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Push implements peer.Peer. The builder of a portion decodes it during the fsync. The other owners only
// write it to their WALs.
func (i *Ingester) Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
	if err := i.beginPush(); err != nil {
		return portion.Receipt{}, err
	}
	defer i.pushes.Done()
	if err := i.member.CheckOwners(ctx, p); err != nil {
		return portion.Receipt{}, i.refusal(err)
	}
	a, first := i.ledger.Arrive(p.ID())
	if !first {
		return a.Wait(ctx)
	}
	log := i.keep
	if p.Stream.Builder == i.self {
		log = i.spans.Append
	}
	commit, logged, err := log(a, p)
	if err != nil {
		if errors.As(err, new(*wal.Full)) {
			i.spans.CutFor(p.Stream.Tenant, "log")
		}
		return portion.Receipt{}, i.fail(a, err)
	}
	return i.awaitCommit(ctx, a, commit, logged)
}

// Promote implements peer.Peer.
func (i *Ingester) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	if err := i.beginPush(); err != nil {
		return portion.Receipt{}, err
	}
	defer i.pushes.Done()
	for {
		k, a, first := i.ledger.Promote(id)
		switch {
		case a == nil:
			if full := i.Full(); full != nil { // this is how distributors probe an ingester
				return portion.Receipt{}, full
			}
			return portion.Receipt{}, peer.ErrUnknown
		case first:
			commit, logged, err := i.spans.AppendPromoted(a, id, k)
			if err != nil {
				return portion.Receipt{}, i.fail(a, err)
			}
			return i.awaitCommit(ctx, a, commit, logged)
		}
		if r, err := a.Wait(ctx); err != nil || r.Builds {
			return r, err
		} // it has just been written to the WAL
	}
}

// Full returns the refusal that the last push got for lack of disk space or memory, if the same
// push would get it again. Otherwise it returns nil.
func (i *Ingester) Full() *portion.Refusal {
	if full := i.log.WAL.Full(); full != nil {
		return &portion.Refusal{Reason: full.Reason, Detail: full.Detail, RetryAfter: time.Second}
	}
	return i.spans.Full()
}

// beginPush registers a push, so that Close waits until pushes.Done is called. It returns an error if the
// ingester accepts no pushes.
func (i *Ingester) beginPush() error {
	i.closing.RLock()
	defer i.closing.RUnlock()
	if r := i.member.Refusal(); r != nil {
		return i.refusal(r)
	}
	i.pushes.Add(1)
	return nil
}

// keep writes a portion that another owner builds to the WAL.
func (i *Ingester) keep(a *ledger.Arrival, p *portion.Portion) (*wal.Commit, func(), error) {
	pos, size, commit, err := i.log.Append(p)
	if err != nil {
		return nil, nil, err
	}
	id, followers := p.Stream.Tenant, p.Owners
	return commit, func() {
		i.log.AddBytes(id, size)
		i.ledger.FinishKept(a, followers, pos, size)
	}, nil
}

// awaitCommit ends an arrival when its record is durable or has failed. It does so even if the caller
// stops waiting.
func (i *Ingester) awaitCommit(ctx context.Context, a *ledger.Arrival, c *wal.Commit, logged func()) (portion.Receipt, error) {
	end := func(err error) {
		if err != nil {
			_ = i.fail(a, err)
			return
		}
		logged()
	}
	err := c.Wait(ctx)
	if err != nil && errors.Is(err, ctx.Err()) {
		i.pushes.Go(func() { end(c.Wait(context.WithoutCancel(ctx))) })
	} else {
		end(err)
	}
	return a.Wait(ctx)
}

// fail ends an arrival that was not written to the WAL, and returns the error for its senders.
func (i *Ingester) fail(a *ledger.Arrival, err error) error {
	err = i.refusal(err)
	i.ledger.Fail(a, err)
	return err
}

// refusal converts temporary WAL errors into refusals, and counts all refusals.
func (i *Ingester) refusal(err error) error {
	var full *wal.Full
	var refused *portion.Refusal
	switch {
	case errors.As(err, &full):
		refused = &portion.Refusal{Reason: full.Reason, Detail: full.Detail, RetryAfter: 5 * time.Second}
	case errors.Is(err, wal.ErrClosed):
		refused = &portion.Refusal{Reason: reasons.Stopping, Detail: "this ingester is stopping", RetryAfter: time.Second}
	case !errors.As(err, &refused):
		return err
	}
	i.m.refused.WithLabelValues(refused.Reason).Inc()
	return refused
}
