package ruler

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// Every frontend keeps the stored rules of all tenants in memory. It learns of a change in three ways:
//
//	a notice from the frontend that made it     at once
//	polling the index, or the only tenant       every ruler.stored.poll_interval, in case a notice was lost
//	reading all tenants                         at startup, in case the index was lost or a writer crashed

// storedVersion is one version of a tenant's stored rules, parsed.
type storedVersion struct {
	stamp    string
	rules    []storedRule
	migrated bool
}

func (r *Ruler) usesStore() bool { return r.cfg.Stored.Enabled && r.o.Store != nil }

// Changed tells the ruler that another process may have changed a tenant's stored rules. It does not block.
func (r *Ruler) Changed(id tenant.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.usesStore() {
		r.noticed[id] = true
		signal(r.notice)
	}
}

// followStored keeps the stored rules up to date until ctx ends.
func (r *Ruler) followStored(ctx context.Context) {
	failures := loglimit.Streak{Log: r.o.Logger, Level: slog.LevelWarn, Failed: "cannot read the stored rules; keeping the previous ones", Recovered: "the stored rules can be read again"}
	tick := time.NewTicker(r.cfg.Stored.PollInterval)
	defer tick.Stop()
	for poll, failed := true, false; ; {
		var err error
		due := map[tenant.ID]bool{}
		if poll {
			err = r.findChanged(ctx, due)
		}
		r.mu.Lock()
		maps.Copy(due, r.noticed)
		clear(r.noticed)
		r.mu.Unlock()
		for id := range due {
			err = cmp.Or(r.refreshStored(ctx, id), err)
		}
		if ctx.Err() == nil && (poll || err != nil) {
			failures.Note(err)
			failed = err != nil
		}
		select {
		case <-ctx.Done():
			return
		case <-r.notice:
			poll = false
		case <-tick.C:
			poll = r.o.Notify != nil || failed // without a cluster, nobody else writes
		}
	}
}

// findChanged adds the tenants whose stored rules may differ from those in memory.
func (r *Ruler) findChanged(ctx context.Context, due map[tenant.ID]bool) error {
	if !r.o.Multitenancy {
		due[tenant.Single] = true
		return nil
	}
	stamps, err := r.index.Read(ctx)
	if err != nil {
		r.m.storedFailures.Inc()
		return err
	}
	r.sourcesMu.Lock()
	defer r.sourcesMu.Unlock()
	for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(stamps)), maps.Keys(r.fromStore)) {
		if stamps[id] != r.fromStore[id].stamp {
			due[id] = true
		}
	}
	return nil
}

// readAllStored reads the stored rules of every tenant once.
func (r *Ruler) readAllStored(ctx context.Context, duties *duty.Runner) {
	ids, err := duties.AllTenants(ctx)
	for err != nil && wait.Sleep(ctx, r.cfg.Stored.PollInterval) {
		ids, err = duties.AllTenants(ctx)
	}
	for left := slices.Clone(ids); ; {
		left = slices.DeleteFunc(left, func(id tenant.ID) bool { return ctx.Err() != nil || r.refreshStored(ctx, id) == nil })
		if len(left) == 0 || !wait.Sleep(ctx, r.cfg.Stored.PollInterval) {
			return
		}
	}
}

// refreshStored reads the stored rules of a tenant and makes them current.
func (r *Ruler) refreshStored(ctx context.Context, id tenant.ID) error {
	if !r.usesStore() {
		return nil
	}
	err := r.withStored(ctx, id, func() (stored.List, error) { return stored.Load(ctx, r.o.Store, id) })
	if err != nil && ctx.Err() == nil {
		r.m.storedFailures.Inc()
	}
	return err
}

var lockSeed = maphash.MakeSeed()

// withStored makes the result of get the current stored rules of a tenant. Calls for one tenant run one at a
// time, so that an older version never replaces a newer one.
func (r *Ruler) withStored(ctx context.Context, id tenant.ID, get func() (stored.List, error)) error {
	lock := r.storedLocks[maphash.String(lockSeed, string(id))%uint64(len(r.storedLocks))]
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	list, err := get()
	if err != nil {
		return err
	}
	r.useStored(id, list)
	if !r.o.Multitenancy {
		return nil
	}
	if err := r.index.Mark(ctx, id, list.Stamp); err != nil && ctx.Err() == nil && r.logLimit.Allow(stored.IndexKey) {
		r.o.Logger.Warn("cannot update the index of stored rules; retrying at the next poll", "tenant", id, "err", err)
	}
	return nil
}

func (r *Ruler) useStored(id tenant.ID, list stored.List) {
	r.sourcesMu.Lock()
	unchanged := r.fromStore[id].stamp == list.Stamp
	r.sourcesMu.Unlock()
	if unchanged {
		return
	}
	v := storedVersion{stamp: list.Stamp, migrated: list.Migrated}
	for _, rule := range list.Rules {
		evaluated := rule
		if !list.Migrated && rule.Alert != nil { // an SLO must keep the key of its ledger
			evaluated = r.withPresentNames(rule, nil)
		}
		parsed := r.parseStored(evaluated)
		parsed.Rule = rule
		parsed.former = list.Former[rule.ID]
		v.rules = append(v.rules, parsed)
	}
	r.update(func() []tenant.ID {
		r.fromStore[id] = v
		if r.m.stored.WithLabelValues(string(id)).Set(float64(len(v.rules))); len(v.rules) == 0 {
			delete(r.fromStore, id)
			r.m.stored.DeleteLabelValues(string(id))
		}
		return []tenant.ID{id}
	})
}

var errErased = errors.New("a deletion has removed a value that this rule names: edit the rule, or delete it")

func (r *Ruler) parseStored(rule *stored.Rule) storedRule {
	if rule.Erased {
		return storedRule{Rule: rule, unused: errErased}
	}
	switch set, err := rule.Parse(r.cfg.defaults()); {
	case err != nil:
		return storedRule{Rule: rule, unused: err}
	case rule.Alert != nil:
		return storedRule{Rule: rule, rule: set.Groups[0].Rules[0]}
	default:
		return storedRule{Rule: rule, objective: set.Objectives[0]}
	}
}
