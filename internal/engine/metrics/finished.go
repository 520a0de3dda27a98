package metrics

import (
	"context"
	"math"

	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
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
	e := newEvaluation(m.query)
	err := e.each(ctx, m, m.query.expr, func(c *timeseries.Candidate) error {
		for p := range c.Values {
			if !points.Has(p) {
				c.Values[p] = math.NaN()
			}
		}
		return e.collector.Add(ctx, c)
	})
	if err != nil {
		return nil, err
	}
	page, err := e.collector.Finish(ctx)
	if err != nil {
		return nil, err
	}
	out.Series, err = timeseries.Answer(ctx, page.Series, m.query.steps, 0)
	return out, err
}

// AllPoints returns the set of all points.
func (m *Aggregator) AllPoints() storage.Bitmap {
	return storage.FullBitmap(m.query.steps.Points)
}

// pointsIndependent reports whether each point of a series depends only on the spans of that series.
func pointsIndependent(e traceql.MetricsExpr) bool {
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		if e.Compare != nil {
			return false
		}
	case *traceql.MetricsOp:
		_, left := e.L.(*traceql.Literal)
		_, right := e.R.(*traceql.Literal)
		if !left && !right || !left && !pointsIndependent(e.L) || !right && !pointsIndependent(e.R) {
			return false
		}
	}
	return !isRanked(e)
}
