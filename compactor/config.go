package compactor

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config of the compactor.
type Config struct {
	// Retention is how long spans are kept, counted from when they were stored. 0
	// keeps them for ever.
	Retention time.Duration `yaml:"retention" min:"0"`
	// TenantRetention is the retention of single tenants, by name.
	TenantRetention map[string]time.Duration `yaml:"tenant_retention"`
	// BlockBytes is about the size of a full block. Merges write as many as their
	// inputs fill.
	BlockBytes setting.Bytes `yaml:"block_bytes" min:"1MiB" max:"4GiB"`
	// Interval is the time between two looks at the blocks of a tenant.
	Interval time.Duration `yaml:"interval" min:"1s"`
	// CorrectionsInterval is how often the calls between blocks are noted for the service graph; sooner
	// after a backlog. 0: never, and each querier reads spans for them after its start.
	CorrectionsInterval time.Duration `yaml:"corrections_interval" min:"0"`
	// Grace is how long the objects of a merged or expired block are kept for
	// queries that began before: frontend.query_timeout and 10 minutes, or longer.
	Grace time.Duration `yaml:"grace"`
}

// DefaultConfig keeps spans for 14 days, in blocks of 512 MiB.
func DefaultConfig() Config {
	return Config{Retention: 14 * 24 * time.Hour, BlockBytes: 512 << 20, Interval: 30 * time.Second, CorrectionsInterval: 6 * time.Hour, Grace: 15 * time.Minute}
}

// Validate reports every value that cannot work, by its key.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}

// Check reports the values that are within their limits and cannot work.
func (c *Config) Check() (out []*setting.Violation) {
	for _, name := range slices.Sorted(maps.Keys(c.TenantRetention)) {
		if _, err := tenant.Parse(name); err != nil {
			out = append(out, &setting.Violation{Key: "tenant_retention", Problem: err.Error()})
		}
		if r := c.TenantRetention[name]; r < 0 {
			out = append(out, &setting.Violation{Key: "tenant_retention", Problem: fmt.Sprintf("%s of tenant %s is below 0", r, name)})
		}
	}
	return out
}

// LongestRetention is after what time nobody's spans are kept; 0 stands for ever.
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

// retention is that of a tenant; 0 stands for ever.
func (c *Config) retention(id tenant.ID) time.Duration {
	if r, ok := c.TenantRetention[string(id)]; ok {
		return r
	}
	return c.Retention
}
