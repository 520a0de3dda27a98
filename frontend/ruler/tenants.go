package ruler

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// After a start, the tenants without rules are checked this often and this far apart, while the ring settles.
const orphanPasses, orphanPause = 3, 20 * time.Second

// tenants returns the tenants that need a worker.
func (r *Ruler) tenants(context.Context) ([]tenant.ID, error) {
	ids := slices.Collect(maps.Keys(*r.rules.Load()))
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.orphans, func(_ tenant.ID, found time.Time) bool { return time.Since(found) > validity })
	for id, w := range r.workers {
		if r.rulesOf(id) == noRules && w.feed.Busy() {
			r.orphans[id] = time.Now()
		}
	}
	return slices.AppendSeq(ids, maps.Keys(r.orphans)), nil
}

// findOrphans looks for tenants whose rule files were all removed while no process ran. They get a worker for
// a while, which ends their recorded series and notifications. It reads the state of each tenant without rules once.
func (r *Ruler) findOrphans(ctx context.Context, duties *duty.Runner) {
	checked := map[tenant.ID]bool{}
	for pass := 0; pass < orphanPasses && (pass == 0 || wait.Sleep(ctx, orphanPause)); pass++ {
		ids := []tenant.ID{tenant.Single}
		if r.o.Multitenancy {
			ids, _ = duties.AllTenants(ctx) // after an error, the next pass tries again
		}
		for _, id := range ids {
			if checked[id] || r.rulesOf(id) != noRules || !duties.Owns(id) {
				continue
			}
			sendsSeries := r.o.Record != nil && r.o.Record(ctx, id, duty.Recorded{})
			if !sendsSeries && r.cfg.ReceiversFile == "" {
				continue
			}
			orphan, err := r.isOrphan(ctx, id, sendsSeries)
			checked[id] = err == nil
			if orphan {
				r.mu.Lock()
				r.orphans[id] = time.Now()
				r.mu.Unlock()
			}
		}
	}
}

// isOrphan reports whether a tenant without rules has series or notifications that must be ended.
func (r *Ruler) isOrphan(ctx context.Context, id tenant.ID, sendsSeries bool) (bool, error) {
	if sendsSeries {
		s, err := loadState(ctx, duty.NewState(r.o.Store, id, dutyName))
		if err != nil || len(s.Recorded) > 0 {
			return err == nil, err
		}
	}
	if r.cfg.ReceiversFile == "" {
		return false, nil
	}
	alerts, err := notify.Unfinished(ctx, r.o.Store, id, sourceName)
	return alerts > 0, err
}
