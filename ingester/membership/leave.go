package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

const (
	// leaveAfter is how long an ingester must hold no needed data before it leaves the roster. It is
	// longer than any query can use a manifest that lacks the ingester's last blocks.
	leaveAfter = 15 * time.Second
	// cutTimeout is how long another ingester may take to answer a Cut request.
	cutTimeout = time.Second
)

// Leave stops accepting spans, and returns when all spans of this ingester are in blocks. The ingester is
// then no longer in the roster, and can be removed permanently (R16). If ctx or the process ends first,
// the ingester stays in the roster and serves again after its next start.
func (m *Member) Leave(ctx context.Context) error {
	m.refusal.Store(&portion.Refusal{Reason: reasons.Leaving, Detail: "this ingester leaves the cluster", RetryAfter: time.Second})
	if _, err := m.cluster.Roster.MarkLeaving(ctx, m.Self); err != nil {
		return err
	}
	m.Logger.Info("this ingester leaves the cluster; it waits until its spans are in blocks")
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for unneeded := time.Now(); time.Since(unneeded) < leaveAfter; {
		if !wait.Closed(m.Replayed) || m.Log.NeedsBelow(m.Log.Next()) {
			unneeded = time.Now()
			m.CutAll("leave")
			m.askToCut(ctx)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("leave the cluster: %d bytes of the WAL are not in a block yet: %w", m.Log.Stats().LiveBytes, ctx.Err())
		case <-tick.C:
		}
	}
	if _, err := m.cluster.Roster.Remove(ctx, m.Self); err != nil {
		return err
	}
	wait.Sleep(ctx, roster.JoinDelay) // queries may still use the previous roster
	m.Logger.Info("this ingester has left the cluster: its data directory can be deleted")
	return nil
}

// askToCut asks the other owners of the kept portions to build them soon.
func (m *Member) askToCut(ctx context.Context) {
	of := map[portion.Identity][]portion.Set{}
	for _, g := range m.Ledger.Groups(true, 0) {
		for _, o := range g.Owners {
			if o != m.Self {
				of[o] = append(of[o], portion.Set{Stream: g.Stream, Seqs: g.Seqs})
			}
		}
	}
	for id, sets := range of {
		p, err := m.cluster.Ring.Peer(id)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, cutTimeout)
			err = p.Cut(ctx, sets)
			cancel()
		}
		if err != nil {
			m.Logger.Debug("cannot ask an ingester to cut blocks", "ingester", id, "err", err)
		}
	}
}
