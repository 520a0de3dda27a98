package ingester

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/ingester/standby"
	"github.com/clewtrace/clew/storage"
)

// Recent implements peer.Peer.
func (i *Ingester) Recent(ctx context.Context, ask *peer.RecentRequest) (*peer.Recent, error) {
	r := &peer.Recent{Roster: i.member.Cluster().Roster.Known().Version}
	r.Replaying = i.Replaying()
	if !r.Replaying {
		r.Failed = slices.Clip(i.damage)
	}
	if err := i.spans.LearnDropped(ctx, ask.Tenant); err != nil {
		r.Failed = append(r.Failed, storage.FailedSource{Name: "list of blocks", Reason: "cannot tell which spans this ingester dropped before it started: " + err.Error()})
	}
	// Read the ledger before the view, because portions move from the ledger to the view.
	gaps := i.follower.Gaps(ctx, ask)
	r.Owners = i.ledger.Owners(ask.Tenant)
	v, gaps := i.follower.CatchUp(ctx, ask.Tenant, gaps)
	if v.Dropped > ask.Version {
		return &peer.Recent{Newer: v.Dropped}, nil
	}
	r.Sources = i.spans.Sources(ctx, v, ask.Version)
	r.Failed = append(r.Failed, v.Quarantined...)
	if len(gaps) > 0 {
		r.Sources = append(r.Sources, i.spans.StandbySources(ctx, v)...)
		r.Failed = append(r.Failed, standby.UnreadGaps(v, gaps)...)
	}
	return r, nil
}
