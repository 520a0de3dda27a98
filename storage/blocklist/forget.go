package blocklist

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// BlockCache is a local cache of parts of blocks, such as the disk cache.
type BlockCache interface {
	// Blocks returns the key prefixes of the blocks that have cached data.
	Blocks() []string
	Forget(blocks ...string)
}

// forgetEvery is how long a block's data may stay cached after the block has left the manifest. Its
// objects are deleted after about the same time.
const forgetEvery = 10 * time.Minute

// forgetReads limits the manifests that are read from the store each time. The tenants take turns, and the cached
// manifest is used for the others. That is current for the tenants that are being queried.
const forgetReads = 10

// ForgetRemoved periodically evicts the blocks that are no longer in a manifest from a cache, until ctx
// ends.
func (l *List) ForgetRemoved(ctx context.Context, of BlockCache) {
	turn := 0
	for range wait.Every(ctx, forgetEvery) {
		l.forgetRemoved(ctx, of, turn)
		turn += forgetReads
	}
}

func (l *List) forgetRemoved(ctx context.Context, of BlockCache, turn int) {
	cached := map[tenant.ID][]string{}
	for _, block := range of.Blocks() {
		name, _, _ := strings.Cut(block, "/")
		cached[tenant.ID(name)] = append(cached[tenant.ID(name)], block)
	}
	for i, id := range slices.Sorted(maps.Keys(cached)) {
		age := maxAge
		if (i+turn)%len(cached) >= forgetReads {
			age = math.MaxInt64
		}
		s, err := l.manifests.Read(ctx, id, age)
		if err != nil {
			continue // retried on the next tick
		}
		listed := make(map[string]bool, len(s.Blocks))
		for _, e := range s.Blocks {
			listed[backend.BlockPrefix(id, e.ID)] = true
		}
		for _, block := range cached[id] {
			if !listed[block] {
				of.Forget(block)
			}
		}
	}
}
