package exec

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// Counted is the state of a TraceQL metrics query.
type Counted struct {
	Total *metrics.Aggregator
	// Finished has the points that are final. It is nil when the query is done.
	Finished     storage.Bitmap
	Completeness traceql.Completeness
	Steps        []traceql.PlanStep
}

// Metrics executes a TraceQL metrics query, for which m has counted nothing. It calls answer when
// everything is counted, and if progress is set also at intervals before that.
func Metrics(ctx context.Context, s *view.Set, m *metrics.Aggregator, progress bool, answer func(context.Context, Counted) error) error {
	sources, err := s.WithSpansIn(ctx, m.Within(), snapshot.Crosses) // see snapshot.Source.BoundsIn
	if err != nil {
		return err
	}
	days, err := s.StoredDays(ctx, sources, view.DayQuery{Needs: m.Needs(), Subject: rollups.Operations, View: m.RollupView(), Steps: dayStepsOf(m)})
	if err != nil {
		return err
	}
	// The cost of a scan does not matter here, because the frontend has estimated it.
	finder := &rootFinder{set: s, roots: m.SplitRoots()}
	if finder.roots != nil {
		err = finder.divide(ctx, m.Within(), plan.MetricsRollupCost)
	} else {
		err = divide(ctx, s, !m.PerSpan(), m.Within(), plan.MetricsRollupCost)
	}
	if err != nil {
		return err
	}
	overall := plan.Build(m.Needs(), nil, s.Rules)
	if overall.RootsAsSpans && len(sources) > 0 && !s.Leads() {
		if hold, err := rootsHold(ctx, s, sources, m.Within()); err != nil {
			return err
		} else if hold {
			m = m.TrustingRoots()
			finder.roots = m.SplitRoots()
		}
	}
	j := &Job[*metrics.Aggregator]{Set: s, Needs: m.Needs(), Unit: view.Traces, Sources: sources, Empty: m,
		Observe: observeMetrics, MayMatch: (*metrics.Aggregator).MayMatch, Programs: m.Programs(), Pushdown: pushDownMetrics}
	j.RefersToBatches = j.Needs.SomeSpans
	x := newExemplarSearch(j)
	j.Rollup = func(ctx context.Context, to *metrics.Aggregator, v view.View) (bool, error) {
		return metricsFromRollup(ctx, x, to, v)
	}
	j.RollupNeeds = func(v view.View) snapshot.Needs { return metricsRollupNeeds(j, x, v) }
	counts := plan.Counts{ByRollupFields: m.CountsRemoved(), Subject: rollups.Operations, View: m.RollupView()}
	if s.PlanRemoved(counts, m.Within()) {
		j.First = func(ctx context.Context) error { return newSums(j).addRemoved(ctx) }
	} else {
		j.Multiply = (*metrics.Aggregator).Multiply
	}
	if finder.roots != nil {
		j.BeforeRound = finder.find
	}
	if m.PerSpan() {
		j.Unit = view.Spans
	}
	if overall.Store && !m.IsCompare() {
		if p := newMetricsPartials(j, x); p != nil {
			j.Partials, j.PartialKey, j.AddSplit = p, p.keyWith, p.addSplitTraces
		}
	}
	j.Days, j.AddDay = days, newSums(j).addDay
	if progress {
		j.points = newFinishedPoints(m.Steps(), m.Within())
		j.onProgress(ctx, func() error {
			j.mu.Lock()
			finished := j.points.finished()
			j.mu.Unlock()
			return answer(ctx, Counted{j.Total, finished, j.completeness(), s.Steps()})
		})
	}
	if err := j.Run(ctx); err != nil {
		return err
	}
	if err := x.addMissing(ctx); err != nil {
		return err
	}
	return answer(ctx, Counted{j.Total, nil, j.completenessOf(m.Within()), s.Steps()})
}

func observeMetrics(ctx context.Context, to *metrics.Aggregator, b *view.Batch) error {
	if b.Except != nil {
		return to.ObserveWithout(ctx, b.Spans, b.Traces, b.Except)
	}
	return to.Observe(ctx, b.Spans, b.Traces)
}

func pushDownMetrics(ctx context.Context, to *metrics.Aggregator, batches []view.Batch) (done bool, err error) {
	rows := make([]wire.Rows, len(batches))
	for n, b := range batches {
		rows[n] = wire.Rows{Only: b.Traces, Without: b.Except}
	}
	return to.ObserveRemote(ctx, view.SpansOf(batches), rows)
}

// metricsRollupNeeds is Job.RollupNeeds.
func metricsRollupNeeds(j *Job[*metrics.Aggregator], x *exemplarSearch, v view.View) snapshot.Needs {
	counter := j.Empty
	if j.Partials != nil {
		if own, ok := j.Partials.Begin(v); ok {
			counter = own
		}
	}
	n := snapshot.RollupNeeds(rollups.Operations, counter.RollupView())
	if counter.WantsExemplars() && !x.skips(v.Source) {
		n.AddTraces()
		n.Columns, n.Batches = j.Empty.Reads, 1
	}
	return n
}

// metricsFromRollup is Job.Rollup.
func metricsFromRollup(ctx context.Context, x *exemplarSearch, to *metrics.Aggregator, v view.View) (ok bool, err error) {
	stored, ok, err := v.Rollup().Rollup(ctx, rollups.Operations, to.RollupView())
	if ok && err == nil {
		ok, err = to.ObserveRollup(ctx, stored)
	}
	if !ok || err != nil || !to.WantsExemplars() || x.skips(v.Source) {
		return ok, err
	}
	return true, x.search(ctx, to, v)
}
