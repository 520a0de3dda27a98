package metrics

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/engine/timeseries"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// Finished returns an interim answer with only the given points, whose counts must be final. It has no
// exemplars. The final Answer contains all of it, except series that exceed its limits. Clients keep what
// they have received, so the interim answer is empty if the presence of a series depends on other series,
// as with topk() and compare(). Counting can continue afterwards.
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

// AllPoints returns the set of all points.
func (m *Aggregator) AllPoints() storage.Bitmap {
	out := storage.NewBitmap(m.query.steps.Points)
	out.SetRange(0, m.query.steps.Points)
	return out
}

// pointsIndependent reports whether each point of a series depends only on the spans of that series.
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
