package ruler

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// These bound a chart. The points are enough for the hours of 30 days.
const maxChartPoints, maxChartSeries = 750, 10

// chartJSON has the values of an alerting rule or an SLO over time.
type chartJSON struct {
	// Start is the time of the first point, and Step the time between points, in milliseconds.
	Start int64 `json:"start"`
	Step  int64 `json:"step"`
	// Series are the values of an alerting rule before its comparison, those closest to firing first. For an
	// SLO there is one, the share of good calls in each step.
	Series []chartSeriesJSON `json:"series"`
	// Estimate is set if the values are quantiles from histograms.
	Estimate bool `json:"estimate,omitempty"`
	// OmittedSeries is the number of further series.
	OmittedSeries int `json:"omittedSeries,omitempty"`
	// Threshold is the target of an SLO, or the number with which a rule's query ends its comparison.
	Threshold *float64 `json:"threshold,omitempty"`
	// BudgetLeft is the share of the error budget of an SLO's current window that was left after each step.
	BudgetLeft []float64 `json:"budgetLeft,omitempty"`
	Warnings   []string  `json:"warnings,omitempty"`
}

type chartSeriesJSON struct {
	Labels map[string]string `json:"labels"`
	// Values has null for a point without a value.
	Values []*float64 `json:"values"`
}

