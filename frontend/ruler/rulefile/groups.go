package rulefile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
)

// readGroup reads one group. first is the index, in the Set, of the file's first group.
func (r *reader) readGroup(n *yaml.Node, first int) {
	if len(r.set.Groups) == MaxRules {
		r.failf(n.Line, "a tenant has at most %d groups", MaxRules)
		return
	}
	g := &Group{Place: Place{r.file, n.Line}, Interval: r.defaults.Interval, Offset: r.defaults.Offset}
	var rules []*yaml.Node
	var common labels.Labels
	for _, e := range r.entries(n, "a group") {
		switch e.key {
		case "name":
			g.Name = r.text(e)
		case "interval":
			if g.Interval = cmp.Or(r.duration(e), g.Interval); g.Interval%time.Second != 0 || g.Interval > 24*time.Hour {
				r.failf(e.line, "interval: %s: want whole seconds, up to 1d", g.Interval)
			}
		case "query_offset":
			g.Offset = r.duration(e)
		case "limit":
			g.Limit = r.number(e)
		case "labels":
			common = r.labels(e, nil)
		case "rules":
			rules = r.list(e)
		default:
			r.unknown(e, "a group", "name, interval, query_offset, limit, labels, rules")
		}
	}
	if g.Name == "" {
		r.failf(n.Line, "the group has no name")
	} else if i := slices.IndexFunc(r.set.Groups[first:], func(o *Group) bool { return o.Name == g.Name }); i >= 0 {
		r.failf(n.Line, "there is a group %.80q in line %d already", g.Name, r.set.Groups[first+i].Line)
	}
	r.set.Groups = append(r.set.Groups, g)
	for _, item := range rules {
		if r.rules++; r.rules > MaxRules {
			r.failf(item.Line, "a tenant has at most %d rules", MaxRules)
			return
		}
		g.Rules = append(g.Rules, r.readRule(item, g, common))
	}
}

func (r *reader) readRule(n *yaml.Node, g *Group, common labels.Labels) *Rule {
	rule := &Rule{Place: Place{r.file, n.Line}, Group: g}
	entries := r.entries(n, "a rule")
	has := func(key string) bool { return slices.ContainsFunc(entries, func(e entry) bool { return e.key == key }) }
	rule.Alerting = has("alert")
	check := checkTemplate
	if !rule.Alerting {
		check = nil
	}
	for _, e := range entries {
		switch e.key {
		case "alert", "record":
			rule.Name = r.text(e)
		case "expr":
			r.readExpr(e, rule)
		case "labels":
			rule.Labels = r.labels(e, check)
		case "annotations":
			rule.Annotations = r.labels(e, check)
		case "for":
			rule.For = r.duration(e)
		case "keep_firing_for":
			rule.KeepFiringFor = r.duration(e)
		case "range":
			rule.Range = r.duration(e)
		case "environment":
			rule.Environment = r.environment(e)
		case "requests":
			rule.Requests = r.boolean(e)
		default:
			r.unknown(e, "a rule", "alert, record, expr, for, keep_firing_for, range, environment, requests, labels, annotations")
		}
	}
	switch {
	case rule.Name == "" || rule.Alerting == has("record"):
		r.failf(n.Line, "a rule has either alert or record, with a name")
	case !has("expr"):
		r.failf(n.Line, "rule %.80q has no expr", rule.Name)
	case rule.Range != 0 && rule.PromQL != nil:
		r.failf(n.Line, "rule %.80q: range is for TraceQL; in PromQL write it in brackets, as in [5m]", rule.Name)
	case rule.Requests && (rule.TraceQL != nil || !rule.Alerting):
		r.failf(n.Line, "rule %.80q: requests is for SLOs, and for alerts in PromQL; in TraceQL select spans by span:class", rule.Name)
	case rule.Alerting:
	case rule.For != 0 || rule.KeepFiringFor != 0 || !rule.Annotations.IsEmpty():
		r.failf(n.Line, "rule %.80q records: for, keep_firing_for and annotations are for alerts", rule.Name)
	case rule.Range != 0:
		r.failf(n.Line, "rule %.80q records a value for each interval of its group, and has no range: take several together in PromQL, with avg_over_time or sum_over_time", rule.Name)
	case rule.Environment != "":
		r.failf(n.Line, "rule %.80q records, and has no environment: select it in the query, with the label environment or with span:environment", rule.Name)
	case strings.ContainsAny(rule.Name, "{}"):
		r.failf(n.Line, "record: %.80q: want the name of a series, without braces; the query belongs in expr", rule.Name)
	case builtin(rule.Name):
		r.failf(n.Line, "record: Clew has series named %s already: choose another name", rule.Name)
	}
	if rule.TraceQL != nil {
		rule.Range = cmp.Or(rule.Range, g.Interval)
	}
	all := common.Map()
	rule.Labels.Range(func(l labels.Label) { all[l.Name] = l.Value })
	rule.Labels = labels.FromMap(all)
	key := fmt.Sprintf("%q %q %t %x", g.Name, rule.Name, rule.Alerting, labels.StableHash(rule.Labels))
	rule.Key = fmt.Sprint(key, " ", r.keys[key])
	r.keys[key]++
	return rule
}

