package standby

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Gaps returns the portions of other builders that a query needs from this ingester. It excludes portions
// that the query's manifest version covers.
func (f *Follower) Gaps(ctx context.Context, ask *peer.RecentRequest) []ledger.Gap {
	asked := func(id portion.Identity) bool { return slices.Contains(ask.Asked, id) }
	gaps := f.ledger.Gaps(ask.Tenant, asked, ask.Since)
	if len(gaps) == 0 {
		return nil
	}
	list, err := f.spans.List(ctx, ask.Tenant, time.Now().Add(-live.MaxManifestAge))
	if err == nil && list.Version < ask.Version {
		list, err = f.spans.List(ctx, ask.Tenant, time.Now())
	}
	if err == nil {
		f.spans.DropListed(ask.Tenant, list)
	}
	gaps = f.ledger.Gaps(ask.Tenant, asked, ask.Since)
	if len(gaps) > 0 {
		for _, o := range f.ledger.Owners(ask.Tenant) {
			if !asked(o) {
				f.skipped.add(o)
			}
		}
		f.wakeReader()
	}
	return gaps
}

// catchUpTimeout is how long a query waits for portions that are being read from the WAL.
const catchUpTimeout = 250 * time.Millisecond

// CatchUp returns the tenant's View and the remaining gaps. It waits briefly for portions that were just
// taken over, because they are about to reach live columns. If standby columns are in use, it also waits
// until they contain the gaps. That matters when the builder is still running and only queries cannot
// reach it, because new portions then arrive constantly.
func (f *Follower) CatchUp(ctx context.Context, id tenant.ID, gaps []ledger.Gap) (*live.View, []ledger.Gap) {
	v := f.spans.View(id)
	for end := time.Now().Add(catchUpTimeout); len(UnreadGaps(v, gaps)) > 0 && time.Now().Before(end); v = f.spans.View(id) {
		if !v.HasStandby() && !slices.ContainsFunc(gaps, ledger.Gap.IsTakenOver) {
			break
		}
		if !wait.Sleep(ctx, 5*time.Millisecond) {
			return v, gaps
		}
		gaps = slices.DeleteFunc(gaps, func(g ledger.Gap) bool { return g.IsTakenOver() && len(f.ledger.Undecoded(g.Stream, g.Seqs)) == 0 })
	}
	return v, gaps
}

// UnreadGaps reports, by builder, the gaps that have not been decoded into any columns yet.
func UnreadGaps(v *live.View, gaps []ledger.Gap) (out []storage.FailedSource) {
	left := map[portion.Identity]uint64{}
	for _, g := range gaps {
		if n := g.Seqs.Without(v.StandbyPortions(g.Stream)).Count(); n > 0 {
			left[g.Builder] += n
		}
	}
	for id, n := range left {
		out = append(out, storage.FailedSource{Name: "spans for ingester " + id.String(), Reason: fmt.Sprintf("%d portions that it should build are in the WAL of another ingester, which does not serve them yet", n)})
	}
	return out
}
