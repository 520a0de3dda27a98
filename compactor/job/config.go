package job

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config configures the compactor.
type Config struct {
	// Retention is how long spans are kept, counted from when they were stored. 0 keeps them forever. The store
	// remembers the value, so removing the key never shortens it.
	Retention time.Duration `yaml:"retention" min:"0" months:"true"`
	// TenantRetention overrides the retention for individual tenants, by tenant name.
	TenantRetention map[string]time.Duration `yaml:"tenant_retention" months:"true"`
	// RetentionRulesFile is the path of a file with retention rules, which keep the traces that match a
	// TraceQL query for a longer or shorter time. It is reloaded when it changes. Empty means no rules.
	RetentionRulesFile string `yaml:"retention_rules_file" path:"file"`
	// RetentionRulesDelay is how long the previous retention, retention rules and size limits still apply if new
	// ones may delete something earlier. Clew's log warns meanwhile.
	RetentionRulesDelay time.Duration `yaml:"retention_rules_delay" min:"0" max:"720h" months:"24h"`
	// RollupRetention is how long rates, errors, percentiles and the service graph are kept, if that is longer
	// than the retention of all spans. 0 keeps them as long as the longest retention.
	RollupRetention time.Duration `yaml:"rollup_retention" min:"0" months:"always"`
	// TenantRollupRetention overrides RollupRetention for individual tenants, by tenant name.
	TenantRollupRetention map[string]time.Duration `yaml:"tenant_rollup_retention" months:"always"`
	// RetentionBytes limits the size of each tenant's blocks. The oldest blocks of a tenant that exceeds it
	// are deleted before their retention ends. 0 means unlimited. A limit below 1MiB needs a unit, or it is ignored.
	RetentionBytes setting.SizeLimit `yaml:"retention_bytes"`
	// TenantRetentionBytes overrides RetentionBytes for individual tenants, by tenant name.
	TenantRetentionBytes map[string]setting.SizeLimit `yaml:"tenant_retention_bytes"`
	// RetentionDiskPercent is how full the disk of a local store may get, as df shows it. Above that, the
	// oldest blocks of all tenants are deleted before their retention ends, log records before any spans.
	// If other files alone exceed the limit, the blocks keep their present size. 0 means that nothing is
	// deleted, and that pushes are refused when the disk is full. It has no effect on a bucket.
	RetentionDiskPercent int `yaml:"retention_disk_percent" min:"0" max:"95"`
	// MinRetention is the age below which no data is deleted for RetentionBytes or RetentionDiskPercent.
	MinRetention time.Duration `yaml:"min_retention" min:"0" months:"1h"`
	// BlockBytes is the target size of a compacted block. A merge writes as many blocks as its inputs
	// fill.
	BlockBytes setting.Bytes `yaml:"block_bytes" min:"1MiB" max:"4GiB"`
	// Interval is how often the compactor checks each tenant's blocks for work.
	Interval time.Duration `yaml:"interval" min:"1s"`
	// CorrectionsInterval is how often the compactor precomputes the service graph's cross-block edge
	// deltas. It does so sooner after a backlog. 0 disables this and the summaries of blocks, and each
	// querier then computes both from spans after it starts.
	CorrectionsInterval time.Duration `yaml:"corrections_interval" min:"0"`
	// UpgradeRateBytes is how many bytes of outdated blocks a compactor rewrites per second, on average. A
	// block is outdated if an upgrade has changed how blocks are written or how a library's spans are read, or
	// if its tenant's operation patterns or weight attribute have changed. Until then, queries may scan it, which is
	// slower. 0 disables these rewrites.
	UpgradeRateBytes setting.Bytes `yaml:"upgrade_rate_bytes" min:"0"`
	// Grace is how long the objects of a merged or expired block are kept for queries that are still
	// running. It must be at least frontend.query_timeout plus 10 minutes.
	Grace time.Duration `yaml:"grace"`

	aliases tenant.Aliases
	origin  func(key string) string
}

