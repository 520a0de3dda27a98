package rollup

import (
	"context"

	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// ResourcesSummary has the rollups.ResourceSummary of a block.
var ResourcesSummary = view.Summary{Kind: "own-resources1", Rules: rollups.ResourceSummaryRules, Begin: func(rules *derived.Rules, v view.View) (view.Summarizer, error) {
	return rollups.NewResourceSummarizer(rules, v.Rollup()), nil
}}

// expectsResources reports whether a view should have a summary that groups its rollup by the attributes of the request.
func (q *query) expectsResources(v view.View) bool {
	return len(q.req.Attributes) > 0 && rollups.ResourceSummaryServes(q.req.View(), q.req.Attributes) && v.MayHaveSummaries()
}

// startResources starts to read that summary, so that it arrives with the rollup. The caller must call wait, which
// returns nil if there is none.
func (q *query) startResources(ctx context.Context, v view.View) (wait func() *rollups.ResourceSummary) {
	if !q.expectsResources(v) {
		return func() *rollups.ResourceSummary { return nil }
	}
	read := make(chan *rollups.ResourceSummary, 1)
	go func() {
		stored, _ := v.Stored(ctx, ResourcesSummary)
		read <- rollups.DecodeResourceSummary(stored)
	}()
	return func() *rollups.ResourceSummary { return <-read }
}
