package exec

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/days"
	"github.com/clewtrace/clew/storage/rollups"
)

// addDays adds the summaries of days, and returns the sources of the pass that are still to be read.
func (j *Job[A]) addDays(ctx context.Context) (left []int32, err error) {
	s := j.Set
	left = s.Owned(s.Working(j.Sources))
	if len(j.Days) == 0 {
		return left, nil
	}
	counted, err := s.ReadDays(ctx, j.Days, j.AddDay)
	for _, i := range counted {
		j.seen.Spans += int64(s.Sources[i].Bounds.Spans)
		j.seen.Traces += int64(s.Sources[i].Bounds.Traces)
		s.Completeness.SourcesRead++
		j.points.sourceRead(i)
	}
	slices.Sort(counted)
	return slices.DeleteFunc(left, func(i int32) bool {
		_, found := slices.BinarySearch(counted, i)
		return found
	}), err
}

// dayStepsOf returns the steps of a TraceQL metrics query. Each point ends one.
func dayStepsOf(m *metrics.Aggregator) days.Steps {
	steps := m.Steps()
	out := days.Steps{From: steps.First, To: m.Within().End - 1, Length: steps.Step}
	if steps.First < steps.Step { // the first step begins before 1970
		return days.Steps{}
	}
	out.From -= steps.Step
	return out
}

// addDay is Job.AddDay.
func (m *metricsSums) addDay(ctx context.Context, d *view.Day) (ok bool, err error) {
	if m.partials != nil {
		counts, err := m.partials.ofDay(ctx, d)
		if counts != nil {
			return true, m.addPartial(ctx, counts)
		}
		if !errors.Is(err, metrics.ErrPartialTooLarge) {
			return false, err
		}
	}
	fork := m.job.Empty.Fork()
	ok, err = observeDay(ctx, fork, d)
	if !ok || err != nil {
		return false, err
	}
	return true, m.merge(ctx, fork)
}

// observeDay counts the summary of a day. If ok is false, the aggregator must not be used again.
func observeDay(ctx context.Context, to *metrics.Aggregator, d *view.Day) (ok bool, err error) {
	pieces, ok := d.Choose(to.RollupView(), dayStepsOf(to)).Read(ctx)
	for k := 0; k < len(pieces) && ok && err == nil; k++ {
		ok, err = to.ObserveRollup(context.WithoutCancel(ctx), rollups.Stored{Series: pieces[k]}) // the time for reading may be over
	}
	return ok, err
}

// ofDay returns the partial aggregate of a day, or nil.
func (p *metricsPartials) ofDay(ctx context.Context, d *view.Day) (*metrics.Partial, error) {
	a := p.job.Empty.ForSource(&storage.Bounds{MinStart: d.Starts.From, MaxStart: d.Starts.To}, p.set.MaxPartialBytes)
	key := p.key(a.PartialStep(), d.Digest())
	e, ok := cachedMetrics.Get(p.set.Cache, key)
	if ok && e.counts.Covers(a) {
		return e.counts, nil
	}
	ok, err := observeDay(ctx, a, d)
	if !ok || err != nil {
		return nil, err
	}
	e = metricsPartial{counts: a.Partial(nil)}
	cachedMetrics.Put(p.set.Cache, key, e)
	return e.counts, nil
}
