package replicate

import (
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Config configures how spans are replicated to ingesters.
type Config struct {
	// PromoteAfter is how long the builder of some spans may take to write them to disk. After that,
	// another ingester that has the spans is promoted to build their block. The builder gets more time
	// while the other ingesters are slow too.
	PromoteAfter time.Duration `yaml:"promote_after" min:"1ms" max:"timeout"`
	// Timeout is how long ingesters may take to write spans to disk. If no quorum has them by then, the
	// client gets a retryable error.
	Timeout time.Duration `yaml:"timeout" min:"10ms" max:"1m"`
	// MaxSendingBytes limits the compressed bytes in flight to one ingester. Above the limit, that
	// ingester is skipped and the other replicas must form the quorum. Log records get a quarter as much
	// in addition.
	MaxSendingBytes setting.Bytes `yaml:"max_sending_bytes" min:"1MiB"`
	// IngestersPerTenant restricts each tenant to this many ingesters, spread across zones (shuffle
	// sharding). A tenant that overloads its ingesters then affects few other tenants. At least as many
	// ingesters as the replication factor are used. 0 means all ingesters.
	IngestersPerTenant int `yaml:"ingesters_per_tenant" min:"0"`
	// SmallTenantBytes is the volume per distributor in 5 minutes below which a single ingester builds all
	// of a tenant's blocks. This results in fewer blocks. With 0, all ingesters build.
	SmallTenantBytes setting.Bytes `yaml:"small_tenant_bytes" min:"0"`
}

// DefaultConfig promotes a follower after 75 ms, times out after 2 s, allows 64 MiB in flight per
// ingester, and uses one builder for tenants that send less than 256 KiB in 5 minutes.
func DefaultConfig() Config {
	return Config{PromoteAfter: 75 * time.Millisecond, Timeout: 2 * time.Second, MaxSendingBytes: 64 << 20, SmallTenantBytes: 256 << 10}
}
