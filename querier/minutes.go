package querier

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// fromMinutes adds the spans of a block to total if its index counts them by all that the query
// asks; nil: it does not. An index has the spans of all traces, and copies too. What it counts by,
// every reader sees.
func (c *countedSources) fromMinutes(ctx context.Context, i int32, total *engine.Metrics) (known *keptCounts, err error) {
	p := c.scan.plan
	if !total.ByMinutes() || !p.shard.All() || len(c.scan.copied[i]) > 0 {
		return nil, nil
	}
	err = p.readSources(ctx, []int32{i}, func(ctx context.Context, _ int, s storage.Source) error {
		b, ok := s.(*block.Part)
		if !ok {
			return nil
		}
		return c.scan.steps.run(ctx, "count from the index", s.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
			list, ok, err := b.Minutes(ctx)
			if err != nil || !ok {
				step.Step = "read index"
				return err
			}
			if err := total.ObserveMinutes(ctx, list); err != nil {
				return err
			}
			of := &p.sources[i].bounds
			known = &keptCounts{spans: int64(of.Spans), traces: int64(of.Traces)}
			step.Spans = known.spans
			c.scan.recall(i, nil)
			return nil
		})
	})
	return known, err
}