// maxExpr bounds the text of a query.
const maxExpr = 64 << 10

func (r *reader) readExpr(e entry, rule *Rule) {
	before := len(r.errs)
	text := r.text(e)
	if rule.Expr = strings.TrimSpace(text); len(r.errs) > before {
		return
	}
	if rule.Expr == "" || len(text) > maxExpr {
		r.failf(e.line, "expr: want a query, of at most %d bytes", maxExpr)
		return
	}
	// Line numbers are known only in a literal block, because YAML folds the lines of other scalars.
	lineOf := func(n int) int {
		if e.value.Style&yaml.LiteralStyle != 0 {
			return e.value.Line + n
		}
		return e.line
	}
	expr, err := promeval.Parser.ParseExpr(text)
	if err == nil {
		if rule.PromQL = expr; expr.Type() != parser.ValueTypeVector && expr.Type() != parser.ValueTypeScalar {
			r.failf(e.line, "expr: gives a %s, and a rule needs an instant vector or a number", parser.DocumentedType(expr.Type()))
		}
		return
	}
	query, asTraceQL := traceql.Parse(text)
	var inPromQL parser.ParseErrors
	var inTraceQL *traceql.Error
	switch {
	case asTraceQL == nil && query.Metrics == nil:
		r.failf(e.line, "expr: this TraceQL finds traces, and a rule needs numbers: end it with | rate() or another function over time")
	case asTraceQL == nil && slices.ContainsFunc(Pipelines(query), func(p *traceql.MetricsPipeline) bool { return p.Compare != nil }):
		r.failf(e.line, "expr: compare() is not for rules")
	case asTraceQL == nil:
		rule.TraceQL = query
	case hasPipe(text) && errors.As(asTraceQL, &inTraceQL):
		r.failf(lineOf(inTraceQL.Line), "expr: TraceQL: %v", asTraceQL)
	case errors.As(err, &inPromQL) && len(inPromQL) > 0:
		at := min(max(int(inPromQL[0].PositionRange.Start), 0), len(text))
		r.failf(lineOf(1+strings.Count(strings.TrimRight(text[:at], "\n"), "\n")), "expr: PromQL: %v", err)
	default:
		r.failf(e.line, "expr: %v", err)
	}
}

// hasPipe reports whether text has a | outside of strings. Every TraceQL metrics query has one, and no
// PromQL query does.
func hasPipe(text string) bool {
	var quote byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote == 0 && c == '|':
			return true
		case quote == 0 && strings.IndexByte("\"'`", c) >= 0:
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0 && quote != '`' && c == '\\':
			i++
		}
	}
	return false
}

// Pipelines returns the pipelines of a metrics query, from left to right.
func Pipelines(q *traceql.Query) (out []*traceql.MetricsPipeline) {
	var walk func(traceql.MetricsExpr)
	walk = func(e traceql.MetricsExpr) {
		switch e := e.(type) {
		case *traceql.MetricsPipeline:
			out = append(out, e)
		case *traceql.MetricsOp:
			walk(e.L)
			walk(e.R)
		}
	}
	walk(q.Metrics)
	return out
}
