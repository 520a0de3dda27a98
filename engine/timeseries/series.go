// Package timeseries turns the counted series of a TraceQL metrics query into its answer. It evaluates
// arithmetic between series, topk(), bottomk() and comparisons, sorts and pages the series, and chooses
// their exemplars. It does not count spans.
package timeseries

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// Series is a series during evaluation, with a value for every point. Answer converts it to a
// traceql.Series.
type Series struct {
	Labels    []traceql.Attribute
	Values    []float64 // by point; NaN means no value
	Exemplars []exemplars.Candidate
}

// Evaluate returns the series of an expression. It calls next for the counted series of each pipeline,
// from left to right.
func Evaluate(ctx context.Context, e traceql.MetricsExpr, next func() ([]Series, error)) (series []Series, err error) {
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		series, err = next()
		if err != nil {
			return nil, err
		}
		return applyStages(ctx, e.Second, series)
	case *traceql.MetricsOp:
		if series, err = calculated(ctx, e, next); err != nil {
			return nil, err
		}
		return applyStages(ctx, e.Second, series)
	}
	return nil, &traceql.RequestError{Field: "q", Reason: e.String() + " is not a metrics query"}
}

// calculated evaluates a binary operation. One operand may be a number.
func calculated(ctx context.Context, e *traceql.MetricsOp, next func() ([]Series, error)) ([]Series, error) {
	if v, ok := e.L.(*traceql.Literal); ok {
		right, err := Evaluate(ctx, e.R, next)
		if err != nil {
			return nil, err
		}
		return right, changeValues(ctx, right, func(x float64) float64 { return calculate(e.Op, datum.Float(&v.Value), x) })
	}
	left, err := Evaluate(ctx, e.L, next)
	if err != nil {
		return nil, err
	}
	if v, ok := e.R.(*traceql.Literal); ok {
		return left, changeValues(ctx, left, func(x float64) float64 { return calculate(e.Op, x, datum.Float(&v.Value)) })
	}
	right, err := Evaluate(ctx, e.R, next)
	if err != nil {
		return nil, err
	}
	return joinSeries(ctx, e.Op, left, right)
}

// DropEmpty removes the series whose values are all NaN.
func DropEmpty(ctx context.Context, series []Series) ([]Series, error) {
	check, out := storage.NewCancelCheck(ctx), series[:0]
	for _, l := range series {
		if err := check.Step(scan.CheckSteps(len(l.Values))); err != nil {
			return nil, err
		}
		if len(l.Values) == 0 || slices.ContainsFunc(l.Values, func(v float64) bool { return v == v }) {
			out = append(out, l)
		}
	}
	clear(series[len(out):])
	return out, nil
}

// Sort sorts series by their labels, which is the order of answers.
func Sort(ctx context.Context, series []Series) error {
	return ctxsort.Func(ctx, series, func(a, b Series) int { return CompareLabels(a.Labels, b.Labels) })
}

// CompareLabels orders label sets by the first label that differs: by its name, then by its value.
func CompareLabels(a, b []traceql.Attribute) int {
	for i := range min(len(a), len(b)) {
		if c := strings.Compare(a[i].Name, b[i].Name); c != 0 {
			return c
		}
		if c := datum.Order(a[i].Value, b[i].Value); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(a), len(b))
}
