// Package expire removes blocks from the manifest when their retention ends, or to stay within a size limit. Package
// sweep deletes their objects later.
package expire

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
)

// Records are dropped when they are 1/forgetShare of all, so that a large tenant's manifest is not written for a
// few of them.
const forgetShare = 100

// Expirer expires the blocks of one tenant. Only Retention may be called beside its other methods, or beside
// those of its Disk.
type Expirer struct {
	*job.Tenant
	policy  *policy.Keeper
	sweeper *sweep.Sweeper

	shortened time.Time    // when blocks were last removed for size, on the local clock
	released  time.Time    // when releaseRecords last ran
	lacking   int64        // bytes by which the tenant still exceeds its limit
	warned    bool         // that it does
	retention atomic.Int64 // see Retention
}

// New returns the Expirer of a tenant.
func New(k *policy.Keeper, sw *sweep.Sweeper) *Expirer {
	return &Expirer{Tenant: k.Tenant, policy: k, sweeper: sw}
}

// Expire applies the tenant's limits of age and of size.
func (ex *Expirer) Expire(ctx context.Context) error {
	if !ex.Owned() {
		ex.Metrics.Forget(ex.ID) // the owner exports the tenant's gauges
		return nil
	}
	return cmp.Or(ex.byAge(ctx), ex.bySize(ctx), ex.releaseRecords(ctx))
}

// byAge deletes the objects of blocks whose grace period has passed, and then removes expired blocks from
// the tenant's manifest. The order matters: on a full disk, the manifest can be written only after space
// is freed.
func (ex *Expirer) byAge(ctx context.Context) error {
	s, err := ex.Manifest(ctx)
	if err != nil {
		return err
	}
	if s, err = ex.sweeper.DeleteDue(ctx, s); err != nil {
		return err
	}
	clock, err := ex.Clock.Read(ctx)
	if err != nil {
		return err
	}
	policy, err := ex.policy.Current(ctx, s, clock)
	if err != nil {
		return err
	}
	old := ex.expired(s, policy, clock)
	if len(old) > 0 { // another compactor may have recorded a longer retention
		ex.policy.Forget()
		if policy, err = ex.policy.Current(ctx, s, clock); err != nil {
			return err
		}
		old = ex.expired(s, policy, clock)
	}
	longest := job.OrZero(policy.Longest()) // until then, thinning removes what ends earlier
	ops := ex.sweeper.ExpiredTombstones(ctx, s, longest, clock.For(longest).Due)
	forget := ex.sweeper.ExpiredRemovals(s, clock.Due)
	if len(forget) > len(s.Removed)/forgetShare {
		ops = append(ops, manifest.Forget{Blocks: forget})
	}
	if len(old) > 0 {
		if err := ex.keepArchivedOfExpired(ctx, s, old); err != nil {
			return err
		}
		ops = append(ops, manifest.Expire{Job: job.NewID(clock.Latest), Blocks: old})
	}
	if len(ops) > 0 {
		if s, err = ex.Manifests.Commit(ctx, ex.ID, ops...); err != nil {
			return err
		}
	}
	if len(old) > 0 {
		ex.Metrics.Expired.Add(float64(len(old)))
		ex.Logger.Info("blocks have expired", "tenant", ex.ID, "blocks", len(old), "retention", longest)
	}
	ex.Metrics.Stored(ex.ID, ex.Inventory(s).Totals())
	return nil
}

// expired returns the blocks whose data was all stored longer ago than the retention. Blocks expire on the
// hour, so that the manifest changes rarely.
func (ex *Expirer) expired(s *manifest.State, p *retention.Policy, clock storeclock.Reading) []ulid.ULID {
	longest := p.Longest()
	if longest == retention.Forever || !clock.Settled {
		return nil
	}
	clock = clock.For(longest)
	before := clock.Due.Add(-longest).Truncate(time.Hour).UnixNano()
	return job.IDsOf(ex.Inventory(s).Select(func(e *manifest.Entry) bool {
		return e.Committed < before && !clock.Misdated(time.Unix(0, e.Committed), longest)
	}))
}

// keepArchivedOfExpired is KeepArchived for blocks that are about to expire. On a full disk it only logs a
// failure, because the copies need space that only expiry can free.
func (ex *Expirer) keepArchivedOfExpired(ctx context.Context, s *manifest.State, expired []ulid.ULID) error {
	var blocks []*manifest.Entry
	for _, b := range expired {
		if e := s.Block(b); e != nil {
			blocks = append(blocks, e)
		}
	}
	err := ex.KeepArchived(ctx, blocks)
	if job.IsFullDisk(err) {
		ex.Logger.Error("the disk is full, so archived traces may lack late spans from expired blocks", "tenant", ex.ID, "err", err)
		return nil
	}
	return err
}
