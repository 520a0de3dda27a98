package job

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"syscall"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// SetOrigins tells which keys are set: origin returns "" for a key that is not, such as "compactor.retention". Without
// it, a key counts as set if its value is not the default.
func (c *Config) SetOrigins(origin func(key string) string) { c.origin = origin }

func (c *Config) sourceOf(name retention.Name, isDefault bool) retention.Source {
	if c.origin == nil {
		return retention.SourceOf(!isDefault)
	}
	return retention.SourceOf(c.origin("compactor."+string(name)) != "")
}

// sourceOf returns OfTenant if a tenant has an entry that applies, and otherwise general.
func (s byTenant[T]) sourceOf(id tenant.ID, aliases tenant.Aliases, general retention.Source) retention.Source {
	if len(s.own) == 0 {
		return general
	}
	if _, listed := s.own[string(id)]; listed {
		return retention.OfTenant
	}
	for _, alias := range aliases.Of(id) {
		if named, listed := s.own[string(alias)]; listed && !s.keepsLess(named, s.general) {
			return retention.OfTenant
		}
	}
	return general
}

// Settings returns the values that remove the blocks of a tenant or of a companion.
func (c *Config) Settings(id tenant.ID) map[retention.Name]retention.Setting {
	owner := id.Owner()
	defaults := DefaultConfig()
	settings := map[retention.Name]retention.Setting{
		retention.Spans: {
			Value: int64(retention.OrForever(c.RetentionOf(id))),
			From:  c.spanRetention().sourceOf(owner, c.aliases, c.sourceOf(retention.Spans, c.Retention == defaults.Retention)),
		},
		retention.Bytes: {
			Value: cmp.Or(c.RetentionBytesOf(id), retention.Unlimited),
			From:  c.byteLimit().sourceOf(owner, c.aliases, c.sourceOf(retention.Bytes, c.RetentionBytes == 0)),
		},
		retention.DiskPercent: {
			Value: cmp.Or(int64(c.RetentionDiskPercent), retention.Unlimited),
			From:  c.sourceOf(retention.DiskPercent, c.RetentionDiskPercent == 0),
		},
		retention.MinAge: {Value: int64(c.MinRetention), From: c.sourceOf(retention.MinAge, c.MinRetention == defaults.MinRetention)},
	}
	if !id.IsLogs() { // log records leave no rollups
		settings[retention.Rollups] = retention.Setting{
			Value: int64(c.RollupRetentionOf(id)),
			From:  c.rollupRetention().sourceOf(id, c.aliases, c.sourceOf(retention.Rollups, c.RollupRetention == 0)),
		}
	}
	return settings
}

// RulesSource returns where the rules of RulesOf come from.
func (c *Config) RulesSource(f *retentionfile.File, id tenant.ID) retention.Source {
	if f == nil {
		return retention.Unset
	}
	if f.Lists(id) {
		return retention.OfTenant
	}
	if slices.ContainsFunc(c.aliases.Of(id), f.Lists) {
		return retention.OfTenant
	}
	return retention.General
}

// retentionsSet returns the retentions of spans that the configuration sets.
func (c *Config) retentionsSet() retention.LastSet {
	set := retention.LastSet{Tenants: map[tenant.ID]time.Duration{}}
	if c.sourceOf(retention.Spans, c.Retention == DefaultConfig().Retention) != retention.Unset {
		set.General = retention.OrForever(c.Retention)
	}
	add := func(id tenant.ID) {
		if s := c.Settings(id)[retention.Spans]; s.From == retention.OfTenant {
			set.Tenants[id] = time.Duration(s.Value)
		}
	}
	add(tenant.Single) // it may have an entry under an alias
	for name := range c.TenantRetention {
		add(tenant.ID(name))
	}
	return set
}

// LastSet returns the retentions that were last set for the store. The first call that succeeds records those of this
// compactor, and later calls send no request.
func (e *Env) LastSet(ctx context.Context) (retention.LastSet, error) {
	if known := e.lastSet.Load(); known != nil {
		return *known, nil
	}
	var next retention.LastSet
	_, err := retention.UpdateLastSet(ctx, e.Store, func(s retention.LastSet) retention.LastSet {
		next = s.With(e.Config.retentionsSet())
		return next
	})
	if err == nil {
		e.lastSet.Store(&next)
	}
	return next, err
}

// Intern returns an earlier History in place of an equal one, since most tenants have the same. Neither may be modified
// afterwards.
func (e *Env) Intern(h *retention.History) *retention.History {
	if last := e.history.Load(); reflect.DeepEqual(last, h) {
		return last
	}
	e.history.Store(h)
	return h
}

// IsFullDisk reports whether an error is that of a write to a full disk.
func IsFullDisk(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
