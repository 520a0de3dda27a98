package promeval

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Series have an optional label, such as operation, only in a query that names it. All selectors of that
// query then have it, so that the two sides of an operator still match.

// namedLabels is the set of labels that a query names, among those whose presence depends on that.
type namedLabels map[string]bool

const spanNameLabel = "span_name"

var dependOnNaming = []string{spanNameLabel, promnames.LabelOperation, promnames.LabelNamespace, promnames.LabelClientNamespace, promnames.LabelServerNamespace, promnames.LabelEnvironment}

func (n namedLabels) addMatchers(matchers []*labels.Matcher) {
	for _, label := range dependOnNaming {
		n[label] = n[label] || names(matchers, label)
	}
}

// nameLabelsOf finds the labels that an expression names for the catalog's metrics. A label that the
// expression has set itself, or that it reads from a rule's series, does not count.
func (c *catalog) nameLabelsOf(expr parser.Expr) {
	c.named = namedLabels{}
	parser.Inspect(expr, func(node parser.Node, path []parser.Node) error {
		v, ok := node.(*parser.VectorSelector)
		if !ok || len(c.selectMetrics(v.LabelMatchers, nil)) == 0 {
			return nil
		}
		c.named.addMatchers(v.LabelMatchers)
		open := slices.DeleteFunc(slices.Clone(dependOnNaming), func(label string) bool { return c.named[label] })
		for _, outer := range slices.Backward(path) {
			read, written := labelsUsedBy(outer)
			open = slices.DeleteFunc(open, func(label string) bool {
				c.named[label] = slices.Contains(read, label)
				return c.named[label] || label == written
			})
		}
		return nil
	})
}

// labelsUsedBy returns the labels of its operands that an expression needs, and the label that it sets.
func labelsUsedBy(node parser.Node) (read []string, written string) {
	text := func(e parser.Expr) string {
		if s, ok := bare(e).(*parser.StringLiteral); ok {
			return s.Val
		}
		return ""
	}
	switch e := node.(type) {
	case *parser.AggregateExpr:
		if written = text(e.Param); !e.Without {
			read = slices.DeleteFunc(slices.Clone(e.Grouping), func(label string) bool { return label == written })
		}
	case *parser.BinaryExpr:
		if m := e.VectorMatching; m != nil && m.On {
			read = slices.Concat(m.MatchingLabels, m.Include)
		} else if m != nil {
			read = m.Include
		}
	case *parser.Call:
		switch e.Func.Name {
		case "label_replace":
			return []string{text(e.Args[3])}, text(e.Args[1])
		case "label_join":
			for _, arg := range e.Args[3:] {
				read = append(read, text(arg))
			}
			return read, text(e.Args[1])
		}
	}
	return read, written
}

// optionalLabels returns the optional labels of a subject, except those that are attribute labels.
func (c *catalog) optionalLabels(s rollups.Subject) []promnames.Label {
	return slices.DeleteFunc(slices.Clone(promnames.OptionalLabels(s)), func(l promnames.Label) bool {
		return s == rollups.Operations && slices.Contains(c.attributeNames, l.Name)
	})
}

// withOptional returns the labels that series have in this query, given those that they have by default.
// operation replaces span_name unless the query names both, because there may be a span name for each span.
func (c *catalog) withOptional(s rollups.Subject, usual []promnames.Label) []promnames.Label {
	all := slices.Clone(usual)
	for _, l := range c.optionalLabels(s) {
		if !c.named[l.Name] {
			continue
		}
		all = append(all, l)
		if l.Name == promnames.LabelOperation && !c.named[spanNameLabel] {
			all = slices.DeleteFunc(all, func(l promnames.Label) bool { return l.Name == spanNameLabel })
		}
	}
	return all
}

// labelsOfMetric returns the labels that a metric's series have in this query, without attributes and le.
func (c *catalog) labelsOfMetric(m *metric) []promnames.Label {
	switch {
	case !m.isOfModels():
		return c.withOptional(m.subject, m.fields)
	case c.named[promnames.LabelEnvironment]:
		return append(slices.Clip(m.fields), promnames.EnvironmentLabel)
	}
	return m.fields
}

// LabelsOf returns the built-in labels that the series of each subject have in a query, under Tempo's names.
func LabelsOf(expr parser.Expr, m *limits.Metrics) (all [rollups.Subjects][]promnames.Label) {
	c := catalogOf(m)
	c.nameLabelsOf(expr)
	for s := range rollups.Subject(rollups.Subjects) {
		all[s] = c.withOptional(s, promnames.Labels(s))
	}
	return all
}

// RequiredValues returns the values to which a selector restricts the built-in labels of spans and edges, by
// Tempo's names of the labels. A label that may have any value has no entry. It returns nil for other series.
func RequiredValues(matchers []*labels.Matcher, of *limits.Metrics) map[string][]string {
	c := catalogOf(of)
	c.named = namedLabels{}
	c.named.addMatchers(matchers)
	selected := c.selectMetrics(matchers, nil)
	if len(selected) == 0 || selected[0].isOfModels() {
		return nil
	}
	required := map[string][]string{}
	for _, m := range selected {
		for _, l := range c.labelsOfMetric(m) {
			name := l.Name
			if l.Field == rollups.ByService {
				name = namings[0].Service
			}
			if values := onlyValues(matchers, l.Name); values != nil {
				required[name] = values
			}
		}
	}
	return required
}

// ReadsEnvironments reports whether a query selects or groups spans by their environment. A label of that name
// that is an attribute, or that comes from a rule, does not count.
func ReadsEnvironments(expr parser.Expr, m *limits.Metrics) bool {
	c := catalogOf(m)
	c.nameLabelsOf(expr)
	return slices.ContainsFunc(parser.ExtractSelectors(expr), func(matchers []*labels.Matcher) bool {
		return slices.ContainsFunc(c.selectMetrics(matchers, nil), c.hasEnvironments)
	})
}

// hasEnvironments reports whether the series of a metric have the environment of their spans in this query.
func (c *catalog) hasEnvironments(m *metric) bool {
	return slices.ContainsFunc(c.labelsOfMetric(m), func(l promnames.Label) bool { return l.Field == rollups.ByEnvironment })
}
