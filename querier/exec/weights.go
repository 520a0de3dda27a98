package exec

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/trace"
)

// A job with Multiply estimates the spans that retention rules have removed: each trace that was kept counts
// as many times as its weight says.

// weightOf returns how many times the traces of a view count.
func (j *Job[A]) weightOf(v view.View) uint32 {
	if j.Multiply == nil {
		return 1
	}
	return v.Weight()
}

// observe adds a batch some times.
func (j *Job[A]) observe(ctx context.Context, to A, b *view.Batch, weight uint32) error {
	if weight == 1 {
		return j.Observe(ctx, to, b)
	}
	fork := to.Fork()
	if err := j.Observe(ctx, fork, b); err != nil {
		return err
	}
	j.Multiply(fork, weight)
	return to.Merge(ctx, fork)
}

// addWeightedSplit joins and adds those of some split traces that have a weight, and returns the others. A
// trace has the largest weight of its fragments, which differ only while it is being thinned.
func (j *Job[A]) addWeightedSplit(ctx context.Context, list []split.Trace) (rest []split.Trace, err error) {
	weights := map[trace.ID]uint32{}
	for i := range list {
		if w := j.weightOf(j.Set.View(list[i].Found.Source)); w > max(1, weights[list[i].ID]) {
			weights[list[i].ID] = w
		}
	}
	if len(weights) == 0 {
		return list, nil
	}
	byWeight := map[uint32][]split.Trace{}
	for _, t := range list {
		byWeight[weights[t.ID]] = append(byWeight[weights[t.ID]], t)
	}
	rest = byWeight[0]
	delete(byWeight, 0)
	for _, w := range slices.Sorted(maps.Keys(byWeight)) {
		some, err := split.Distinct(ctx, byWeight[w])
		if err == nil {
			err = j.addJoined(ctx, some, w)
		}
		if err != nil {
			return nil, err
		}
	}
	return rest, nil
}
