package dispatch

import (
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Config says how queries are divided among queriers.
type Config struct {
	// ShardSpans is the number of spans above which a simple query is split among several queriers, and the
	// most that a shard should have. Expensive queries are split sooner, such as compare() at 1/32 of it.
	ShardSpans int `yaml:"shard_spans" min:"1"`
	// MaxShards is the maximum number of queriers that work on one query.
	MaxShards int `yaml:"max_shards" min:"1" max:"1024"`
	// Concurrency is how many shards one frontend runs at a time per querier. Further shards wait in a
	// queue, in which tenants take turns.
	Concurrency int `yaml:"concurrency" min:"1" max:"10000"`
	// TenantConcurrency is how many shards of one tenant's queries may run at a time. 0 means no limit
	// beyond Concurrency.
	TenantConcurrency int `yaml:"tenant_concurrency" min:"0"`
	// HedgeAfter is how long to wait for a querier before sending the shard to a second one too. A shard
	// must also have taken three times as long as the fastest one of its query. At most one shard in twenty
	// is hedged. 0 disables hedging.
	HedgeAfter time.Duration `yaml:"hedge_after" min:"0s"`
	// MaxAnswerBytes limits the size of one querier's response.
	MaxAnswerBytes setting.Bytes `yaml:"max_answer_bytes" min:"1MiB" max:"16GiB"`
}

// DefaultConfig returns the defaults: 8 million spans per shard, 64 shards per query, 16 concurrent shards
// per querier, hedging after 2 s, and responses of up to 1 GiB.
func DefaultConfig() Config {
	return Config{ShardSpans: 8_000_000, MaxShards: 64, Concurrency: 16, HedgeAfter: 2 * time.Second, MaxAnswerBytes: 1 << 30}
}
