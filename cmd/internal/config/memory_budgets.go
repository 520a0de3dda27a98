package config

import (
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/record"
)

const (
	// mergeBytes is the working memory of compaction.
	mergeBytes = 128 << 20
	// minQueryMemory is the floor of a query's default memory budget. It fits a few thousand series.
	minQueryMemory = 16 << 20
	// maxDefaultCache caps the default size of the block cache.
	maxDefaultCache = 2 << 30
)

// fitBudgets derives the unset memory budgets from the memory limit. Queries get what the other budgets
// leave.
func (c *Config) fitBudgets(m MemoryLimit) {
	limit := m.Bytes
	if limit == 0 {
		return
	}
	unset := func(key string) bool { _, set := c.origins[key]; return !set }
	live, flight := &c.Ingester.MaxLiveBytes, &c.Distributor.MaxInFlightBytes
	if unset("ingester.max_live_bytes") {
		*live = max(min(*live, limit/4), 1<<20)
	}
	if unset("ingester.block.max_bytes") {
		c.Ingester.Block.MaxBytes = min(c.Ingester.Block.MaxBytes, *live/2)
	}
	if unset("distributor.max_in_flight_bytes") {
		least := setting.Bytes(4 << 20) // fits many batches from OpenTelemetry clients
		if !unset("distributor.max_request_bytes") {
			least = c.Distributor.MaxRequestBytes
		}
		*flight = max(min(*flight, limit/16), least)
		c.Distributor.MaxRequestBytes = min(c.Distributor.MaxRequestBytes, *flight)
	}
	if unset("storage.cache_bytes") {
		c.Storage.CacheBytes = max(min(limit/8, maxDefaultCache), 1<<20)
	}
	if unset("querier.counts_cache_bytes") {
		c.Querier.CountsCacheBytes = min(c.Querier.CountsCacheBytes, limit/32)
	}
	if c.Querier.MaxTotalMemoryBytes == 0 {
		c.Querier.MaxTotalMemoryBytes = max((limit/100*memory.HeldPercent-c.nonQueryBudgets())&^(1<<20-1), limit/8)
	}
	if unset("querier.max_memory_bytes") {
		c.Querier.MaxMemoryBytes = max(min(c.Querier.MaxMemoryBytes, c.Querier.MaxTotalMemoryBytes/4), minQueryMemory)
	}
}

// nonQueryBudgets returns the sum of the memory budgets other than that of queries.
func (c *Config) nonQueryBudgets() (sum setting.Bytes) {
	for _, b := range []struct {
		of    setting.Bytes
		roles ring.Roles
	}{
		{c.Ingester.MaxLiveBytes, ring.Ingester},
		{c.Ingester.MaxLiveBytes / record.MemoryShare, ring.Ingester},
		{c.Storage.CacheBytes, BlockRoles},
		{c.Querier.CountsCacheBytes, ring.Querier},
		{c.Distributor.MaxInFlightBytes, ring.Distributor},
		{c.Distributor.MaxInFlightBytes / record.MemoryShare, ring.Distributor},
		{min(mergeBytes, c.Storage.CacheBytes), ring.Compactor},
	} {
		if c.Roles()&b.roles != 0 {
			sum += min(b.of, 1<<50) // so that the sum cannot overflow
		}
	}
	return sum
}
