package engine

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/trace"
)

// denseSeries is a series while it is computed: a value for each point. Those of an answer are
// traceql.Series.
type denseSeries struct {
	labels    []traceql.Attribute
	values    []float64 // by point; NaN: none
	exemplars []shownExemplar
}

// evaluate returns the series of an expression. next counts its pipelines.
func (m *Metrics) evaluate(ctx context.Context, e traceql.MetricsExpr, next *int) (series []denseSeries, err error) {
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		series, err = m.counts[*next].result(ctx)
		*next++
		if err != nil {
			return nil, err
		}
		return applyStages(ctx, e.Second, series)
	case *traceql.MetricsOp:
		if series, err = m.calculated(ctx, e, next); err != nil {
			return nil, err
		}
		return applyStages(ctx, e.Second, series)
	}
	return nil, &traceql.RequestError{Field: "q", Reason: e.String() + " is no metrics query"}
}

// calculated returns what an operation makes of its sides. One may be a number.
func (m *Metrics) calculated(ctx context.Context, e *traceql.MetricsOp, next *int) ([]denseSeries, error) {
	if v, ok := e.L.(*traceql.Literal); ok {
		right, err := m.evaluate(ctx, e.R, next)
		if err != nil {
			return nil, err
		}
		return right, changeValues(ctx, right, func(x float64) float64 { return calculate(e.Op, float(&v.Value), x) })
	}
	left, err := m.evaluate(ctx, e.L, next)
	if err != nil {
		return nil, err
	}
	if v, ok := e.R.(*traceql.Literal); ok {
		return left, changeValues(ctx, left, func(x float64) float64 { return calculate(e.Op, x, float(&v.Value)) })
	}
	right, err := m.evaluate(ctx, e.R, next)
	if err != nil {
		return nil, err
	}
	return joinSeries(ctx, e.Op, left, right)
}

// dropEmpty returns the series that have a point.
func dropEmpty(ctx context.Context, series []denseSeries) ([]denseSeries, error) {
	check, out := storage.NewCancelCheck(ctx), series[:0]
	for _, l := range series {
		if err := check.Step(passes(len(l.values))); err != nil {
			return nil, err
		}
		if len(l.values) == 0 || slices.ContainsFunc(l.values, func(v float64) bool { return v == v }) {
			out = append(out, l)
		}
	}
	clear(series[len(out):])
	return out, nil
}

// sortSeries puts series into the order of answers.
func sortSeries(ctx context.Context, series []denseSeries) error {
	return ctxsort.Func(ctx, series, func(a, b denseSeries) int { return compareLabels(a.labels, b.labels) })
}

// compareLabels goes by the first label that differs: by its name, then its value.
func compareLabels(a, b []traceql.Attribute) int {
	for i := range min(len(a), len(b)) {
		if c := strings.Compare(a[i].Name, b[i].Name); c != 0 {
			return c
		}
		if c := compareValues(a[i].Value, b[i].Value); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(a), len(b))
}

// compareValues orders values by type, then by size.
func compareValues(a, b traceql.Value) int {
	// Not cmp.Or, which would compare all: this is the inner loop of sorting.
	if a.Type != b.Type {
		return cmp.Compare(a.Type, b.Type)
	}
	if a.N != b.N {
		return cmp.Compare(a.N, b.N)
	}
	if c := cmp.Compare(a.F, b.F); c != 0 {
		return c
	}
	if c := strings.Compare(a.S, b.S); c != 0 || len(a.A)+len(b.A) == 0 {
		return c
	}
	return slices.CompareFunc(a.A, b.A, compareValues)
}

// answer turns sorted series into those of an answer.
func (q *metricsQuery) answer(ctx context.Context, series []denseSeries) ([]traceql.Series, error) {
	chosen, err := q.choose(ctx, series)
	if err != nil {
		return nil, err
	}
	check, out := storage.NewCancelCheck(ctx), make([]traceql.Series, len(series))
	for i, l := range series {
		if err := check.Step(1 + len(l.values)>>5); err != nil {
			return nil, err
		}
		out[i].Labels = l.labels
		for p, v := range l.values {
			if v == v {
				out[i].Points = append(out[i].Points, traceql.Point{Time: q.steps.Time(p), Value: v})
			}
		}
		for _, s := range chosen[i] {
			if s.from != nil {
				continue // its span could not be read
			}
			if math.IsNaN(s.value) {
				s.value = l.values[s.point]
			}
			out[i].Exemplars = append(out[i].Exemplars, traceql.Exemplar{
				Trace: s.trace, Span: s.span, Time: int64(s.start / uint64(time.Millisecond)), Value: s.value, Labels: withLabels(s.labels, l.labels),
			})
		}
	}
	return out, nil
}

// choose returns the exemplars that an answer has, by series and time. It takes the first one of
// each series, then the second ones, until there are as many as are wanted.
func (q *metricsQuery) choose(ctx context.Context, series []denseSeries) ([][]shownExemplar, error) {
	out := make([][]shownExemplar, len(series))
	if q.maxExemplars == 0 {
		return out, nil
	}
	check := storage.NewCancelCheck(ctx)
	for i, l := range series {
		if err := check.Step(1 + len(l.exemplars)); err != nil {
			return nil, err
		}
		seen := map[trace.ID]bool{}
		list := slices.Clone(l.exemplars)
		slices.SortFunc(list, func(a, b shownExemplar) int {
			return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.start, b.start))
		})
		series[i].exemplars = slices.DeleteFunc(list, func(s shownExemplar) bool {
			again := seen[s.trace]
			seen[s.trace] = true
			return again || math.IsNaN(l.values[s.point])
		})
	}
	var read []*exemplar
	for turn, more := 0, true; more && len(read) < q.maxExemplars; turn++ {
		more = false
		for i, l := range series {
			if turn < len(l.exemplars) && len(read) < q.maxExemplars {
				out[i] = append(out[i], l.exemplars[turn])
				read = append(read, l.exemplars[turn].exemplar)
				more = true
			}
		}
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b shownExemplar) int { return cmp.Compare(a.start, b.start) })
	}
	return out, readExemplars(ctx, byOrigin(read))
}
