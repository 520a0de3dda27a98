// Package policy tells which retention, retention rules and size limits apply to a tenant.
//
// These are the configured ones, and replaced ones that kept something longer. The latter apply for
// Config.RetentionRulesDelay, so that a mistake can be corrected before it deletes anything, and without end if their
// key is no longer set. The tenant's owner records all of them in the store.
package policy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
)

// Keeper knows the policy of a tenant. It is safe for concurrent use.
type Keeper struct {
	*job.Tenant
	history     atomic.Pointer[retention.History] // nil until the owner has read it
	isCurrent   atomic.Bool                       // history is as in the store
	unconfirmed atomic.Int64                      // see UnconfirmedJump

	updating job.Lock // held while the history is read or written; it guards warned
	warned   time.Time
}

// New returns the Keeper of a tenant.
func New(t *job.Tenant) *Keeper { return &Keeper{Tenant: t, updating: make(job.Lock, 1)} }

// configured returns what the configuration says. Log records are judged whenever spans are, so they have the same rules.
func (k *Keeper) configured() *retention.Configured {
	file := k.RulesFile.File()
	owner := k.ID.Owner()
	return &retention.Configured{Settings: k.Config.Settings(k.ID), Rules: k.Config.RulesOf(file, owner), RulesFrom: k.Config.RulesSource(file, owner), MeaningOf: k.meanings()}
}

// byDefault returns the configured retention of the traces that match no rule.
func (k *Keeper) byDefault() time.Duration { return retention.OrForever(k.Config.RetentionOf(k.ID)) }

// History returns what was last known to apply. It sends no request.
func (k *Keeper) History() *retention.History {
	if h := k.history.Load(); h != nil {
		return h
	}
	c := k.configured()
	return &retention.History{Current: retention.Rules{List: c.Rules, Rollups: time.Duration(c.Settings[retention.Rollups].Value)}}
}

// Known is the policy of History. Nothing may be removed by it.
func (k *Keeper) Known() *retention.Policy { return k.History().Policy(k.byDefault()) }

// Sizes are the size limits of a tenant. 0 means no limit.
type Sizes struct {
	Bytes       int64
	DiskPercent int
	MinAge      time.Duration // of what they remove
}

// Sizes returns the size limits that applied at the last call of Current. There are none unless that call has succeeded.
func (k *Keeper) Sizes() Sizes {
	h := k.history.Load()
	if h == nil {
		return Sizes{}
	}
	limit := func(name retention.Name) int64 {
		if v := h.Limits[name].Value(); v != retention.Unlimited {
			return v
		}
		return 0
	}
	return Sizes{Bytes: limit(retention.Bytes), DiskPercent: int(limit(retention.DiskPercent)), MinAge: time.Duration(h.Limits[retention.MinAge].Value())}
}

// Forget makes the next call of Current read the store.
func (k *Keeper) Forget() { k.isCurrent.Store(false) }

// Current returns what applies now, and records a change of the configuration.
func (k *Keeper) Current(ctx context.Context, s *manifest.State, clock storeclock.Reading) (*retention.Policy, error) {
	defer k.updating.Hold()()
	var h *retention.History
	var err error
	if k.Owned() && len(s.Blocks) > 0 {
		h, err = k.updateHistory(ctx, s, clock)
	}
	k.history.Store(h)
	if err != nil {
		return nil, err
	}
	k.report(h, clock)
	if h == nil && len(s.Blocks) > 0 { // only the owner knows which earlier rules apply
		h = &retention.History{Current: k.History().Current, Earlier: []retention.Replaced{{Rules: retention.KeepAll().Current}}}
		return h.Policy(k.byDefault()), nil
	}
	return k.Known(), nil
}

