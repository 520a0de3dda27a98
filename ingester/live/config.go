package live

import (
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// BlockConfig sets when live spans are cut into a block.
type BlockConfig struct {
	// MaxBytes is the maximum memory for the live spans of one block. The default is lowered to half of
	// the budget for all live spans.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"64KiB" max:"max_live_bytes"`
	// MaxAge is the maximum time from a block's first span until the block is cut.
	MaxAge time.Duration `yaml:"max_age" min:"1s"`
	// MaxIdle is the maximum time from a block's last span until the block is cut. If it equals MaxAge, a
	// low-volume tenant gets few blocks.
	MaxIdle time.Duration `yaml:"max_idle" min:"1s"`
	// MaxSmallAge is how long a block may wait beyond MaxAge and MaxIdle, counted from its first span, while it takes
	// less than 1 MiB of memory and other ingesters have replicas of all its spans. This saves writes to the bucket.
	// The default is lowered to 0 if MaxAge or MaxIdle is set.
	MaxSmallAge time.Duration `yaml:"max_small_age" min:"0s"`
}

const (
	// A head of at least Block.MaxBytes/largePart is cut once it has been idle for largeIdle, to free its
	// memory.
	largePart = 16
	largeIdle = 30 * time.Second
	// When live spans use half of Options.MaxBytes, largeIdle also applies to heads of at least
	// Options.MaxBytes/smallPart. From three quarters on it applies to every head. Cutting smaller ones early frees
	// little, and would give thousands of tenants a block for each push.
	smallPart = 1024
	// smallHead is the size below which BlockConfig.MaxSmallAge applies.
	smallHead = 1 << 20
)

// maxIdle returns how long a head of the given size may stay idle when all heads together use live bytes.
func (o *Options) maxIdle(size, live int64) time.Duration {
	if size >= int64(o.Block.MaxBytes)/largePart || live >= o.MaxBytes/2 && size >= o.MaxBytes/smallPart || live >= o.MaxBytes/4*3 {
		return min(o.Block.MaxIdle, largeIdle)
	}
	return o.Block.MaxIdle
}

// mayWait reports whether a head is not worth the writes of a block yet, when all heads together use live bytes. A head
// whose spans a lost disk would take with it never waits.
func (o *Options) mayWait(h *Head, age time.Duration, live int64) bool {
	return age < o.Block.MaxSmallAge && h.size < smallHead && !h.unreplicated && live < o.MaxBytes/2
}
