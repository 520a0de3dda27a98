package metrics

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Finished returns the series at points where everything is counted, without exemplars:
// the last Answer has all of it, but for series that its limits leave out. Where a series
// is there or not depends on others, as with topk() and compare(), there are none before
// the last answer, for clients keep what they got. Counting can go on.
func (m *Aggregator) Finished(ctx context.Context, points storage.Bitmap) (*traceql.MetricsAnswer, error) {
	out := &traceql.MetricsAnswer{}
	if !points.Any() || m.query.after != nil || !pointsIndependent(m.query.expr) {
		return out, ctx.Err()
	}
	series, err := m.evaluate(ctx)
	if err != nil {
		return nil, err
	}
	check := storage.NewCancelCheck(ctx)
	for i := range series {
		l := &series[i]
		if err := check.Step(1 + scan.CheckSteps(len(l.Values))); err != nil {
			return nil, err
		}
		for p := range l.Values {
			if !points.Has(p) {
				l.Values[p] = math.NaN()
			}
		}
		l.Exemplars = nil
	}
	if series, err = timeseries.DropEmpty(ctx, series); err != nil {
		return nil, err
	}
	if err := timeseries.Sort(ctx, series); err != nil {
		return nil, err
	}
	out.Series, err = timeseries.Answer(ctx, series[:min(len(series), m.query.maxSeries)], m.query.steps, 0)
	return out, err
}

// AllPoints returns all points of the answer.
func (m *Aggregator) AllPoints() storage.Bitmap {
	out := storage.NewBitmap(m.query.steps.Points)
	out.SetRange(0, m.query.steps.Points)
	return out
}

// pointsIndependent reports whether each point of a series rests on the spans of that series alone.
func pointsIndependent(e traceql.MetricsExpr) bool {
	var second []traceql.SecondStage
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		if e.Compare != nil {
			return false
		}
		second = e.Second
	case *traceql.MetricsOp:
		_, left := e.L.(*traceql.Literal)
		_, right := e.R.(*traceql.Literal)
		if !left && !right || !left && !pointsIndependent(e.L) || !right && !pointsIndependent(e.R) {
			return false
		}
		second = e.Second
	}
	return !slices.ContainsFunc(second, func(s traceql.SecondStage) bool { return s.Func != traceql.KeepPoints })
}
