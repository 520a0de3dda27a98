package querier

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// A block that its index has counted is searched for exemplars in its first batch. When all sources are counted, it is
// known which of them may have better ones behind that: see engine.WantedExemplars.

// findExemplars goes through a block in the order of its traces, from a batch on and while more are wanted. It may end
// at any, so it asks ahead for about as many as it has read.
func (c *countedSources) findExemplars(ctx context.Context, own *scannedSource, of *engine.Metrics, from int, more func() bool) error {
	ahead := newPrefetch(own.batches[:len(own.all)], of.Reads)
	defer ahead.drop()
	for n, next := from, from; n < len(own.all) && of.LacksExemplars(); n++ {
		if n > from && !more() {
			return nil
		}
		for ; next < min(2*n+1, len(own.all)); next++ {
			ahead.ask(ctx, next, false)
		}
		err := c.readBatch(ctx, ahead, n, func(ctx context.Context) error {
			t, err := storage.TraceIDsOf(ctx, own.all[n])
			if err != nil {
				return err
			}
			of.PauseExemplars(n+1, t.IDs[len(t.IDs)-1])
			return of.FindExemplars(ctx, own.batches[n], own.copiedIn(n))
		})
		if err != nil {
			return err
		}
	}
	of.EndExemplars()
	return nil
}

// pausedSource is one that was added to the total, and not searched to its end.
type pausedSource struct {
	source int32
	*keptCounts
	kept bool // in the cache
}

func (c *countedSources) notePaused(i int32, e *keptCounts, kept bool) {
	if e.counts.PausedAt() > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.paused = append(c.paused, pausedSource{i, e, kept})
	}
}

// resumeExemplars gives an aggregation that has run those exemplars that searches to the end would have.
func (c *countedSources) resumeExemplars(ctx context.Context, a *metricsAggregation) error {
	if len(c.paused) == 0 {
		return nil
	}
	wanted, err := a.total.WantedExemplars(ctx)
	if err != nil {
		return err
	}
	p, left := c.scan.plan, c.paused
	slices.SortFunc(left, func(a, b pausedSource) int { return cmp.Compare(a.source, b.source) })
	for len(left) > 0 && !p.nearlyOver(ctx) {
		var wave []pausedSource
		for ; len(left) > 0 && len(wave) < p.querier.cfg.Concurrency; left = left[1:] {
			if !p.sources[left[0].source].failed && wanted.In(left[0].counts) {
				wave = append(wave, left[0])
			}
		}
		if err := c.resumeWave(ctx, wave, wanted); err != nil {
			return err
		}
		_ = a.chargeTotal(ctx) // it counts anyway, and the answer follows
	}
	return nil
}

// resumeWave searches some sources side by side. One that fails now is not named: what it has counted is right, as
// where the span of an exemplar cannot be read.
func (c *countedSources) resumeWave(ctx context.Context, wave []pausedSource, wanted *engine.WantedExemplars) error {
	jobs, found := make([]int32, len(wave)), make([]*engine.SourceCounts, len(wave))
	for k, s := range wave {
		jobs[k] = s.source
	}
	err := c.scan.plan.readSources(ctx, jobs, func(ctx context.Context, k int, s storage.Source) error {
		err := c.scan.steps.run(ctx, "find exemplars", s.Name(), func(ctx context.Context, _ *traceql.PlanStep) (err error) {
			found[k], err = c.resume(ctx, wave[k], wanted)
			return err
		})
		if errors.Is(err, engine.ErrSourceCounts) { // or each refresh would try it again
			c.giveUp()
		}
		if memory.IsTentative(err) {
			return err
		}
		return nil
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	for k, s := range wave {
		if found[k] == nil {
			continue
		}
		own := c.scan.opened(s.source)
		wanted.Add(s.counts, found[k], func(n int) storage.Batch { return own.batches[n] })
		if _, sure := c.others(s.source); sure && s.kept {
			c.cache.put(&keptCounts{key: s.key, copies: s.copies, counts: found[k], spans: s.spans, traces: s.traces})
		}
	}
	return nil
}

// resume returns the counts of a source with all exemplars that are wanted of it.
func (c *countedSources) resume(ctx context.Context, s pausedSource, wanted *engine.WantedExemplars) (_ *engine.SourceCounts, err error) {
	own := c.scan.opened(s.source)
	if r := c.scan.recalled[s.source]; r != nil {
		if own, err = r.open(ctx); err != nil {
			return nil, err
		}
	}
	of, err := c.query.Resume(ctx, s.counts, c.cache.largest(), func(n int) storage.Batch { return own.batches[n] })
	if err != nil {
		return nil, err
	}
	if err := memory.Of(ctx).Charge(of.MemoryUsed()); err != nil {
		return nil, err
	}
	if err := c.findExemplars(ctx, own, of, s.counts.PausedAt(), func() bool { return wanted.StillIn(of) }); err != nil {
		return nil, err
	}
	return of.SourceCounts(own.batches), nil
}
