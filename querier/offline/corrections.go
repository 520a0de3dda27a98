package offline

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/tenant"
)

// correctionsCacheBytes is the size of the cache while corrections are computed.
const correctionsCacheBytes = 128 << 20

// StoreCorrections computes the corrections of a tenant's blocks that notes wants, within a memory
// budget. The compactor calls it, with the derived.Rules in ctx. See rollup.Precompute.
func StoreCorrections(ctx context.Context, blocks snapshot.Blocks, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (more bool, err error) {
	_, err = view.Run(ctx, compactorEnv(blocks, budget), snapshot.Request{Tenant: id, Kind: "minutes"}, func(ctx context.Context, s *view.Set) (err error) {
		more, err = rollup.Precompute(ctx, s, notes)
		return err
	})
	return more, err
}

func compactorEnv(blocks snapshot.Blocks, budget *memory.Budget) *snapshot.Env {
	defaults := querier.DefaultConfig()
	env := NewEnv(blocks, budget, int64(memory.Fit(correctionsCacheBytes)))
	env.Concurrency, env.MaxMemoryBytes = defaults.Concurrency, defaults.MaxMemoryBytes
	return env
}
