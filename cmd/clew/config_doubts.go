package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Doubt implements conf.Doubter. A doubtful value is valid, but probably a slip that would destroy data.
// --verify-config refuses it. A server uses a safe value and warns, so that an upgrade stops no writes.
func (c *config) Doubt(key string, problems []string) {
	if c.doubts == nil {
		c.doubts = map[string][]string{}
	}
	c.doubts[key] = problems
}

// doubtEmptyFileName handles --config "$UNSET", with which the default retention would replace the file's.
func (c *config) doubtEmptyFileName() {
	const key = "compactor.retention"
	if _, set := c.origins[key]; !set {
		c.Compactor.Retention = 0
		c.Doubt(key, []string{"is not known, because --config is empty: name a file, or leave the flag out. Until then, a server keeps spans forever"})
	}
}

// doubtful describes the doubtful values of the configuration itself.
func (c *config) doubtful() (errs []error) {
	for _, key := range slices.Sorted(maps.Keys(c.doubts)) {
		for _, problem := range c.doubts[key] {
			errs = append(errs, c.keyError(key, "%s", problem))
		}
	}
	return errs
}

// doubtfulFiles describes the doubtful values in the files that the target reads.
func (c *config) doubtfulFiles() []error { return append(c.doubtfulRules(), c.doubtfulLimits()...) }

func (c *config) doubtfulRules() (errs []error) {
	if path := c.Compactor.RetentionRulesFile; path != "" && c.roles()&(ring.Compactor|ring.Frontend) != 0 {
		if _, err := retentionfile.Read(path); err != nil {
			errs = append(errs, c.keyError("compactor.retention_rules_file", "%w", err))
		}
	}
	return errs
}

func (c *config) doubtfulLimits() []error {
	if c.roles()&limited == 0 {
		return nil
	}
	source, err := limits.New(c.Limits, limits.Options{})
	if err != nil {
		return []error{err}
	}
	return source.Doubts()
}

// checkRollupRetention returns a warning for each rollup retention that changes nothing.
func (c *config) checkRollupRetention() (warnings []string) {
	k := &c.Compactor
	check := func(name string, rollups, spans time.Duration) {
		if rollups > 0 && (spans == 0 || rollups < spans) {
			warnings = append(warnings, fmt.Sprintf("%s is %s, which has no effect: rollups are kept at least as long as spans", name, retentionText(rollups)))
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

// warnOfDoubts logs the doubtful values, and counts them for an alert.
func (p *process) warnOfDoubts() {
	doubts := p.c.doubtful()
	for _, doubt := range doubts {
		p.log.Warn("a setting is probably a slip, and is not used as it is written", "err", doubt)
	}
	for _, warning := range p.c.checkRollupRetention() {
		p.log.Warn(warning)
	}
	promauto.With(p.reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_storage_doubtful_settings",
		Help: "Values in the configuration and in limits.file that are probably slips, such as 6m for months, and that were replaced by safe ones.",
	}, func() float64 { return float64(len(doubts) + len(p.limits.Doubts())) })
}
