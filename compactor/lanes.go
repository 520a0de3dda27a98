package compactor

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/compactor/expire"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// quietSweepInterval is how often one tenant is swept without a notification. The process that should
	// have sent one may have died.
	quietSweepInterval = 2 * time.Minute
	// The duplicate index and the edge deltas each get 1/indexShare of the time, in runs of up to indexBurst.
	indexShare, indexBurst = 10, 30 * time.Second
	// mergesFirst is how long those two wait for a tenant's merges, which replace the blocks that they would index.
	mergesFirst = 5 * time.Minute
)

// lanes has a lane for each duty of the compactor. They run side by side, but those that need much memory take
// turns by the locks of job.Env.
type lanes struct {
	merge, expire, sweep, sweepQuiet, purge       *lane
	traces, compare, compareHours, deltas, groups *lane

	all []*lane
}

func (c *Compactor) newLanes() (l lanes) {
	add := func(d duty) *lane {
		l.all = append(l.all, newLane(c.env, d))
		return l.all[len(l.all)-1]
	}
	interval := func() time.Duration { return c.env.Config.Interval }

	l.merge = add(duty{name: "merging", every: interval, tenants: c.withDiscovery(c.inTurns()), step: mergeStep,
		after: func(context.Context) error { c.progress.EndPass(); return nil }})
	l.expire = add(duty{name: "retention", every: interval, tenants: c.inTurns(),
		step:  func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.expirer.Expire(ctx) },
		after: c.limitDisk})
	l.purge = add(duty{name: "purging deleted data", every: fixed(job.PurgeInterval), retry: 5 * job.PurgeInterval, together: visitsAtOnce, tenants: c.withDeletions,
		step:  func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.purger.Advance(ctx) },
		after: c.reportDeletions})

	l.sweep = add(duty{name: "searching for unfinished blocks", eager: true, every: sweepInterval, retry: time.Minute, tenants: c.recentlyActive, step: sweepStep,
		after: func(ctx context.Context) error { sweep.DropAbandonedUploads(ctx, c.env); return nil }})
	l.sweepQuiet = add(duty{name: "sweeping quiet tenants", every: fixed(quietSweepInterval), tenants: c.longestUnswept, step: sweepStep})

	l.traces = add(duty{name: "updating the trace index", every: interval, tenants: c.inTurns(), step: traceIndexStep})
	l.compare = add(duty{name: "updating the duplicate index", every: interval, tenants: c.inTurns(),
		step: inSpareTime(func(ctx context.Context, t *tenantJobs) error { return t.duplicates.Update(ctx) })})
	l.deltas = add(duty{name: "updating the cross-block edge deltas", every: interval, tenants: c.inTurns(),
		step: inSpareTime(func(ctx context.Context, t *tenantJobs) error { return t.deltas.Update(ctx) })})
	l.compareHours = add(duty{name: "updating the hourly duplicate indexes", every: interval, tenants: c.segmented,
		step: func(ctx context.Context, t *tenantJobs) (bool, error) { return t.duplicates.UpdateNextHour(ctx) }})
	l.groups = add(duty{name: "updating the edge deltas of groups of blocks", every: interval, tenants: c.segmented,
		step: func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.deltas.UpdateGroups(ctx) }})
	return l
}

func fixed(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

func sweepInterval() time.Duration { return 6*time.Hour + rand.N(time.Hour) }

func mergeStep(ctx context.Context, t *tenantJobs) (more bool, err error) {
	err = t.Working.Do(ctx, func() (err error) {
		more, err = t.rewriteNext(ctx)
		if !more {
			t.mergingSince = time.Time{}
		} else if t.mergingSince.IsZero() {
			t.mergingSince = t.Now()
		}
		return err
	})
	return more, err
}

func sweepStep(ctx context.Context, t *tenantJobs) (bool, error) {
	if !t.Owned() {
		return false, nil
	}
	return false, t.sweeper.Sweep(ctx)
}

func traceIndexStep(ctx context.Context, t *tenantJobs) (bool, error) {
	return false, t.Indexing.Do(ctx, func() error { return t.traces.Update(ctx) })
}

// inSpareTime returns a step that runs an update between merges, unless the duty has used up its share of the time.
func inSpareTime(update func(context.Context, *tenantJobs) error) func(context.Context, *tenantJobs) (bool, error) {
	var paidAt time.Time // when the time used so far is 1/indexShare of the time that has passed
	return func(ctx context.Context, t *tenantJobs) (bool, error) {
		return false, t.Working.Do(ctx, func() error {
			began := t.Now()
			if began.Before(paidAt) || began.Sub(t.mergingSince) < mergesFirst {
				return nil
			}
			if saved := began.Add(-indexShare * indexBurst); paidAt.Before(saved) {
				paidAt = saved
			}
			err := update(ctx, t)
			paidAt = paidAt.Add(indexShare * t.Now().Sub(began))
			return err
		})
	}
}

func (c *Compactor) limitDisk(ctx context.Context) error {
	return c.disk.Limit(ctx, func(id tenant.ID) *expire.Expirer { return c.tenant(id).expirer })
}
