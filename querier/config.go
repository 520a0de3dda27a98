package querier

import (
	"cmp"
	"time"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/exec"
)

// Config is the configuration of a Querier.
type Config struct {
	// Concurrency is how many blocks a query reads at the same time. In a bucket, up to 16 small blocks count
	// as one, and a lookup by ID asks up to four times as many.
	Concurrency int `yaml:"concurrency" min:"1" max:"1024"`
	// Horizon has no effect. All spans of a trace are joined, however long it paused.
	Horizon time.Duration `yaml:"horizon" min:"1s"`
	// NamesLookback is how far back from the newest span the lists of services and operations look. 0: they list
	// all that is stored.
	NamesLookback time.Duration `yaml:"names_lookback" min:"0"`
	// MaxReadBytes is how many bytes of blocks one query may read. A search that needs more returns
	// the newest traces that it is sure of, and says so. An aggregating query is refused.
	MaxReadBytes setting.Bytes `yaml:"max_read_bytes" min:"1MiB"`
	// MaxMemoryBytes is how much memory one query may use for its result: the series of a metrics
	// query, a list of values, the spans that a TraceQL search returns, or several whole traces. If
	// by() finds more series, they are counted in several passes. Other queries that
	// need more are refused. The default is lowered to a quarter of the budget of all queries.
	MaxMemoryBytes setting.Bytes `yaml:"max_memory_bytes" min:"1MiB"`
	// MaxTotalMemoryBytes is the memory budget of all queries together. When it is used up, new
	// queries wait for up to half of their timeout. Running queries do less in parallel, and may
	// return a partial answer that says so. 0: what the process's memory limit leaves after the other
	// budgets.
	MaxTotalMemoryBytes setting.Bytes `yaml:"max_total_memory_bytes" min:"0"`
	// CountsCacheBytes is the size of the cache for the partial aggregates of blocks, with which a
	// refreshed dashboard counts only new spans. The cache gets up to 128 MiB more, because it also
	// holds split traces, duplicates, their indexes, and names. 0: partial aggregates are not cached.
	// The default is lowered to 1/32 of the memory limit.
	CountsCacheBytes setting.Bytes `yaml:"counts_cache_bytes" min:"0"`
	// MaxMetricsRange is the longest time range of a metrics query that reads spans. It does not
	// limit a query that rollups answer. 0: only its cost limits a query, and a rule reads up to a day of spans.
	MaxMetricsRange time.Duration `yaml:"max_metrics_range" min:"0s"`
	// MaxBy is how many attributes by() of a metrics query may have.
	MaxBy int `yaml:"max_by" min:"1" max:"100"`
}

// DefaultConfig returns the defaults. MaxBy is Tempo's.
func DefaultConfig() Config {
	return Config{Concurrency: 16, Horizon: time.Hour, MaxReadBytes: 16 << 30, MaxMemoryBytes: 512 << 20, CountsCacheBytes: 128 << 20, MaxBy: 5}
}

// BackgroundRange is MaxMetricsRange for rules and the detection of incidents. They run all the time, so the budgets
// of one query do not bound their cost.
func (c *Config) BackgroundRange() time.Duration { return cmp.Or(c.MaxMetricsRange, plan.UsualRange) }

// MetricsOptions are the limits of metrics queries.
func (c *Config) MetricsOptions() metrics.Options {
	return metrics.Options{MaxBy: c.MaxBy, MaxBytes: c.forkBytes()}
}

// forkBytes is the share of MaxMemoryBytes for the total of a query, and for each of its forks.
func (c *Config) forkBytes() int64 { return int64(c.MaxMemoryBytes) / (exec.ConcurrentBatches + 1) }

// Validate reports the first value that cannot work, by its key.
func (c *Config) Validate() error { return setting.Check(c) }
