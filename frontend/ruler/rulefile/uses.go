package rulefile

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Names of the ruler's built-in series.
const (
	MetricAlerts     = "ALERTS"
	MetricBudgetLeft = "traces_objective_budget_left_ratio"
	MetricBurnRate   = "traces_objective_burn_rate"
)

// maxDepth limits the length of a chain of rules that use each other, because a query evaluates the whole
// chain.
const maxDepth = 8

func builtin(name string) bool {
	return promeval.IsOwn(name) || name == MetricAlerts || name == MetricBudgetLeft || name == MetricBurnRate
}

// Recording returns the recording rules whose series may match a selector. A selector without a matcher on
// the metric name matches no rule.
func (s *Set) Recording(matchers []*labels.Matcher) (out []*Rule) {
	for rule := range s.Rules {
		if !rule.Alerting && Named(matchers, rule.Name) && rule.MayMatch(matchers) {
			out = append(out, rule)
		}
	}
	return out
}

// Rules yields the rules of all groups, in the order of the files.
func (s *Set) Rules(yield func(*Rule) bool) {
	for _, g := range s.Groups {
		for _, rule := range g.Rules {
			if !yield(rule) {
				return
			}
		}
	}
}

// MayMatch reports whether the labels that a recording rule sets are compatible with a selector.
func (r *Rule) MayMatch(matchers []*labels.Matcher) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return r.Labels.Has(m.Name) && !m.Matches(r.Labels.Get(m.Name)) })
}

// ReadsEnvironments reports whether the query of a rule names the environment of spans.
func (r *Rule) ReadsEnvironments(m *limits.Metrics) bool {
	if r.TraceQL != nil {
		return traceql.Uses(r.TraceQL, traceql.SpanEnvironment)
	}
	return promeval.ReadsEnvironments(r.PromQL, m)
}

// Named reports whether a selector has matchers on the metric name, and name satisfies them.
func Named(matchers []*labels.Matcher, name string) (named bool) {
	for _, m := range matchers {
		if m.Name == model.MetricNameLabel {
			if named = m.Matches(name); !named {
				break
			}
		}
	}
	return named
}

// Uses returns the recording rules whose series a rule may read.
func (s *Set) Uses(rule *Rule) (out []*Rule) {
	if rule.PromQL != nil {
		for _, selector := range parser.ExtractSelectors(rule.PromQL) {
			out = append(out, s.Recording(selector)...)
		}
	}
	return out
}

// PageAgain is the annotation that has a rule's alerts sent although they repeat those of incidents.
const PageAgain = "page_again"

// RepeatsIncidents reports whether incidents make an alerting rule fire, and it lacks the annotation PageAgain. A rule
// that they only hold back, with unless or absent, repeats nothing.
func (s *Set) RepeatsIncidents(rule *Rule) bool {
	if rule.PromQL == nil || rule.Annotations.Get(PageAgain) == "true" {
		return false
	}
	return s.hasIncidents(rule.PromQL, map[*Rule]bool{})
}

// hasIncidents reports whether incidents add series to an expression. seen has the recording rules that were searched.
func (s *Set) hasIncidents(node parser.Node, seen map[*Rule]bool) bool {
	switch e := node.(type) {
	case *parser.BinaryExpr:
		if e.Op == parser.LUNLESS {
			return s.hasIncidents(e.LHS, seen)
		}
	case *parser.Call:
		if strings.HasPrefix(e.Func.Name, "absent") {
			return false
		}
	case *parser.VectorSelector:
		isBuiltIn := promeval.NamesEvents(e.LabelMatchers, promeval.MetricIncident)
		for _, used := range s.Recording(e.LabelMatchers) {
			isBuiltIn = isBuiltIn && used.Name != promeval.MetricIncident
			isNew := !seen[used] && used.PromQL != nil
			seen[used] = true
			if isNew && s.hasIncidents(used.PromQL, seen) {
				return true
			}
		}
		return isBuiltIn
	}
	return slices.ContainsFunc(parser.Children(node), func(child parser.Node) bool { return s.hasIncidents(child, seen) })
}

// checkUses refuses rules that use themselves.
func (r *reader) checkUses() {
	const onPath = -1
	depths := map[*Rule]int{}
	var depth func(*Rule, []string) int
	depth = func(rule *Rule, path []string) int {
		path = append(path, rule.Name)
		if d, seen := depths[rule]; seen {
			if d == onPath {
				r.failAt(rule.Place, "rule %.80q uses itself (%.400s): recorded series are computed when they are read, so a rule cannot depend on its own earlier values", rule.Name, strings.Join(path, " uses "))
			}
			return d
		}
		depths[rule] = onPath
		d := 0
		for _, used := range r.set.Uses(rule) {
			d = max(d, depth(used, path)+1)
		}
		if depths[rule] = d; d == maxDepth+1 {
			r.failAt(rule.Place, "rule %.80q ends a chain of more than %d rules that use each other", rule.Name, maxDepth)
		}
		return d
	}
	for rule := range r.set.Rules {
		depth(rule, nil)
	}
}
