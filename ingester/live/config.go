package live

import (
	"time"

	"github.com/clewtrace/clew/storage/setting"
)

// BlockConfig sets when live spans are cut into a block.
type BlockConfig struct {
	// MaxBytes is the maximum memory for the live spans of one block.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"64KiB" max:"max_live_bytes"`
	// MaxAge is the maximum time from a block's first span until the block is cut.
	MaxAge time.Duration `yaml:"max_age" min:"1s"`
	// MaxIdle is the maximum time from a block's last span until the block is cut. If it equals MaxAge, a
	// low-volume tenant gets few blocks.
	MaxIdle time.Duration `yaml:"max_idle" min:"1s"`
}

const (
	// A head of at least Block.MaxBytes/largePart is cut once it has been idle for largeIdle, to free its
	// memory.
	largePart = 16
	largeIdle = 30 * time.Second
	// When live spans use at least Options.MaxBytes/fullPart, largeIdle applies to every head.
	fullPart = 2
)

// maxIdle returns how long a head of the given size may stay idle when all heads together use live bytes.
func (o *Options) maxIdle(size, live int64) time.Duration {
	if size >= int64(o.Block.MaxBytes)/largePart || live >= o.MaxBytes/fullPart {
		return min(o.Block.MaxIdle, largeIdle)
	}
	return o.Block.MaxIdle
}
