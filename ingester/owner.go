package ingester

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
)

// Abort implements peer.Peer.
func (i *Ingester) Abort(_ context.Context, of []portion.Set) error {
	for _, s := range of {
		for _, k := range i.ledger.Abort(s.Stream, s.Seqs) {
			i.log.Drop(s.Tenant, k.At)
		}
	}
	return nil
}

var errReplaying = errors.New("this ingester is still replaying its WAL")

// Holds implements peer.Peer.
func (i *Ingester) Holds(ctx context.Context, ask []portion.Set) ([]peer.Held, error) {
	replaying := i.Replaying() // before the ledger is read
	out := make([]peer.Held, len(ask))
	for k, s := range ask {
		h := &out[k]
		h.Building, h.Logged = i.ledger.Has(s.Stream, s.Seqs)
		rest := s.Seqs.Without(h.Building)
		if replaying && len(rest) > 0 {
			return nil, errReplaying // replay may still find the portion or its role
		}
		if rest = rest.Without(h.Logged); len(rest) == 0 {
			continue
		}
		list, err := i.spans.ManifestSinceStart(ctx, s.Tenant)
		if err != nil {
			return nil, err
		}
		c := s.Coverage()
		if of := list.Stream(&c); of != nil {
			h.Covered, h.Version = rest.Intersect(of.Intervals), of.Version
		}
		// The manifest may have been replaced since these portions were flushed, so the version of that
		// flush is meaningless. A query that plans with the current version misses none of them.
		if more := i.flushed.Among(portion.Set{Stream: s.Stream, Seqs: rest.Without(h.Covered)}); len(more) > 0 {
			h.Covered, h.Version = h.Covered.Union(more), max(list.Version, i.Dropped(s.Tenant))
		}
	}
	return out, nil
}

// Cut implements peer.Peer.
func (i *Ingester) Cut(ctx context.Context, ask []portion.Set) error {
	for _, s := range ask {
		i.spans.Cut(s, "asked")
	}
	return i.follower.ConfirmFlush(ctx, ask)
}
