package querier

import (
	"time"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/storage/setting"
)

// Config of queries over blocks.
type Config struct {
	// Concurrency is how many blocks a query reads at the same time.
	Concurrency int `yaml:"concurrency" min:"1" max:"1024"`
	// Horizon has no effect any more: all spans of a trace are put together, however long
	// it was silent between them.
	Horizon time.Duration `yaml:"horizon" min:"1s"`
	// NamesLookback is how old blocks may be whose services and operations are
	// listed, counted from the newest one.
	NamesLookback time.Duration `yaml:"names_lookback" min:"1m"`
	// MaxReadBytes is how much of blocks one query may read. A search that would need
	// more answers with the newest traces that it is sure of, and says so; what counts
	// spans is refused.
	MaxReadBytes setting.Bytes `yaml:"max_read_bytes" min:"1MiB"`
	// MaxMemoryBytes is what one metrics query, or one list of values, may hold in
	// memory while it counts, and what the spans in the answer to a search in TraceQL
	// may take, or several whole traces. Where by() finds more series, the answer has the
	// first by their labels, and says so; other queries that would need more are refused.
	MaxMemoryBytes setting.Bytes `yaml:"max_memory_bytes" min:"1MiB"`
	// MaxTotalMemoryBytes is what all queries may hold together. Past it queries wait for up
	// to half of their time; then those that need more do less at once, and answer a part,
	// which says so. 0: what the memory limit of the process leaves beside the other budgets.
	MaxTotalMemoryBytes setting.Bytes `yaml:"max_total_memory_bytes" min:"0"`
	// CountsCacheBytes is memory for what blocks contribute to metrics queries, so that a
	// dashboard that is refreshed counts only new spans. 0: each query counts all.
	CountsCacheBytes setting.Bytes `yaml:"counts_cache_bytes" min:"0"`
	// MaxMetricsRange is the longest time that a metrics query may ask for, unless the minutes
	// of the blocks answer it.
	MaxMetricsRange time.Duration `yaml:"max_metrics_range" min:"1m"`
	// MaxBy is how many attributes by() of a metrics query may have.
	MaxBy int `yaml:"max_by" min:"1" max:"100"`
}

// DefaultConfig is 16 blocks at a time, an hour, 3 days of names, 16 GiB to read with 512
// MiB in memory, 128 MiB for what is remembered, and for metrics queries a day and 5 attributes, as in Tempo.
func DefaultConfig() Config {
	return Config{Concurrency: 16, Horizon: time.Hour, NamesLookback: 72 * time.Hour, MaxReadBytes: 16 << 30, MaxMemoryBytes: 512 << 20, CountsCacheBytes: 128 << 20,
		MaxMetricsRange: 24 * time.Hour, MaxBy: 5}
}

// MetricsOptions are the limits of metrics queries.
func (c *Config) MetricsOptions() engine.MetricsOptions {
	return engine.MetricsOptions{MaxBy: c.MaxBy, MaxBytes: int64(c.MaxMemoryBytes) / (concurrentBatches + 1)}
}

// Validate reports the first value that cannot work, by its key.
func (c *Config) Validate() error { return setting.Check(c) }
