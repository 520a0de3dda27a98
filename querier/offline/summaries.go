package offline

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/tenant"
)

// summaries are those that the compactor stores for blocks.
var summaries = []view.Summary{exec.ErrorsSummary, rollup.ResourcesSummary, exec.CallsSummary, view.BlockSummary(usage.SummaryKind, usage.Summarize)}

// StoreSummaries computes the summaries that notes wants of its blocks, within a memory budget. The compactor
// calls it, with the derived.Rules in ctx.
func StoreSummaries(ctx context.Context, blocks snapshot.Blocks, budget *memory.Budget, id tenant.ID, notes corrections.Sink) error {
	_, err := view.Run(ctx, compactorEnv(blocks, budget), snapshot.Request{Tenant: id, Kind: "summaries"}, func(ctx context.Context, s *view.Set) error {
		err := s.StoreSummaries(ctx, s.AddByID(notes.Blocks()), summaries, notes)
		if err == nil && len(s.Completeness.Failed) > 0 {
			err = fmt.Errorf("%s: %s", s.Completeness.Failed[0].Name, s.Completeness.Failed[0].Reason)
		}
		return err
	})
	return err
}
