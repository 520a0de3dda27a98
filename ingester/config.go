package ingester

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config configures the ingester.
type Config struct {
	// MaxLiveBytes limits the memory used by spans that are not in a block yet, including spans whose
	// block is being built. Above the limit, pushes are refused with a retryable error. The default is
	// lowered to a quarter of the memory limit. Log records get a tenth as much in addition.
	MaxLiveBytes setting.Bytes `yaml:"max_live_bytes" min:"1MiB"`
	// MaxPortionBytes limits the decompressed size of a portion that a distributor sends. A portion comes
	// from one request of at most distributor.max_request_bytes.
	MaxPortionBytes setting.Bytes `yaml:"max_portion_bytes" min:"1KiB" max:"1GiB"`
	// Block sets when a tenant's live spans are cut into a block. The first limit that is reached triggers
	// the cut.
	Block live.BlockConfig `yaml:"block"`
	// Log sets the limits of the write-ahead log (WAL).
	Log LogConfig `yaml:"log"`
	// BuildAfter is how long a builder may be unavailable before another ingester that has the same spans
	// builds their blocks. Until then, queries read those spans from the other ingester.
	BuildAfter time.Duration `yaml:"build_after" min:"5s"`
	// RecoverFromWAL names the tenants whose flushed spans are replayed at this start if
	// they are still in the WAL and the manifest does not cover them; "*" names all.
	// Use it once, on every ingester, after blocks were lost by accident. Without it
	// flushed spans are never replayed.
	RecoverFromWAL []string `yaml:"recover_from_wal"`
}

// allTenants means every tenant in Config.RecoverFromWAL.
const allTenants = "*"

// LogConfig sets the limits of the WAL.
type LogConfig struct {
	// SegmentBytes is the size at which a segment file is sealed.
	SegmentBytes setting.Bytes `yaml:"segment_bytes" min:"64KiB"`
	// MaxBytes is the disk budget of the WAL. Above it, pushes are refused with a retryable error. Log
	// records get a quarter as much in addition.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"2*segment_bytes"`
	// MaxTenantBytes limits one tenant's WAL data that is not in a block yet, so that a tenant whose
	// blocks cannot be stored does not block the others. 0 means no per-tenant limit.
	MaxTenantBytes setting.Bytes `yaml:"max_tenant_bytes" min:"0"`
	// MinFreeBytes is the disk space to keep free. Below it, pushes are refused with a retryable error.
	MinFreeBytes setting.Bytes `yaml:"min_free_bytes" min:"0"`
}

// DefaultConfig allows 1 GiB of live spans and 8 GiB of WAL, and cuts blocks at 200 MiB of columns or
// after 5 minutes, and small blocks with replicas after 15.
func DefaultConfig() Config {
	return Config{
		MaxLiveBytes: 1 << 30, MaxPortionBytes: 64 << 20,
		Block:      live.BlockConfig{MaxBytes: 200 << 20, MaxAge: 5 * time.Minute, MaxIdle: 5 * time.Minute, MaxSmallAge: 15 * time.Minute},
		Log:        LogConfig{SegmentBytes: 64 << 20, MaxBytes: 8 << 30, MinFreeBytes: 256 << 20},
		BuildAfter: time.Minute,
	}
}

// Validate reports the first invalid value and names its key.
func (c *Config) Validate() error {
	for _, name := range c.RecoverFromWAL {
		if _, err := tenant.Parse(name); err != nil {
			return fmt.Errorf("recover_from_wal: want names of tenants, or %q: %w", allTenants, err)
		}
	}
	return setting.Check(c)
}
