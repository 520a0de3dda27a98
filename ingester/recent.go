package ingester

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/standby"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Recent implements peer.Peer.
func (i *Ingester) Recent(ctx context.Context, ask *peer.RecentRequest) (*peer.Recent, error) {
	r := &peer.Recent{Roster: i.member.Cluster().Roster.Known().Version}
	r.Replaying = i.Replaying()
	if !r.Replaying {
		r.Failed = slices.Clip(i.damage)
		r.NoRecords = i.hasHadNoRecords(ask.Tenant)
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

// manifestsFreshAfter is how long after an ingester's start every querier knows the manifests that the ingester
// wrote before. It is twice the age at which they are read again.
const manifestsFreshAfter = 10 * time.Second

// hasHadNoRecords reports whether this ingester has no log records of a tenant that a querier could miss if it
// knows no block of the companion. The WAL must have been replayed.
func (i *Ingester) hasHadNoRecords(id tenant.ID) bool {
	return !id.IsLogs() && !i.log.HasHad(id.Logs()) && time.Since(i.spans.Opened()) > manifestsFreshAfter
}
