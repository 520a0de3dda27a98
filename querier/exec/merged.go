package exec

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
)

// addMerged adds the spans that count for differing copies in several sources, which the views have hidden.
func (j *Job[A]) addMerged(ctx context.Context) error {
	return j.Set.EachMerged(ctx, func(ctx context.Context, list []view.Merged) error {
		batches, err := j.Set.BatchesOf(ctx, list)
		fork, weight := j.Empty.Fork(), uint32(1)
		if j.Multiply != nil {
			weight = list[0].Weight
		}
		for n := 0; n < len(batches) && err == nil; n++ {
			err = j.observe(ctx, fork, &view.Batch{Spans: batches[n]}, weight)
		}
		if err != nil {
			return err
		}
		if j.AddMerged != nil {
			return j.AddMerged(ctx, fork, list[0].Weight)
		}
		if err := j.Total.Merge(ctx, fork); err != nil {
			return err
		}
		return j.chargeTotal(ctx)
	})
}

// tracesToJoin returns the split traces that may matter, each at least once.
func (j *Job[A]) tracesToJoin(ctx context.Context) ([]split.Trace, error) {
	withCopies, err := j.Set.TracesWithCopies(ctx, j.Set.Working(j.Set.InPass()))
	return append(append(j.seen.Split, j.Set.Taken()...), slices.Concat(withCopies...)...), err
}