// InEffect returns the policy that the tenant's owner has recorded. It returns nil while this compactor has
// other settings, as when one of the two has not yet reloaded the file.
func (k *Keeper) InEffect(ctx context.Context, p *job.Pass) (*retention.Policy, error) {
	if k.Owned() {
		return p.Policy, nil
	}
	h, err := retention.Read(ctx, k.Store, k.ID)
	if errors.Is(err, retention.ErrDamaged) { // the owner writes it again
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if _, differs := h.Apply(k.configured(), p.Now, retention.Forever); differs {
		return nil, nil
	}
	return h.Policy(k.byDefault()), nil
}

// delay returns the time from Reading.Latest, when a delay begins, to its end.
func (k *Keeper) delay(clock storeclock.Reading) time.Duration {
	delay := k.Config.RetentionRulesDelay
	switch {
	case delay == 0:
		return 0
	case clock.Settled: // it ends by clock.Due
		return delay + min(clock.Latest.Sub(clock.Due), retention.Forever-delay)
	}
	return retention.Forever
}

func (k *Keeper) updateHistory(ctx context.Context, s *manifest.State, clock storeclock.Reading) (*retention.History, error) {
	c := k.configured()
	delay := k.delay(clock)
	if h := k.history.Load(); h != nil && k.isCurrent.Load() {
		if _, changed := h.Apply(c, clock.Latest, delay); !changed {
			return h, nil
		}
	}
	set, err := k.LastSet(ctx)
	if err != nil && !job.IsFullDisk(err) {
		return nil, err
	}
	var next retention.History
	var rewritten bool
	change := func(stored retention.History) (retention.History, bool) { // another compactor may have owned the tenant meanwhile
		known := stored
		known.Limits = map[retention.Name]retention.Limit{}
		maps.Copy(known.Limits, stored.Limits)
		known.Limits[retention.Spans] = k.recall(&stored, c, set.Of(k.ID), s, clock)
		k.recallSizes(known.Limits, s, clock)
		var changed bool
		next, changed = known.Apply(c, clock.Latest, delay)
		changed = changed || !maps.Equal(next.Limits, stored.Limits)
		rewritten = rewritten || changed
		return next, changed
	}
	_, err = retention.Update(ctx, k.Store, k.ID, change, func(err error) {
		k.Logger.Error("the history of the retention rules in effect is damaged and is written again; nothing expires until compactor.retention_rules_delay has passed", "tenant", k.ID, "err", err)
	})
	k.isCurrent.Store(err == nil)
	switch {
	case job.IsFullDisk(err) && rewritten: // only retention can make room for the record
	case err != nil:
		return nil, err
	case rewritten:
		k.reportChange(&next)
	}
	return k.Intern(&next), nil
}

// recall returns what is known of the tenant's retention before c applies: its record, completed by what was last set
// for the store, and by what the blocks say if there is no record.
func (k *Keeper) recall(h *retention.History, c *retention.Configured, lastSet retention.Setting, s *manifest.State, clock storeclock.Reading) retention.Limit {
	l := h.Limits[retention.Spans]
	configured := c.Settings[retention.Spans]
	if !l.IsZero() {
		if configured.From == retention.Unset && lastSet.Value > max(l.Set.Value, configured.Value) { // as after an import
			l.Set = lastSet
		}
		return l
	}
	l = retention.Limit{Set: lastSet}.With(configured, clock.Latest, 0)
	byDefault := time.Duration(l.Target())
	before := h
	if h.Current.From != 0 { // it stands in for a damaged record
		before = k.History()
	}
	schedule := before.Policy(byDefault).Schedule()
	outlived := func(at time.Time) bool {
		return slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool {
			return at.Sub(time.Unix(0, e.Committed)) > max(byDefault, schedule.Until(e))
		})
	}
	inferred := retention.Inferred(configured.From, outlived, k.lastRun(s, clock), clock.Due)
	if inferred.Set.Value > l.Set.Value {
		return inferred
	}
	inferred.Set = l.Set
	return inferred
}

// recallSizes completes the size limits that have no record. One that the previous process has obeyed applies at once,
// or the disk could fill. One that would have removed some of these blocks is new, and waits for the delay.
func (k *Keeper) recallSizes(limits map[retention.Name]retention.Limit, s *manifest.State, clock storeclock.Reading) {
	allowed := map[retention.Name]int64{retention.Bytes: k.Config.RetentionBytesOf(k.ID)}
	if percent := k.Config.RetentionDiskPercent; percent > 0 && k.Disk != nil {
		if disk, err := k.Disk(); err == nil { // the limit reports the error, and removes nothing
			allowed[retention.DiskPercent] = disk.Limit(percent)
		}
	}
	removable := k.lastRun(s, clock).Add(-k.Config.MinRetention).Add(-retention.OverdueAfter)
	var overdue int64
	for _, e := range s.Blocks {
		if time.Unix(0, e.Committed).Before(removable) {
			overdue += int64(e.Bytes())
		}
	}
	for name, bytes := range allowed {
		if limits[name].IsZero() && bytes > 0 && overdue > bytes {
			limits[name] = retention.Limit{Configured: retention.Setting{Value: retention.Unlimited, From: retention.Unset}}
		}
	}
}

// lastRun returns when an earlier process has last read the clock, or has written a block of the tenant.
func (k *Keeper) lastRun(s *manifest.State, clock storeclock.Reading) time.Time {
	last := clock.LastRun
	for _, e := range s.Blocks {
		if at := e.ID.Timestamp(); at.After(last) && at.Before(k.Started) {
			last = at
		}
	}
	return last
}
