package stored

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
)

// FileName is the file of stored rules in an export and in Prometheus's API.
const FileName = "stored-rules.yaml"

// Group returns the name of an alert's group. Each alert has its own, because it has its own interval.
func (r *Rule) Group() string { return "alert " + r.Name }

// Parse returns the rule as the ruler evaluates it: one group with one rule, or one objective. Errors are of
// type *Error.
func (r *Rule) Parse(d rulefile.Defaults) (*rulefile.Set, error) {
	text, err := File([]*Rule{r})
	if err != nil {
		return nil, err
	}
	return parse(text, d)
}

// placeInFile matches what an error says about a file that the user has never seen.
var placeInFile = regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(FileName) + `:\d+: `)

func parse(text string, d rulefile.Defaults) (*rulefile.Set, error) {
	set, err := rulefile.Parse([]rulefile.File{{Name: FileName, Text: text}}, d)
	if err != nil {
		first, _, _ := strings.Cut(placeInFile.ReplaceAllString(err.Error(), ""), "\n")
		if rest, ok := strings.CutPrefix(first, "expr: "); ok {
			first = "query: " + rest
		}
		return nil, invalid("%s", first)
	}
	return set, nil
}

// File returns the text of a rule file with the given rules.
func File(rules []*Rule) (string, error) {
	var groups, objectives []*yaml.Node
	for _, r := range rules {
		if r.Alert == nil {
			objectives = append(objectives, r.objectiveNode())
			continue
		}
		g, err := r.groupNode()
		if err != nil {
			return "", err
		}
		groups = append(groups, g)
	}
	return encode(mapping(field{"groups", list(groups...)}, field{"objectives", list(objectives...)}))
}

// Values returns the alert's query without its condition, as a rule with the alert's interval.
func (a *Alert) Values() (*rulefile.Rule, error) {
	if err := promeval.CheckSize(a.Query); err != nil {
		return nil, err
	}
	text, err := encode(mapping(field{"groups", list(a.group("values", field{"alert", plain("values")}, field{"expr", quoted(a.Query)}))}))
	if err != nil {
		return nil, err
	}
	set, err := parse(text, rulefile.Defaults{})
	if err != nil {
		return nil, err
	}
	rule := set.Groups[0].Rules[0]
	if rule.PromQL != nil && a.Window != "" {
		return nil, invalid("window: only TraceQL has one; in PromQL write it in brackets, as in [5m]")
	}
	return rule, nil
}

func (a *Alert) group(name string, rule ...field) *yaml.Node {
	return mapping(field{"name", quoted(name)}, field{"interval", plain(cmp.Or(a.Window, "1m"))}, field{"rules", list(mapping(rule...))})
}

// expr adds the condition to the parsed query. Appending it to the text would go wrong after a comment, a
// hint, or an operator with lower precedence.
func (a *Alert) expr() (string, error) {
	rule, err := a.Values()
	if err != nil {
		return "", err
	}
	if e := rule.PromQL; e != nil {
		format := [2]string{"", ""}
		if e.Type() == parser.ValueTypeScalar {
			format = [2]string{"vector(", ")"}
		} else if _, binary := e.(*parser.BinaryExpr); binary {
			format = [2]string{"(", ")"}
		}
		return format[0] + e.String() + format[1] + " " + a.Op + " " + number(*a.Threshold), nil
	}
	keep := traceql.SecondStage{Func: traceql.KeepPoints, Op: traceql.OpGreater, Value: traceql.Value{Type: traceql.Float, F: *a.Threshold}}
	if a.Op == "<" {
		keep.Op = traceql.OpLess
	}
	switch m := rule.TraceQL.Metrics.(type) {
	case *traceql.MetricsPipeline:
		m.Second = append(m.Second, keep)
	case *traceql.MetricsOp:
		m.Second = append(m.Second, keep)
	default:
		return "", invalid("query: want a query that counts spans")
	}
	return rule.TraceQL.String(), nil
}

