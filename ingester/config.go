package ingester

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config of the ingester.
type Config struct {
	// MaxLiveBytes bounds the memory of the spans that are in no block yet,
	// those being built into one included. Above it pushes are refused and may
	// be retried.
	MaxLiveBytes setting.Bytes `yaml:"max_live_bytes" min:"1MiB"`
	// MaxPortionBytes bounds one portion of the log, decompressed: what one
	// request of at most distributor.max_request_bytes becomes. Larger ones that
	// the log has from before are not read.
	MaxPortionBytes setting.Bytes `yaml:"max_portion_bytes" min:"1KiB" max:"1GiB"`
	// Block says when a tenant's live spans are cut into a block: at whichever
	// of its limits comes first.
	Block live.BlockConfig `yaml:"block"`
	// Log bounds the write-ahead log.
	Log LogConfig `yaml:"log"`
	// BuildAfter is how long the ingester that should build blocks of some spans may be
	// away before another one does it that has them too. Until then they are searched
	// there.
	BuildAfter time.Duration `yaml:"build_after" min:"5s"`
	// RecoverFromWAL names the tenants whose flushed spans are replayed at this start if
	// they are still in the WAL and the manifest does not cover them; "*" names all.
	// Use it once, on every ingester, after blocks were lost by accident. Without it
	// flushed spans are never replayed.
	RecoverFromWAL []string `yaml:"recover_from_wal"`
}

// allTenants stands for every tenant in Config.RecoverFromWAL.
const allTenants = "*"

// LogConfig bounds the write-ahead log.
type LogConfig struct {
	// SegmentBytes is the size at which a segment file is sealed.
	SegmentBytes setting.Bytes `yaml:"segment_bytes" min:"64KiB"`
	// MaxBytes is the disk budget; above it pushes are refused and may be retried.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"2*segment_bytes"`
	// MaxTenantBytes bounds what one tenant has in the log that is in no block yet, so
	// that one whose blocks cannot be stored does not stop the others; 0: no bound of
	// its own.
	MaxTenantBytes setting.Bytes `yaml:"max_tenant_bytes" min:"0"`
	// MinFreeBytes is left free on the disk; below it pushes are refused and may
	// be retried.
	MinFreeBytes setting.Bytes `yaml:"min_free_bytes" min:"0"`
}

// DefaultConfig keeps at most 1 GiB of live columns and 8 GiB of log, and cuts
// blocks at 200 MiB of columns, or after 5 minutes.
func DefaultConfig() Config {
	return Config{
		MaxLiveBytes: 1 << 30, MaxPortionBytes: 64 << 20,
		Block:      live.BlockConfig{MaxBytes: 200 << 20, MaxAge: 5 * time.Minute, MaxIdle: 5 * time.Minute},
		Log:        LogConfig{SegmentBytes: 64 << 20, MaxBytes: 8 << 30, MinFreeBytes: 256 << 20},
		BuildAfter: time.Minute,
	}
}

// Validate reports the first value that cannot work, by its key.
func (c *Config) Validate() error {
	for _, name := range c.RecoverFromWAL {
		if _, err := tenant.Parse(name); err != nil {
			return fmt.Errorf("recover_from_wal: want names of tenants, or %q: %w", allTenants, err)
		}
	}
	return setting.Check(c)
}
