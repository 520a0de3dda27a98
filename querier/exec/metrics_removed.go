package exec

import (
	"context"
	"errors"
	"sync"

	"github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// addRemoved adds the rollups of the spans that retention rules have removed. It is Job.First.
func addRemoved(ctx context.Context, j *Job[*metrics.Aggregator]) error {
	var mu sync.Mutex // guards Total
	add := func(ctx context.Context, to func(total *metrics.Aggregator) error) error {
		mu.Lock()
		defer mu.Unlock()
		if err := to(j.Total); err != nil {
			return err
		}
		return j.chargeTotal(ctx)
	}
	partials, _ := j.Partials.(*metricsPartials)
	return j.Set.ReadRemoved(ctx, j.Set.OwnRemovedIn(j.Empty.Within()), func(ctx context.Context, r view.Removed) (exact bool, err error) {
		if partials != nil && j.Needs.Rollups != 0 { // with other steps, only the query's own range says what is exact
			counts, exact, err := partials.ofRemoved(ctx, r)
			if err == nil {
				return exact, add(ctx, func(total *metrics.Aggregator) error { return total.AddPartial(ctx, counts, nil) })
			} else if !errors.Is(err, metrics.ErrPartialTooLarge) {
				return false, err
			}
		}
		fork := j.Empty.Fork()
		if exact, err = observeRemoved(ctx, fork, r); err != nil {
			return false, err
		}
		return exact, add(ctx, func(total *metrics.Aggregator) error { return total.Merge(ctx, fork) })
	})
}

func observeRemoved(ctx context.Context, to *metrics.Aggregator, r view.Removed) (exact bool, err error) {
	series, served, err := r.Rollup(ctx, rollups.Operations, to.RollupView())
	if err != nil {
		return false, err
	}
	exact, err = to.ObserveRemoved(ctx, series)
	return served && exact, err
}

// ofRemoved returns the partial aggregate of some removed spans. It caches only exact ones.
func (p *metricsPartials) ofRemoved(ctx context.Context, r view.Removed) (counts *metrics.Partial, exact bool, err error) {
	a := p.job.Empty.ForSource(&storage.Bounds{MinStart: r.Starts.From, MaxStart: r.Starts.To}, p.set.MaxPartialBytes)
	key := p.key(a.PartialStep(), r.Digest())
	if e, ok := cachedMetrics.Get(p.set.Cache, key); ok && e.counts.Covers(a) {
		return e.counts, true, nil
	}
	if exact, err = observeRemoved(ctx, a, r); err != nil {
		return nil, false, err
	}
	if counts = a.Partial(nil); exact {
		cachedMetrics.Put(p.set.Cache, key, metricsPartial{counts: counts})
	}
	return counts, exact, nil
}
