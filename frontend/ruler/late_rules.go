package ruler

import (
	"fmt"
	"hash/fnv"
	"time"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/late"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	enginemetrics "github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// stateBound is late.Rule.Bound for the series of objectives and alerts, which are kept for only an hour.
const stateBound = objective.History - 2*lookback

// watchedRule is an alerting rule whose results depend on spans.
type watchedRule struct {
	late.Rule
	// rule has Step as its interval.
	rule *rulefile.Rule
	// texts has its query and those of the rules that it uses.
	texts                       string
	readsSpans, readsObjectives bool
}

// watchedRules returns those of a tenant, by key.
func watchedRules(set *rulefile.Set, metrics *limits.Metrics) map[string]*watchedRule {
	all := map[string]*watchedRule{}
	for rule := range set.Rules {
		if !rule.Alerting {
			continue
		}
		own, group := *rule, *rule.Group
		if own.Group = &group; rule.PromQL != nil {
			group.Interval = max(group.Interval, time.Minute) // within a minute, its values depend on when it is asked
		}
		w := &watchedRule{rule: &own, Step: group.Interval, Offset: group.Offset, Bound: late.Bound, For: rule.For}
		w.Reach = w.gather(set, rule, map[*rulefile.Rule]time.Duration{})
		w.Relates = w.Relates || hintsOf(set, rule, metrics, false).edges
		w.Exceeds = thresholdOf(rule)
		if w.readsSpans || w.readsObjectives {
			all[rule.Key] = w
		}
	}
	return all
}

// gather notes what a rule reads, and returns how far back. reaches has that for the rules that it has seen.
func (w *watchedRule) gather(set *rulefile.Set, rule *rulefile.Rule, reaches map[*rulefile.Rule]time.Duration) (reach time.Duration) {
	if known, seen := reaches[rule]; seen {
		return known
	}
	defer func() { reaches[rule] = reach }()
	w.texts += fmt.Sprintf("%q %q %v %v %t", rule.Expr, rule.Environment, rule.Range, rule.Group.Interval, rule.Requests)
	if rule.TraceQL != nil {
		m, err := enginemetrics.New(&traceql.MetricsRequest{Query: rule.TraceQL, Instant: true, End: 1}, enginemetrics.Options{})
		w.Relates = w.Relates || err != nil || !m.PerSpan()
		w.readsSpans = true
		return rule.Range
	}
	parser.Inspect(rule.PromQL, func(n parser.Node, path []parser.Node) error {
		v, ok := n.(*parser.VectorSelector)
		if !ok {
			return nil
		}
		var own time.Duration
		recording := set.Recording(v.LabelMatchers)
		for _, used := range recording {
			w.texts += used.Labels.String()
			own = max(own, w.gather(set, used, reaches)+used.Group.Interval)
		}
		named := func(name string) bool { return rulefile.Named(v.LabelMatchers, name) }
		switch {
		case len(recording) > 0:
		case named(rulefile.MetricBurnRate) || named(rulefile.MetricBudgetLeft):
			w.readsObjectives = true
			w.Bound = stateBound
			own = objective.History
		case named(rulefile.MetricAlerts):
			w.Bound = stateBound
		case !named(promeval.MetricIncident) && !named(promeval.MetricDeployment):
			w.readsSpans = true
			own = time.Minute // a range is rounded
		}
		reach = max(reach, own+v.OriginalOffset+rangesAround(path))
		return nil
	})
	return reach
}

// rangesAround returns how far back the expressions around a selector evaluate it.
func rangesAround(path []parser.Node) (sum time.Duration) {
	for _, n := range path {
		switch n := n.(type) {
		case *parser.MatrixSelector:
			sum += n.Range
		case *parser.SubqueryExpr:
			sum += n.Range + n.OriginalOffset
		}
	}
	return sum
}

// query returns the value for late.Record.Query.
func (w *watchedRule) query(of *limits.Limits) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %s %t %q %q", w.texts, of.Derived().ID(), of.Metrics.Weighted, of.Metrics.Roles, of.Metrics.Outcomes)
	return h.Sum64()
}

// thresholdOf returns the value for late.Rule.Exceeds.
func thresholdOf(rule *rulefile.Rule) func(float64) bool {
	if rule.PromQL != nil {
		return thresholdOfPromQL(rule.PromQL)
	}
	var stages []traceql.SecondStage
	switch m := rule.TraceQL.Metrics.(type) {
	case *traceql.MetricsPipeline:
		stages = m.Second
	case *traceql.MetricsOp:
		stages = m.Second
	}
	for _, s := range stages {
		if s.Func == traceql.KeepPoints && (s.Op == traceql.OpGreater || s.Op == traceql.OpGreaterEqual) {
			return above(numberOf(s.Value), s.Op == traceql.OpGreaterEqual)
		}
	}
	return nil
}

// numberOf returns a value as the points of a series have it.
func numberOf(v traceql.Value) float64 {
	switch v.Type {
	case traceql.Float:
		return v.F
	case traceql.Duration:
		return time.Duration(v.N).Seconds()
	}
	return float64(v.N)
}

func thresholdOfPromQL(e parser.Expr) func(float64) bool {
	switch e := e.(type) {
	case *parser.ParenExpr:
		return thresholdOfPromQL(e.Expr)
	case *parser.BinaryExpr:
		if e.Op == parser.LAND || e.Op == parser.LUNLESS {
			return thresholdOfPromQL(e.LHS)
		}
		if limit, ok := e.RHS.(*parser.NumberLiteral); ok && (e.Op == parser.GTR || e.Op == parser.GTE) {
			return above(limit.Val, e.Op == parser.GTE)
		}
	}
	return nil
}

func above(threshold float64, orEqual bool) func(float64) bool {
	return func(v float64) bool { return v > threshold || orEqual && v == threshold }
}
