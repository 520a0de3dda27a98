package metrics

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
)

// evaluation computes the series of a query from its counts, a range of groups at a time. An operand with topk() needs
// all groups before its arithmetic can begin, so each such operand is a step, and the whole expression is the last.
type evaluation struct {
	query     *metricsQuery
	steps     []traceql.MetricsExpr // those that are left
	collector *timeseries.Collector // of steps[0]
	ranked    map[traceql.MetricsExpr][]*timeseries.Kept
	table     *table // gets the groups instead of the collector, if the request asks for one

	page     timeseries.Page // the result of the last step
	warnings []string
	distinct traceql.DistinctLimits
}

func newEvaluation(q *metricsQuery) *evaluation {
	e := &evaluation{query: q, ranked: map[traceql.MetricsExpr][]*timeseries.Kept{}}
	if r := q.request.Table; r != nil {
		e.table = &table{query: q, most: r.Rows}
	}
	e.addRankedOperands(q.expr)
	e.steps = append(e.steps, q.expr)
	e.beginStep()
	return e
}

func (e *evaluation) addRankedOperands(x traceql.MetricsExpr) {
	op, isOp := x.(*traceql.MetricsOp)
	if !isOp {
		return
	}
	for _, operand := range []traceql.MetricsExpr{op.L, op.R} {
		e.addRankedOperands(operand)
		if isRanked(operand) && isGrouped(operand) {
			e.steps = append(e.steps, operand)
		}
	}
}

func stagesOf(x traceql.MetricsExpr) []traceql.SecondStage {
	switch x := x.(type) {
	case *traceql.MetricsPipeline:
		return x.Second
	case *traceql.MetricsOp:
		return x.Second
	}
	return nil
}

// isRanked reports whether an expression ends with topk() or bottomk().
func isRanked(x traceql.MetricsExpr) bool {
	return slices.ContainsFunc(stagesOf(x), func(s traceql.SecondStage) bool { return s.Func != traceql.KeepPoints })
}

// isGrouped reports whether an expression has by(). Each of its series then belongs to a group.
func isGrouped(x traceql.MetricsExpr) bool {
	switch x := x.(type) {
	case *traceql.MetricsPipeline:
		return len(x.By) > 0
	case *traceql.MetricsOp:
		return isGrouped(x.L) || isGrouped(x.R)
	}
	return false
}

// addsUp reports whether the sum of an expression's points means something. That of maxima, quantiles, ratios or
// distinct values says mostly how often a group has spans.
func addsUp(x traceql.MetricsExpr) bool {
	switch x := x.(type) {
	case *traceql.MetricsPipeline:
		levels := []traceql.MetricsFunc{traceql.MinOverTime, traceql.MaxOverTime, traceql.AvgOverTime, traceql.QuantileOverTime, traceql.CountDistinctOverTime}
		return !slices.Contains(levels, x.Func)
	case *traceql.MetricsOp: // with a number, it is the same measure in another unit
		if _, ok := x.L.(*traceql.Literal); ok {
			return addsUp(x.R)
		}
		_, ok := x.R.(*traceql.Literal)
		return ok && addsUp(x.L)
	}
	return false
}

func (e *evaluation) beginStep() {
	const minBytes = 1 << 20
	limits := timeseries.Limits{Bytes: max(e.query.maxBytes*3/2, minBytes)}
	if len(e.steps) == 1 {
		limits.Series = e.query.maxSeries
		limits.After = e.query.after
		limits.ByPeak = !addsUp(e.steps[0])
	}
	e.collector = timeseries.NewCollector(stagesOf(e.steps[0]), e.query.steps.Points, limits)
}

// memoryUsed estimates the size of the series that the steps have kept.
func (e *evaluation) memoryUsed() (n int64) {
	if e.collector != nil {
		n = e.collector.MemoryUsed()
	}
	if e.table != nil {
		n += e.table.bytes
	}
	for _, series := range e.ranked {
		for _, s := range series {
			n += s.Bytes()
		}
	}
	return n
}

// add gives the current step the groups that m has counted.
func (e *evaluation) add(ctx context.Context, m *Aggregator) error {
	for t := range m.seriesCounters {
		t.distinctLimits(&e.distinct)
	}
	if e.table != nil {
		return e.table.add(ctx, m)
	}
	return e.each(ctx, m, e.steps[0], func(c *timeseries.Candidate) error { return e.collector.Add(ctx, c) })
}

func (e *evaluation) warn(text string) {
	if !slices.Contains(e.warnings, text) {
		e.warnings = append(e.warnings, text)
	}
}

// cut reports that the answer lacks series for want of memory. It returns an error if the request allows no such answer.
func (e *evaluation) cut(text string) error {
	text += "; " + howToShrink
	if !e.query.request.Partial {
		return &traceql.RequestError{Field: "q", Reason: text}
	}
	e.warn(text)
	return nil
}

// endStep finishes the current step, and begins the next if there is one.
func (e *evaluation) endStep(ctx context.Context) (err error) {
	if e.page, err = e.collector.Finish(ctx); err != nil {
		return err
	}
	e.ranked[e.steps[0]] = e.page.Series
	e.collector = nil
	e.steps = e.steps[1:]
	if len(e.steps) > 0 {
		e.beginStep()
	}
	if e.page.LacksMemory {
		return e.cut("the result has more series than fit into " + memoryBudget + ", so the least important are left out")
	}
	return nil
}

