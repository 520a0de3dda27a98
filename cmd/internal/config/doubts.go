package config

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Doubt implements conf.Doubter. A doubtful value is valid, but probably a slip that would destroy data.
// --verify-config refuses it. A server uses a safe value and warns, so that an upgrade stops no writes.
func (c *Config) Doubt(key string, problems []string) {
	if c.doubts == nil {
		c.doubts = map[string][]string{}
	}
	c.doubts[key] = problems
}

// DoubtsOf returns why the value of a key was replaced by a safe one, or nil.
func (c *Config) DoubtsOf(key string) []string { return c.doubts[key] }

// doubtEmptyFileName handles --config "$UNSET", with which the default retention would replace the file's.
func (c *Config) doubtEmptyFileName() {
	const key = "compactor.retention"
	if _, set := c.origins[key]; !set {
		c.Compactor.Retention = 0
		c.Doubt(key, []string{"is not known, because --config is empty: name a file, or leave the flag out. Until then, a server keeps spans forever"})
	}
}

// Doubtful describes the doubtful values of the configuration itself.
func (c *Config) Doubtful() (errs []error) {
	for _, key := range slices.Sorted(maps.Keys(c.doubts)) {
		for _, problem := range c.doubts[key] {
			errs = append(errs, c.keyError(key, "%s", problem))
		}
	}
	return errs
}

// doubtfulFiles describes the doubtful values in the files that the target reads.
func (c *Config) doubtfulFiles() []error { return append(c.DoubtfulRules(), c.DoubtfulLimits()...) }

// DoubtfulRules describes the doubtful values in the file of retention rules.
func (c *Config) DoubtfulRules() (errs []error) {
	if path := c.Compactor.RetentionRulesFile; path != "" && c.Roles()&(ring.Compactor|ring.Frontend) != 0 {
		if _, err := retentionfile.Read(path); err != nil {
			errs = append(errs, c.keyError("compactor.retention_rules_file", "%w", err))
		}
	}
	return errs
}

// DoubtfulLimits describes the doubtful values in limits.file.
func (c *Config) DoubtfulLimits() []error {
	if c.Roles()&LimitedRoles == 0 {
		return nil
	}
	source, err := limits.New(c.Limits, limits.Options{})
	if err != nil {
		return []error{err}
	}
	return source.Doubts()
}

// checkRollupRetention returns a warning for each rollup retention that changes nothing.
func (c *Config) checkRollupRetention() (warnings []string) {
	k := &c.Compactor
	check := func(name string, rollups, spans time.Duration) {
		if rollups > 0 && (spans == 0 || rollups < spans) {
			warnings = append(warnings, fmt.Sprintf("%s is %s, which has no effect: rollups are kept at least as long as spans", name, retention.Text(rollups)))
		}
	}
	shortest := k.Retention
	for _, spans := range k.TenantRetention {
		if spans > 0 && (shortest == 0 || spans < shortest) {
			shortest = spans
		}
	}
	check("compactor.rollup_retention", k.RollupRetention, shortest)
	for _, name := range slices.Sorted(maps.Keys(k.TenantRollupRetention)) {
		check("compactor.tenant_rollup_retention of "+name, k.TenantRollupRetention[name], k.RetentionOf(tenant.ID(name)))
	}
	return warnings
}