// Chart returns the values of the objective or alerting rule with a name, from start or as far back as its limits
// allow. Rule files may repeat a name, so a query that is not empty selects the rule that has it.
func (a *WebAPI) Chart(ctx context.Context, id tenant.ID, name, query string, start time.Time) (any, error) {
	v, err := a.freshView(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, o := range v.objectives() {
		if o.Name == name && query == "" {
			return v.objectiveChart(o, start), nil
		}
	}
	for rule := range v.rules.Rules {
		if rule.Alerting && !v.limited && rule.Name == name && (query == "" || rule.Expr == query) {
			return a.previews.alertChart(ctx, id, rule, start)
		}
	}
	return nil, stored.Errorf(http.StatusNotFound, "no alerting rule or SLO named %.200q is evaluated: GET /api/clew/rules lists them", name)
}

// objectiveChart needs no query. It ends with the budget that the objective reports.
func (v *view) objectiveChart(o *rulefile.Objective, start time.Time) *chartJSON {
	out := &chartJSON{Step: time.Minute.Milliseconds(), Series: []chartSeriesJSON{}, Threshold: &o.Target}
	l := v.state.Ledgers[o.Key()]
	if l == nil || len(l.Slots) == 0 {
		return out
	}
	total := l.Count(l.To, o.Window)
	windowStart := rollups.Of(total.From)
	first, step := l.Steps(rollups.Of(later(start, total.From)), maxChartPoints)
	out.Start, out.Step = first.Time().UnixMilli(), int64(step)*time.Minute.Milliseconds()
	good := chartSeriesJSON{Labels: map[string]string{}, Values: []*float64{}}
	for from := first; from < l.To; from += step {
		calls, soFar := l.Between(from, from+step), l.Between(windowStart, from+step)
		good.Values = append(good.Values, finite(1-float64(calls.Bad()/calls.Calls)))
		out.BudgetLeft = append(out.BudgetLeft, o.BudgetLeft(objective.Count{Calls: total.Calls, Errors: soFar.Bad()}))
	}
	out.Series = append(out.Series, good)
	gap := v.reason(countGap(l, o.Window))
	if gap != "" {
		out.Warnings = []string{"the chart is incomplete: " + gap}
	}
	return out
}

// alertChart evaluates a rule without its comparison, over the spans that are stored now.
func (e *evaluator) alertChart(ctx context.Context, id tenant.ID, rule *rulefile.Rule, start time.Time) (*chartJSON, error) {
	values, err := splitThreshold(rule)
	if err != nil {
		return nil, err
	}
	step := values.rule.Group.Interval
	end := floor(time.Now().Add(-rule.Group.Offset), step)
	length := min(max(end.Sub(start), step), e.longestRead(id), (maxChartPoints-1)*step)
	points := 1 + int(length/step)
	first := end.Add(-time.Duration(points-1) * step)
	ctx, err = e.contextOf(ctx, rule)
	if err != nil {
		return nil, err
	}
	ctx, missing := withGaps(ctx)
	m, err := e.of(rule).over(ctx, id, values.rule, first, end)
	if err != nil {
		return nil, asRuleError(err)
	}
	slices.SortStableFunc(m, values.closerToFiring)
	out := &chartJSON{Start: first.UnixMilli(), Step: step.Milliseconds(), Series: []chartSeriesJSON{}, OmittedSeries: max(0, len(m)-maxChartSeries), Threshold: values.threshold}
	out.Estimate = hasQuantiles(rule.Expr)
	for _, s := range m[:len(m)-out.OmittedSeries] {
		series := chartSeriesJSON{Labels: s.Metric.Map(), Values: make([]*float64, points)}
		delete(series.Labels, model.MetricNameLabel)
		for _, p := range s.Floats {
			if p.T >= out.Start && p.T <= end.UnixMilli() {
				series.Values[(p.T-out.Start)/out.Step] = finite(p.F)
			}
		}
		out.Series = append(out.Series, series)
	}
	if missing.String() != "" {
		out.Warnings = append(out.Warnings, "the chart is incomplete: "+missing.String())
	}
	if omitted := missing.omitted(); omitted != "" {
		out.Warnings = append(out.Warnings, omitted)
	}
	return out, nil
}

// ruleValues is an alerting rule without the comparison at the end of its query.
type ruleValues struct {
	rule      *rulefile.Rule
	threshold *float64 // nil if the query does not end with a comparison to a number
	below     bool     // low values fire
}

func splitThreshold(rule *rulefile.Rule) (ruleValues, error) {
	own, group := *rule, *rule.Group
	own.Group, own.Labels = &group, labels.EmptyLabels()
	out := ruleValues{rule: &own}
	if rule.PromQL != nil {
		out.splitPromQL()
		return out, nil
	}
	group.Interval = rule.Range // each point of a TraceQL range query covers one step
	err := out.splitTraceQL()
	return out, err
}

func (r *ruleValues) splitPromQL() {
	comparison, ok := r.rule.PromQL.(*parser.BinaryExpr)
	if !ok || !comparison.Op.IsComparisonOperator() || comparison.ReturnBool {
		return
	}
	number, ok := comparison.RHS.(*parser.NumberLiteral)
	if !ok {
		return
	}
	r.rule.PromQL, r.rule.Expr = comparison.LHS, comparison.LHS.String()
	r.threshold, r.below = finite(number.Val), comparison.Op == parser.LSS || comparison.Op == parser.LTE
}

func (r *ruleValues) splitTraceQL() error {
	q, err := traceql.Parse(r.rule.Expr) // a copy, since the parsed query is shared
	if err != nil {
		return err
	}
	stages := new([]traceql.SecondStage)
	switch m := q.Metrics.(type) {
	case *traceql.MetricsPipeline:
		stages = &m.Second
	case *traceql.MetricsOp:
		stages = &m.Second
	}
	n := len(*stages)
	if n == 0 || (*stages)[n-1].Func != traceql.KeepPoints {
		return nil
	}
	last := (*stages)[n-1]
	*stages = slices.Delete(*stages, n-1, n)
	r.rule.TraceQL, r.rule.Expr = q, q.String()
	limit := datum.Float(&last.Value)
	if last.Value.Type == traceql.Duration {
		limit /= float64(time.Second)
	}
	r.threshold, r.below = finite(limit), last.Op == traceql.OpLess || last.Op == traceql.OpLessEqual
	return nil
}

// closerToFiring orders series by their latest points: the newest first, and then the most extreme.
func (r *ruleValues) closerToFiring(a, b promql.Series) int {
	p, q := a.Floats[len(a.Floats)-1], b.Floats[len(b.Floats)-1]
	if r.below {
		p.F, q.F = -p.F, -q.F
	}
	return cmp.Or(cmp.Compare(q.T, p.T), cmp.Compare(q.F, p.F))
}
