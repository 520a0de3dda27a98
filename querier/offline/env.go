package offline

import (
	"context"
	"math"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// NewEnv returns what views need to read blocks without live spans, cached answers or a limit on the bytes read.
// cacheBytes is for indexes, split traces and duplicates. budget may be nil. The caller sets Concurrency and
// MaxMemoryBytes.
func NewEnv(blocks snapshot.Blocks, budget *memory.Budget, cacheBytes int64) *snapshot.Env {
	return &snapshot.Env{
		Recent: noLiveSpans{}, Blocks: blocks, Memory: budget, Cache: cache.New(cacheBytes, nil),
		Rules: plan.DefaultRules().Without(plan.CacheRule), Report: snapshot.NewReporter(nil, nil), MaxReadBytes: math.MaxInt64,
	}
}

// Pin presents one manifest, which need not be in the store. Equal arguments give equal results.
func Pin(blocks *blocklist.List, state *manifest.State) snapshot.Blocks { return pinned{blocks, state} }

type pinned struct {
	*blocklist.List
	state *manifest.State
}

func (p pinned) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return p.state, nil
}

type noLiveSpans struct{}

func (noLiveSpans) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}
