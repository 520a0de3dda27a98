package job

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// SetAliases makes the settings under these names apply to tenant.Single, where they keep data longer.
func (c *Config) SetAliases(a tenant.Aliases) { c.aliases = a }

// byTenant is a setting that limits what is kept, with its values for individual tenants.
type byTenant[T any] struct {
	key     string
	general T
	own     map[string]T
	// keepsLess reports whether the value a removes something that b keeps.
	keepsLess func(a, b T) bool
}

func (c *Config) spanRetention() byTenant[time.Duration] {
	isShorter := func(a, b time.Duration) bool { return retention.OrForever(a) < retention.OrForever(b) }
	return byTenant[time.Duration]{"compactor.tenant_retention", c.Retention, c.TenantRetention, isShorter}
}

func (c *Config) rollupRetention() byTenant[time.Duration] {
	isShorter := func(a, b time.Duration) bool { return a < b }
	return byTenant[time.Duration]{"compactor.tenant_rollup_retention", c.RollupRetention, c.TenantRollupRetention, isShorter}
}

func (c *Config) byteLimit() byTenant[setting.SizeLimit] {
	isSmaller := func(a, b setting.SizeLimit) bool { return a.Bytes() != 0 && (b.Bytes() == 0 || a.Bytes() < b.Bytes()) }
	return byTenant[setting.SizeLimit]{"compactor.tenant_retention_bytes", c.RetentionBytes, c.TenantRetentionBytes, isSmaller}
}

// of returns the value of a tenant, and the aliases whose values it leaves out.
func (s byTenant[T]) of(id tenant.ID, aliases tenant.Aliases) (value T, ignored []tenant.ID) {
	if len(s.own) == 0 {
		return s.general, nil
	}
	value, listed := s.own[string(id)]
	if !listed {
		value = s.general
	}
	for _, alias := range aliases.Of(id) {
		named, listed := s.own[string(alias)]
		switch {
		case !listed:
		case s.keepsLess(named, value):
			ignored = append(ignored, alias)
		default:
			value = named
		}
	}
	return value, ignored
}

func (s byTenant[T]) warnings(aliases tenant.Aliases) (warnings []string) {
	_, ignored := s.of(tenant.Single, aliases)
	for _, alias := range ignored {
		warnings = append(warnings, fmt.Sprintf("%s: tenant %s: the value does not apply, because it would delete stored data sooner: if you want that, write it under %s", s.key, alias, tenant.Single))
	}
	return warnings
}

// RulesOf returns the retention rules that a file gives a tenant. The file may be nil. The caller must not modify them.
func (c *Config) RulesOf(f *retentionfile.File, id tenant.ID) []retention.Rule {
	rules, _ := c.rulesOf(f, id)
	return rules
}

// rulesOf also returns the aliases whose lists do not apply as they are written.
func (c *Config) rulesOf(f *retentionfile.File, id tenant.ID) (rules []retention.Rule, limited []tenant.ID) {
	rules = f.Of(id)
	if f == nil {
		return rules, nil
	}
	withoutAliases, _ := c.spanRetention().of(id, nil)
	byDefault := retention.OrForever(withoutAliases)
	listed := f.Lists(id)
	for _, alias := range c.aliases.Of(id) {
		if !f.Lists(alias) {
			continue
		}
		named := f.Of(alias)
		if listed || retention.MayShorten(&retention.Rules{List: rules}, &retention.Rules{List: named}, byDefault) {
			named = retention.Lengthen(rules, named, byDefault)
			limited = append(limited, alias)
		}
		rules = named
		listed = true
	}
	return rules, limited
}

// AliasWarnings describes the settings under an alias that do not apply as they are written. The file may be nil.
func (c *Config) AliasWarnings(f *retentionfile.File) []string {
	warnings := c.spanRetention().warnings(c.aliases)
	warnings = append(warnings, c.rollupRetention().warnings(c.aliases)...)
	warnings = append(warnings, c.byteLimit().warnings(c.aliases)...)
	_, limited := c.rulesOf(f, tenant.Single)
	for _, alias := range limited {
		warnings = append(warnings, fmt.Sprintf("compactor.retention_rules_file: tenant %s: its rules apply only where they keep traces longer: "+
			"to apply them as they are, which may delete stored traces sooner, make them the list of %s", alias, tenant.Single))
	}
	return warnings
}
