package standby

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
)

// AskToCut asks the other owners of some kept portions to put them into blocks now. Owners that do not
// answer are left to the normal takeover.
func (f *Follower) AskToCut(ctx context.Context, sets []portion.Set) {
	ask, others := map[portion.Identity][]portion.Set{}, f.others()
	for _, g := range f.ledger.Groups(true, 0) {
		for _, s := range sets {
			if s.Stream != g.Stream {
				continue
			}
			if s.Seqs = s.Seqs.Intersect(g.Seqs); len(s.Seqs) == 0 {
				continue
			}
			for _, o := range g.Owners {
				if slices.Contains(others, o) {
					ask[o] = append(ask[o], s)
				}
			}
		}
	}
	f.callAll(ctx, slices.Collect(maps.Keys(ask)), announceTimeout, func(ctx context.Context, id portion.Identity, p peer.Peer) error {
		return p.Cut(ctx, ask[id])
	})
}
