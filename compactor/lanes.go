package compactor

import (
	"context"
	"errors"
	"fmt"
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
	// A pass over the duplicate indexes, the edge deltas or the summaries begins no further tenant after indexTime. The
	// pause after it is indexRest times as long as it took.
	indexTime, indexRest = 30 * time.Second, 9
	// mergesFirst is how long those three wait for a tenant's merges, which replace the blocks that they would index.
	mergesFirst = 5 * time.Minute
)

// lanes has a lane for each duty of the compactor. They run side by side, but those that need much memory take
// turns by the locks of job.Env.
type lanes struct {
	discover, merge, expire, sweep, sweepQuiet, purge *lane
	traces, compare, compareHours, deltas, groups     *lane
	summaries                                         *lane

	all []*lane
}

func (c *Compactor) newLanes() (l lanes) {
	add := func(d duty) *lane {
		l.all = append(l.all, newLane(c.env, d))
		return l.all[len(l.all)-1]
	}
	interval := func() time.Duration { return c.env.Config.Interval }

	l.discover = add(duty{name: "searching for new tenants", eager: true, every: interval, tenants: noTenants, after: c.discover})
	l.merge = add(duty{name: "merging", every: interval, tenants: c.inTurns(), step: mergeStep,
		after: func(context.Context) error { c.progress.EndPass(); return nil }})
	l.expire = add(duty{name: "retention", eager: true, every: interval, tenants: c.inTurns(),
		step:  func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.expirer.Expire(ctx) },
		after: c.limitDisk})
	l.purge = add(duty{name: "purging deleted data", every: fixed(job.PurgeInterval), retry: 5 * job.PurgeInterval, together: visitsAtOnce, tenants: c.withDeletions,
		step:  func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.purger.Advance(ctx) },
		after: c.reportDeletions})

	l.sweep = add(duty{name: "searching for unfinished blocks", eager: true, every: sweepInterval, retry: time.Minute, tenants: c.recentlyActive, step: sweepStep,
		after: func(ctx context.Context) error { sweep.DropAbandonedUploads(ctx, c.env); return nil }})
	l.sweepQuiet = add(duty{name: "sweeping quiet tenants", every: fixed(quietSweepInterval), tenants: c.longestUnswept, step: sweepStep})

	l.traces = add(duty{name: "updating the trace index", every: interval, tenants: c.inTurns(), step: traceIndexStep})
	l.compare = add(c.inSpareTime(duty{name: "updating the duplicate index", every: interval, tenants: c.inTurns()},
		func(ctx context.Context, t *tenantJobs) error { return t.duplicates.Update(ctx) }))
	l.deltas = add(c.inSpareTime(duty{name: "updating the cross-block edge deltas", every: interval, tenants: c.inTurns()},
		func(ctx context.Context, t *tenantJobs) error { return t.summaries.UpdateTenant(ctx) }))
	l.summaries = add(c.inSpareTime(duty{name: "updating the summaries of blocks", every: interval, tenants: c.inTurns()},
		func(ctx context.Context, t *tenantJobs) error { return t.summaries.UpdateBlocks(ctx) }))
	l.compareHours = add(duty{name: "updating the hourly duplicate indexes", every: interval, tenants: c.segmented,
		step: func(ctx context.Context, t *tenantJobs) (bool, error) { return t.duplicates.UpdateNextHour(ctx) }})
	l.groups = add(duty{name: "updating the edge deltas of groups of blocks", every: interval, tenants: c.segmented,
		step: func(ctx context.Context, t *tenantJobs) (bool, error) { return false, t.summaries.UpdateGroups(ctx) }})
	return l
}

func fixed(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

func sweepInterval() time.Duration { return 6*time.Hour + rand.N(time.Hour) }

func mergeStep(ctx context.Context, t *tenantJobs) (more bool, err error) {
	err = t.Working.Do(ctx, func() (err error) {
		if !t.rewriter.Writing.TryNow() { // a purge is aborting this tenant's unfinished blocks
			return nil
		}
		defer t.rewriter.Writing.Release()
		more, err = t.rewriteNext(ctx)
		t.merging = more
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

// inSpareTime completes a duty that updates an index between merges, in a limited share of the time. Its steps only
// collect the tenants of a pass, because each of them would otherwise wait for a whole merge.
func (c *Compactor) inSpareTime(d duty, update func(context.Context, *tenantJobs) error) duty {
	var due []*tenantJobs
	var next time.Time
	var errs []error // of the last pass; a pause is no recovery
	waits := mergeWaits{}
	d.step = func(_ context.Context, t *tenantJobs) (bool, error) {
		due = append(due, t)
		return false, nil
	}
	d.after = func(ctx context.Context) error {
		defer func() { due = nil }()
		if c.env.Now().Before(next) {
			return errors.Join(errs...)
		}
		return c.env.Working.Do(ctx, func() error {
			began := c.env.Now()
			errs = nil
			for _, t := range due {
				if ctx.Err() != nil || c.env.Now().Sub(began) >= indexTime {
					break
				}
				if waits.putOff(t, began) {
					continue
				}
				if err := update(ctx, t); err != nil {
					errs = append(errs, fmt.Errorf("tenant %s: %w", t.ID, err))
				}
			}
			next = c.env.Now().Add(indexRest * c.env.Now().Sub(began))
			return errors.Join(errs...)
		})
	}
	return d
}

// mergeWaits has, for some tenants, since when every pass of an index has found them merging. The duration of the
// merges would not do: a short one in every pass would keep the index waiting for ever.
type mergeWaits map[*tenantJobs]time.Time

// putOff reports whether the index should wait for more of a tenant's merges. Env.Working must be held.
func (w mergeWaits) putOff(t *tenantJobs, now time.Time) bool {
	if !t.merging {
		delete(w, t)
		return false
	}
	if w[t].IsZero() {
		w[t] = now
	}
	return now.Sub(w[t]) < mergesFirst
}

func (c *Compactor) limitDisk(ctx context.Context) error {
	return c.disk.Limit(ctx, func(id tenant.ID) *expire.Expirer { return c.tenant(id).expirer })
}