// endWith finishes all steps with the groups that m has counted.
func (e *evaluation) endWith(ctx context.Context, m *Aggregator) error {
	for len(e.steps) > 0 {
		if err := e.add(ctx, m); err != nil {
			return err
		}
		if err := e.endStep(ctx); err != nil {
			return err
		}
	}
	return nil
}

// answer returns the result of the last step.
func (e *evaluation) answer(ctx context.Context) (_ *traceql.MetricsAnswer, err error) {
	p := &e.page
	out := &traceql.MetricsAnswer{Next: p.Next}
	warnings := e.warnings
	if p.Next != nil {
		const format = "there are %d series, and only %d to %d are here, in the order of their size and traffic; " +
			"use topk() or fewer attributes in by()"
		warnings = slices.Insert(warnings, 0, fmt.Sprintf(format, p.All, p.Before+1, p.Before+len(p.Series)))
	}
	if e.table != nil {
		out.Table = e.table.answer()
	}
	out.Distinct = e.distinct
	out.Truncated = strings.Join(warnings, "; ")
	out.Series, err = timeseries.Answer(ctx, p.Series, e.query.steps, e.query.maxExemplars)
	return out, err
}

// each yields the series of an expression, before its stages, for the groups that m has counted.
func (e *evaluation) each(ctx context.Context, m *Aggregator, x traceql.MetricsExpr, yield func(*timeseries.Candidate) error) error {
	all := m.counted()
	if _, isOp := x.(*traceql.MetricsOp); !isOp || !isGrouped(x) {
		return e.eachIn(ctx, m, x, &all, yield)
	}
	// The operands of arithmetic have a value for every point, so they are built for a few groups at a time.
	width := (all.Last - all.First) / uint64(1+m.operandBytes()/max(m.query.maxBytes/8, 1))
	for some := all; ; some.First = some.Last + 1 {
		some.Last = some.First + min(width, all.Last-some.First)
		if err := e.eachIn(ctx, m, x, &some, yield); err != nil || some.Last == all.Last {
			return err
		}
	}
}

// operandBytes estimates the size of the series of all pipelines with by().
func (m *Aggregator) operandBytes() (n int64) {
	const labelBytes = 300
	for t := range m.seriesCounters {
		if len(t.By) > 0 {
			n += int64(t.rows()*max(len(t.Quantiles), 1)) * int64(labelBytes+8*t.points)
		}
	}
	return n
}

// eachIn is each for some groups.
func (e *evaluation) eachIn(ctx context.Context, m *Aggregator, x traceql.MetricsExpr, groups *traceql.GroupRange,
	yield func(*timeseries.Candidate) error) (err error) {
	var series []timeseries.Series
	switch x := x.(type) {
	case *traceql.MetricsPipeline:
		c := m.counts[slices.IndexFunc(m.query.pipelines, func(p *metricsPipeline) bool { return p.MetricsPipeline == x })]
		if t, ok := c.(*seriesCounter); ok {
			return t.eachSeries(ctx, groups, yield)
		}
		series, err = c.(*compare.Counter).Result(ctx)
	case *traceql.MetricsOp:
		series, err = timeseries.Calculate(ctx, x, func(x traceql.MetricsExpr) ([]timeseries.Series, error) {
			return e.operand(ctx, m, x, groups)
		})
	default:
		err = &traceql.RequestError{Field: "q", Reason: x.String() + " is not a metrics query"}
	}
	if err != nil {
		return err
	}
	return timeseries.Each(ctx, series, yield)
}

// operand returns the series of an expression, after its stages, for some groups.
func (e *evaluation) operand(ctx context.Context, m *Aggregator, x traceql.MetricsExpr, groups *traceql.GroupRange) (out []timeseries.Series, err error) {
	points := e.query.steps.Points
	if len(stagesOf(x)) == 0 {
		err = e.eachIn(ctx, m, x, groups, func(c *timeseries.Candidate) error {
			out = append(out, c.Series())
			return nil
		})
		return out, err
	}
	kept, isKnown := e.ranked[x]
	if !isKnown {
		k := timeseries.NewCollector(stagesOf(x), points, timeseries.Limits{})
		if err := e.eachIn(ctx, m, x, groups, func(c *timeseries.Candidate) error { return k.Add(ctx, c) }); err != nil {
			return nil, err
		}
		page, err := k.Finish(ctx)
		if err != nil {
			return nil, err
		}
		kept = page.Series
	}
	for _, one := range kept {
		if !isKnown || groups.Has(one.Group) {
			out = append(out, one.Series(make([]float64, points)))
		}
	}
	return out, ctx.Err()
}

// counted returns the groups whose counts all pipelines have.
func (m *Aggregator) counted() traceql.GroupRange {
	out := m.query.groups
	for t := range m.seriesCounters {
		out.Last = min(out.Last, t.groups.Last)
	}
	return out
}

// allGroups selects every group.
var allGroups = traceql.GroupRange{Last: math.MaxUint64}

// Answer returns the series counted so far, sorted by labels. It sets Truncated and Next if limits left some out. It
// lacks the groups that need further Passes. Counting can continue afterwards.
func (m *Aggregator) Answer(ctx context.Context) (*traceql.MetricsAnswer, error) {
	e := newEvaluation(m.query)
	if err := e.endWith(ctx, m); err != nil {
		return nil, err
	}
	return e.answer(ctx)
}
