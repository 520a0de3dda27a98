package ruler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// over returns the series of a recording rule at the multiples of its interval from first to last.
func (e *evaluator) over(ctx context.Context, id tenant.ID, rule *rulefile.Rule, first, last time.Time) (promql.Matrix, error) {
	m, err := e.evaluations(ctx, id, rule, first, last)
	if err != nil {
		return nil, err
	}
	return withRuleLabels(rule, m)
}

// evaluations returns the results of a rule's query at those times. Each sample is what a single evaluation at its time
// gives, although one range query usually computes them all.
func (e *evaluator) evaluations(ctx context.Context, id tenant.ID, rule *rulefile.Rule, first, last time.Time) (promql.Matrix, error) {
	switch {
	case first.Equal(last) || isStepwise(rule):
		return e.stepByStep(ctx, id, rule, first, last)
	case rule.TraceQL != nil:
		return e.traceQLRange(ctx, id, rule, first, last)
	}
	return e.promQLRange(ctx, id, rule, first, last)
}

// isStepwise reports whether each evaluation of a rule needs a query of its own.
func isStepwise(rule *rulefile.Rule) bool {
	if rule.PromQL != nil {
		return usesQueryBounds(rule.PromQL)
	}
	return rule.Range != rule.Group.Interval
}

// usesQueryBounds reports whether an expression has @ start() or @ end(). In a rule both mean the time of the
// evaluation, but in a range query they mean the ends of the range.
func usesQueryBounds(expr parser.Expr) (uses bool) {
	parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.VectorSelector:
			uses = uses || n.StartOrEnd != 0
		case *parser.SubqueryExpr:
			uses = uses || n.StartOrEnd != 0
		}
		return nil
	})
	return uses
}

func (e *evaluator) stepByStep(ctx context.Context, id tenant.ID, rule *rulefile.Rule, first, last time.Time) (m promql.Matrix, err error) {
	index, samples := map[string]int{}, 0
	for at := first; !at.After(last); at = at.Add(rule.Group.Interval) {
		v, err := e.at(ctx, id, rule, at)
		if err != nil {
			return nil, err
		}
		if samples += len(v); samples > e.ruler.o.PromQL.MaxSamples {
			return nil, e.tooManySamples()
		}
		for _, s := range v {
			key := s.Metric.String()
			if _, seen := index[key]; !seen {
				index[key], m = len(m), append(m, promql.Series{Metric: s.Metric})
			}
			series := &m[index[key]]
			series.Floats = append(series.Floats, promql.FPoint{T: s.T, F: s.F})
		}
	}
	return m, nil
}

func (e *evaluator) promQLRange(ctx context.Context, id tenant.ID, rule *rulefile.Rule, first, last time.Time) (promql.Matrix, error) {
	res, err := e.engine.Range(withinRule(ctx, rule), id, rule.Expr, first, last, rule.Group.Interval)
	if err != nil {
		return nil, err
	}
	recordGap(ctx, describeGap(&res.Completeness))
	recordOmission(ctx, res.Omission)
	m, _ := res.Value.(promql.Matrix)
	if slices.ContainsFunc(m, func(s promql.Series) bool { return len(s.Histograms) > 0 }) {
		return nil, errHistogram
	}
	return m, nil
}

// traceQLRange drops the zeros that a TraceQL range query fills in for a group that has spans only at other
// steps. A single evaluation does not have that group, so they go before any comparison or arithmetic.
func (e *evaluator) traceQLRange(ctx context.Context, id tenant.ID, rule *rulefile.Rule, first, last time.Time) (promql.Matrix, error) {
	query, err := traceql.Parse(rule.Expr) // a copy, since rule.TraceQL is shared
	if err != nil {
		return nil, err
	}
	for _, p := range rulefile.Pipelines(query) {
		counts := p.Func == traceql.Rate || p.Func == traceql.CountOverTime || p.Func == traceql.CountDistinctOverTime
		if p.Func == traceql.HistogramOverTime || len(p.By) > 0 && counts {
			p.Second = slices.Insert(p.Second, 0, traceql.SecondStage{Func: traceql.KeepPoints, Op: traceql.OpGreater, Value: traceql.Value{Type: traceql.Int}})
		}
	}
	return e.traceQL(ctx, id, &traceql.MetricsRequest{Query: query, Start: uint64(first.UnixNano()), End: uint64(last.UnixNano()), Step: uint64(rule.Group.Interval)})
}

// withRuleLabels gives series the name and labels of a rule. Series that then have the same labels become one,
// which is an error only if they have a sample at the same time.
func withRuleLabels(rule *rulefile.Rule, m promql.Matrix) (out promql.Matrix, err error) {
	index := map[string]int{}
	for _, s := range m {
		if err := rename(rule, 1, func(int) *labels.Labels { return &s.Metric }); err != nil {
			return nil, err
		}
		key := s.Metric.String()
		if i, seen := index[key]; seen {
			out[i].Floats = append(out[i].Floats, s.Floats...)
			continue
		}
		s.Floats = slices.Clip(s.Floats)
		index[key], out = len(out), append(out, s)
	}
	for _, s := range out {
		slices.SortFunc(s.Floats, func(a, b promql.FPoint) int { return cmp.Compare(a.T, b.T) })
		for i := 1; i < len(s.Floats); i++ {
			if s.Floats[i].T == s.Floats[i-1].T {
				return nil, fmt.Errorf("%w: %.200s", errSameLabels, s.Metric)
			}
		}
	}
	return out, nil
}
