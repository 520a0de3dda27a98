package summaries

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// If more than 1/backlogShare of the spans are in new blocks, a visit does not wait for
// compactor.corrections_interval.
const backlogShare = 4

var tenantPace = pace{atOnce: 1, visitTime: time.Minute, maxErrors: 1, lastRetry: firstRetry, planRetry: firstRetry}

// tenantPlan is what the owner knows of a tenant that is one group.
type tenantPlan struct {
	queue    queue
	catalog  catalog
	attempts *attempts
	visited  time.Time   // when the last complete visit ended
	due      []ulid.ULID // the blocks that were due in that visit
	expiry   uint64      // the lastExpiry after which the objects were pruned
}

// UpdateTenant keeps the kinds that are not local, if this compactor owns the tenant. It leaves a tenant with a
// segmented trace index to UpdateGroups. Env.Working must be held.
func (k *Keeper) UpdateTenant(ctx context.Context) error {
	if k.Correct == nil || k.ID.IsLogs() || !k.Owned() || k.traces.Segments() != nil {
		k.whole = nil
		return nil
	}
	s, err := k.Manifest(ctx)
	if err != nil || k.traces.MayBeSegmented(s) {
		return err
	}
	if k.pruned.Swap(false) {
		k.whole = nil
	}
	if k.whole == nil {
		if len(k.dueBlocks(s)) == 0 && lastExpiry(s) == 0 { // the tenant never had objects, or they were deleted long ago
			return nil
		}
		k.whole = &tenantPlan{attempts: newAttempts()}
	}
	return k.takeTurn(ctx, &k.whole.queue, &tenantPace, func(ctx context.Context) ([]group, error) { return k.planTenant(ctx, s) })
}

func (k *Keeper) planTenant(ctx context.Context, s *manifest.State) ([]group, error) {
	p := k.whole
	s, err := k.refresh(ctx, &p.catalog, s, tenantPace.local, func(ulid.ULID) bool { return true })
	if err != nil {
		return nil, err
	}
	if expiry := lastExpiry(s); expiry > p.expiry {
		if _, err := k.prune(ctx, p.catalog.stored, s, Change{Loss: Expired}); err != nil {
			return nil, err
		}
		p.expiry = expiry
	}
	isGone := func(n corrections.Name, _ int) bool { return s.Block(n.Block) == nil }
	maps.DeleteFunc(p.attempts.built, isGone)
	maps.DeleteFunc(p.attempts.begun, isGone)
	due := k.dueBlocks(s)
	if len(due) == 0 {
		p.due = nil
	}
	if !p.worthVisiting(s, due, k.Now().Sub(p.visited) >= k.Config.CorrectionsInterval) {
		return nil, nil
	}
	began := time.Now()
	return []group{{catalog: &p.catalog, attempts: p.attempts, done: func() {
		p.due = due
		p.visited = k.Now()
		k.Logger.Debug("updated the cross-block edge deltas", "tenant", k.ID, "blocks", len(due), "took", time.Since(began))
	}}}, nil
}

func (k *Keeper) dueBlocks(s *manifest.State) (due []ulid.ULID) {
	for _, e := range s.Blocks {
		if k.Config.CorrectionsInterval > 0 && corrections.Due(e, k.Now()) {
			due = append(due, e.ID)
		}
	}
	return due
}

// worthVisiting reports whether to start a visit for the blocks that are due. It must first load the indexes of all
// blocks in which their traces started, so it pays to process several blocks together.
func (p *tenantPlan) worthVisiting(s *manifest.State, due []ulid.ULID, waited bool) bool {
	var all, fresh uint64
	for _, b := range due {
		rows := corrections.PartOf(s.Block(b)).Rows
		if _, known := slices.BinarySearchFunc(p.due, b, ulid.ULID.Compare); !known {
			fresh += rows
		}
		all += rows
	}
	return len(due) > 0 && (fresh > all/backlogShare || waited && !slices.Equal(due, p.due))
}

// lastExpiry returns the latest version in which a block has expired, or 0 if the manifest records none.
func lastExpiry(s *manifest.State) (version uint64) {
	for _, r := range s.Removed {
		if r.Why == manifest.Expired {
			version = max(version, r.Version)
		}
	}
	return version
}