func (r *Rule) groupNode() (*yaml.Node, error) {
	expr, err := r.Alert.expr()
	if err != nil {
		return nil, err
	}
	annotations := asTemplates(r.Annotations)
	annotations["description"] = cmp.Or(annotations["description"], r.Alert.description())
	return r.Alert.group(r.Group(), field{"alert", quoted(r.Name)}, field{"expr", quoted(expr)}, field{"for", plain(r.Alert.For)},
		field{"environment", quoted(r.Environment)}, field{"requests", flag(r.Requests)}, field{"labels", texts(asTemplates(r.Labels))}, field{"annotations", texts(annotations)}), nil
}

// plainValue is a template for a value with four digits, or all of a larger one. humanize would write 0.2 as 200m.
const plainValue = `{{ if and (gt $value -1000.0) (lt $value 1000.0) }}{{ printf "%.4g" $value }}{{ else }}{{ printf "%.0f" $value }}{{ end }}`

// description returns a template that states the value and the threshold.
func (a *Alert) description() string {
	value, threshold := plainValue, strconv.FormatFloat(*a.Threshold, 'f', -1, 64)
	if show := map[string]string{"ratio": "humanizePercentage", "seconds": "humanizeDuration"}[a.Unit]; show != "" {
		value = "{{ $value | " + show + " }}"
		threshold = `{{ "` + number(*a.Threshold) + `" | ` + show + " }}"
	}
	unit := map[string]string{"rate": " per second"}[a.Unit]
	side := map[string]string{">": "above", "<": "below"}[a.Op]
	return "The value is " + value + unit + ", which is " + side + " " + threshold + unit + "."
}

// asTemplates returns templates that expand to the given texts.
func asTemplates(texts map[string]string) map[string]string {
	out := map[string]string{}
	for name, text := range texts {
		if out[name] = text; strings.Contains(text, "{{") {
			out[name] = "{{ " + strconv.Quote(text) + " }}"
		}
	}
	return out
}

func (r *Rule) objectiveNode() *yaml.Node {
	o := r.Objective
	var kinds []*yaml.Node
	for _, kind := range o.Kinds {
		kinds = append(kinds, quoted(kind))
	}
	var minCalls *yaml.Node
	if o.MinCalls != 0 {
		minCalls = plain(strconv.Itoa(o.MinCalls))
	}
	return mapping(field{"name", quoted(r.Name)}, field{"service", quoted(o.Service)}, field{"span_name", quoted(o.SpanName)},
		field{"normalized_operation", quoted(o.NormalizedOperation)}, field{"environment", quoted(r.Environment)}, field{"requests", flag(r.Requests)}, field{"kind", list(kinds...)},
		field{"target", plain(number(o.Target))}, field{"faster_than", quoted(o.FasterThan)}, field{"ignore_errors", flag(o.IgnoreErrors)}, field{"window", quoted(o.Window)},
		field{"min_calls", minCalls}, field{"labels", texts(r.Labels)}, field{"annotations", texts(r.Annotations)})
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// The following functions build YAML. They return nil for an empty value, and mapping leaves such fields out.

type field struct {
	key   string
	value *yaml.Node
}

func mapping(fields ...field) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, f := range fields {
		if f.value != nil {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: f.key}, f.value)
		}
	}
	return n
}

func list(items ...*yaml.Node) *yaml.Node {
	if items = slices.DeleteFunc(items, func(n *yaml.Node) bool { return n == nil }); len(items) == 0 {
		return nil
	}
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

func texts(m map[string]string) *yaml.Node {
	if len(m) == 0 {
		return nil
	}
	var fields []field
	for _, name := range slices.Sorted(maps.Keys(m)) {
		fields = append(fields, field{name, quoted(m[name])})
	}
	return mapping(fields...)
}

func flag(set bool) *yaml.Node {
	if !set {
		return nil
	}
	return plain("true")
}

// plain is for numbers and other values that this package has formatted.
func plain(text string) *yaml.Node {
	if text == "" {
		return nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
}

// quoted is for users' text. Single quotes keep queries readable, but only double quotes can escape characters.
func quoted(text string) *yaml.Node {
	n := plain(text)
	if n == nil {
		return nil
	}
	if n.Tag, n.Style = "!!str", yaml.SingleQuotedStyle; strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func encode(n *yaml.Node) (string, error) {
	var text strings.Builder
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	if err := cmp.Or(e.Encode(n), e.Close()); err != nil {
		return "", invalid("the rule cannot be written as YAML: %v", err)
	}
	return text.String(), nil
}