// DefaultConfig keeps spans for 14 days, in blocks of 512 MiB.
func DefaultConfig() Config {
	return Config{Retention: 14 * 24 * time.Hour, RetentionRulesDelay: 24 * time.Hour, MinRetention: time.Hour, BlockBytes: 512 << 20, Interval: 30 * time.Second, CorrectionsInterval: 6 * time.Hour, UpgradeRateBytes: 16 << 20, Grace: 15 * time.Minute}
}

// Validate reports every invalid value with its key.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}

// Check reports the invalid values that the min and max tags do not catch.
func (c *Config) Check() (out []*setting.Violation) {
	out = append(checkDurations("tenant_retention", c.TenantRetention), checkDurations("tenant_rollup_retention", c.TenantRollupRetention)...)
	for _, name := range slices.Sorted(maps.Keys(c.TenantRetentionBytes)) {
		if _, err := tenant.Parse(name); err != nil {
			out = append(out, &setting.Violation{Key: "tenant_retention_bytes", Problem: err.Error()})
		}
	}
	return out
}

// IgnoredLimits reports the byte limits that lack their unit. They do not keep a server from starting, because
// that would stop writes. A tenant with such a limit has none, not even the general one.
func (c *Config) IgnoredLimits() (out []*setting.Violation) {
	check := func(key, whose string, l setting.SizeLimit) {
		if l.LacksUnit() {
			problem := fmt.Sprintf("%s%s has no unit, and so few bytes would delete nearly all data: write a unit, such as %[1]sGiB", l, whose)
			out = append(out, &setting.Violation{Key: key, Problem: problem})
		}
	}
	check("retention_bytes", "", c.RetentionBytes)
	for _, name := range slices.Sorted(maps.Keys(c.TenantRetentionBytes)) {
		check("tenant_retention_bytes", " of tenant "+name, c.TenantRetentionBytes[name])
	}
	return out
}

func checkDurations(key string, byTenant map[string]time.Duration) (out []*setting.Violation) {
	for _, name := range slices.Sorted(maps.Keys(byTenant)) {
		if _, err := tenant.Parse(name); err != nil {
			out = append(out, &setting.Violation{Key: key, Problem: err.Error()})
		}
		if r := byTenant[name]; r < 0 {
			out = append(out, &setting.Violation{Key: key, Problem: fmt.Sprintf("%s of tenant %s is below 0", r, name)})
		}
	}
	return out
}

// Thins reports whether the configuration may need thinning: it has retention rules, or keeps rollups longer.
func (c *Config) Thins() bool {
	return c.RetentionRulesFile != "" || c.RollupRetention > 0 || len(c.TenantRollupRetention) > 0
}

// RollupRetentionOf returns how long the rollups of a tenant are kept at least.
func (c *Config) RollupRetentionOf(id tenant.ID) time.Duration {
	r, _ := c.rollupRetention().of(id, c.aliases)
	return r
}

// LongestRetention returns the longest retention of any tenant. 0 means forever.
func (c *Config) LongestRetention() time.Duration {
	longest := c.Retention
	for _, r := range c.TenantRetention {
		if r == 0 || longest == 0 {
			return 0
		}
		longest = max(longest, r)
	}
	return longest
}

// RetentionOf returns the retention of a tenant's traces that match no rule. 0 means forever.
func (c *Config) RetentionOf(id tenant.ID) time.Duration {
	r, _ := c.spanRetention().of(id.Owner(), c.aliases)
	return r
}

// RetentionBytesOf returns the byte limit of a tenant. 0 means unlimited. A companion gets a share of its tenant's
// limit, in addition to it.
func (c *Config) RetentionBytesOf(id tenant.ID) int64 {
	if id.IsLogs() {
		return c.RetentionBytesOf(id.Owner()) / record.Share
	}
	limit, _ := c.byteLimit().of(id, c.aliases)
	return limit.Bytes()
}
