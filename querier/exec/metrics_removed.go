package exec

import (
	"context"
	"errors"
	"sync"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// metricsSums adds stored sums that are in no source to the total of a job. It is safe for concurrent use.
type metricsSums struct {
	job      *Job[*metrics.Aggregator]
	partials *metricsPartials // nil: nothing is cached
	mu       sync.Mutex       // guards job.Total
}

func newSums(j *Job[*metrics.Aggregator]) *metricsSums {
	partials, _ := j.Partials.(*metricsPartials)
	return &metricsSums{job: j, partials: partials}
}

func (m *metricsSums) addPartial(ctx context.Context, counts *metrics.Partial) error {
	return m.change(ctx, func(ctx context.Context) error { return m.job.Total.AddPartial(ctx, counts, nil) })
}

func (m *metricsSums) merge(ctx context.Context, fork *metrics.Aggregator) error {
	return m.change(ctx, func(ctx context.Context) error { return m.job.Total.Merge(ctx, fork) })
}

func (m *metricsSums) change(ctx context.Context, total func(context.Context) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx = context.WithoutCancel(ctx) // the time for reading may be over, but the result is there
	if err := total(ctx); err != nil {
		return err
	}
	return m.job.chargeTotal(ctx)
}

// addRemoved adds the rollups of the spans that retention rules have removed. It is Job.First.
func (m *metricsSums) addRemoved(ctx context.Context) error {
	j, partials := m.job, m.partials
	return j.Set.ReadRemoved(ctx, j.Set.OwnRemovedIn(j.Empty.Within()), func(ctx context.Context, r view.Removed) (exact bool, err error) {
		if partials != nil && j.Needs.Rollups != 0 { // with other steps, only the query's own range says what is exact
			counts, exact, err := partials.ofRemoved(ctx, r)
			if err == nil {
				return exact, m.addPartial(ctx, counts)
			} else if !errors.Is(err, metrics.ErrPartialTooLarge) {
				return false, err
			}
		}
		fork := j.Empty.Fork()
		if exact, err = observeRemoved(ctx, fork, r); err != nil {
			return false, err
		}
		return exact, m.merge(ctx, fork)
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
