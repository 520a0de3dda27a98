package requests

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/querier/traceql"
)

const unitSeconds = "seconds"

// unit returns unitSeconds if the values of a query are durations, and "" if they are not or may not be. A duration
// times a number has no unit, because that is how people convert it.
func (q *parsedQuery) unit() string {
	if q.promQL != nil && promQLInSeconds(q.promQL) || q.traceQL != nil && traceQLInSeconds(q.traceQL.Metrics) {
		return unitSeconds
	}
	return ""
}

// bucketUnit is unit for the bounds of histogram_over_time().
func (q *parsedQuery) bucketUnit() string {
	if q.traceQL == nil {
		return ""
	}
	if p, ok := q.traceQL.Metrics.(*traceql.MetricsPipeline); ok && isDuration(p.Attr) {
		return unitSeconds
	}
	return ""
}

func isDuration(f *traceql.Field) bool {
	return f != nil && f.Intrinsic.Info().Type == traceql.Duration
}

func traceQLInSeconds(e traceql.MetricsExpr) bool {
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		return isDuration(e.Attr) && e.Func != traceql.HistogramOverTime && e.Func != traceql.CountDistinctOverTime
	case *traceql.MetricsOp:
		divisor, ok := e.R.(*traceql.MetricsPipeline)
		isMean := e.Op == traceql.OpDiv && ok && divisor.Func == traceql.CountOverTime
		return traceQLInSeconds(e.L) && (isMean || (e.Op == traceql.OpAdd || e.Op == traceql.OpSub) && traceQLInSeconds(e.R))
	}
	return false
}

// promQLInSeconds recognizes the quantiles and means of histograms of durations.
func promQLInSeconds(e parser.Expr) bool {
	switch e := e.(type) {
	case *parser.ParenExpr:
		return promQLInSeconds(e.Expr)
	case *parser.AggregateExpr:
		return slices.Contains([]parser.ItemType{parser.MIN, parser.MAX, parser.AVG, parser.TOPK, parser.BOTTOMK}, e.Op) && promQLInSeconds(e.Expr)
	case *parser.BinaryExpr:
		return e.Op.IsComparisonOperator() && !e.ReturnBool && promQLInSeconds(e.LHS)
	case *parser.Call:
		return (e.Func.Name == "histogram_quantile" || e.Func.Name == "histogram_avg") && readsSeconds(e)
	}
	return false
}

func readsSeconds(e parser.Node) bool {
	selector, ok := e.(*parser.VectorSelector)
	if !ok {
		return slices.ContainsFunc(parser.Children(e), readsSeconds)
	}
	name := strings.TrimSuffix(selector.Name, "_bucket")
	return strings.HasSuffix(name, "_seconds") || name == "traces_spanmetrics_latency"
}
