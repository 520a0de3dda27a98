package ruler

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// A rule on a name that an earlier release gave an operation or a peer would watch nothing. This file spells such a rule
// anew. migrate.go stores the result for stored rules, and a rule in a file has it in an error.

const (
	spanNameLabel = "span_name"
	// usualExecution is the commonest of the former operations of GraphQL.
	usualExecution = "graphql.execute"
)

// serviceOperation has the service "" for all services.
type serviceOperation struct{ service, operation string }

// successors has, for names that may be former ones, the calls of each operation whose spans had the name. That may
// be the name itself. It is nil without a look at the spans.
type successors map[serviceOperation]map[string]float64

// written returns the names in a test. People seldom escape their dots in a regular expression. One such as graphql.*
// counts as naming usualExecution, unless it excludes: then it may be meant for the steps of a query.
func (t nameTest) written() []string {
	if len(t.spelled) > 0 {
		return slices.Sorted(slices.Values(t.spelled))
	}
	names := strings.Split(strings.ReplaceAll(t.text, `\`, ""), "|")
	if !t.excludes && strings.Contains(t.text, "graphql") && t.matches(usualExecution) && !slices.Contains(names, usualExecution) {
		names = append(names, usualExecution)
	}
	return names
}

// formerName returns the zero value unless a name is a former one, and the test misses what has become of it.
func (t nameTest) formerName(name string) derived.FormerName {
	former := derived.FormerPeer(name)
	if t.label == promnames.LabelOperation {
		former = derived.FormerOperation(name)
	}
	if !t.matches(name) || former.Sample != "" && t.matches(former.Sample) {
		return derived.FormerName{}
	}
	return former
}

// respell returns the matcher that replaces that of a test, or nil. hasSpanNames says that its series have those too.
func (s successors) respell(t nameTest, hasSpanNames bool) *labels.Matcher {
	var alternatives []string
	if len(t.spelled) == 0 {
		alternatives = []string{t.text}
	}
	isChanged := false
	for _, name := range t.written() {
		former := t.formerName(name)
		var present []string
		if t.label == promnames.LabelOperation {
			present = slices.Sorted(maps.Keys(s[serviceOperation{"", name}]))
		}
		missesCalls := slices.ContainsFunc(present, func(operation string) bool { return !t.matches(operation) })
		switch {
		case hasSpanNames && len(t.spelled) == 1 && (former.IsSpanName || missesCalls && derived.IsPoorName(name)):
			return labels.MustNewMatcher(t.matcher.Type, spanNameLabel, t.text)
		case former.Pattern != "":
			alternatives = append(alternatives, former.Pattern)
			isChanged = true
		case missesCalls:
			for _, operation := range present {
				alternatives = append(alternatives, regexp.QuoteMeta(operation))
			}
			isChanged = true
		case len(t.spelled) > 0:
			alternatives = append(alternatives, regexp.QuoteMeta(name))
		}
	}
	if !isChanged {
		return nil
	}
	matchType := labels.MatchRegexp
	if t.matcher.Type == labels.MatchNotEqual || t.matcher.Type == labels.MatchNotRegexp {
		matchType = labels.MatchNotRegexp
	}
	m, _ := labels.NewMatcher(matchType, t.label, strings.Join(alternatives, "|")) // nil for a name that is no UTF-8
	return m
}

// respellQuery returns the query of a rule with the present names, or "" if it has no former one.
func (s successors) respellQuery(rule *rulefile.Rule) string {
	if rule.PromQL != nil {
		return s.respellPromQL(rule.Expr)
	}
	query, err := traceql.ParseSent(rule.TraceQL.String()) // a copy, since the query of a rule is shared
	if err != nil {
		return ""
	}
	respelled := ""
	for _, c := range comparisonsOf(query) {
		m := s.respell(c.nameTest, true)
		if m == nil {
			continue
		}
		*c.Binary = *equals(operationField, m.Value)
		if m.Name == spanNameLabel {
			*c.Binary = *equals(spanNameField, m.Value)
		}
		for op, matchType := range matchTypes {
			if matchType == m.Type {
				c.Op = op
			}
		}
		respelled = query.String()
	}
	return respelled
}

func (s successors) respellPromQL(text string) (respelled string) {
	query, err := promeval.Parser.ParseExpr(text)
	if err != nil {
		return ""
	}
	isOfSpans := func(m *labels.Matcher) bool {
		return m.Name == model.MetricNameLabel && strings.HasPrefix(m.Value, "traces_spanmetrics_")
	}
	for _, selector := range parser.ExtractSelectors(query) {
		for _, t := range testsOf(selector) {
			if m := s.respell(t, slices.ContainsFunc(selector, isOfSpans)); m != nil {
				selector[slices.Index(selector, t.matcher)] = m
				respelled = query.String()
			}
		}
	}
	return respelled
}

// formerNamesOfRule says how to change a rule that has a former name, or returns "".
func formerNamesOfRule(rule *rulefile.Rule) string {
	if query := successors(nil).respellQuery(rule); query != "" {
		return "it has a name of an earlier release, and misses calls: change its query to " + query
	}
	return ""
}

// formerNameOfObjective is formerNamesOfRule for an objective.
func formerNameOfObjective(o *rulefile.Objective) string {
	const problem = "its operation has a name of an earlier release, and it misses calls: "
	switch former := derived.FormerOperation(o.Operation); {
	case former.IsSpanName:
		return problem + fmt.Sprintf("replace normalized_operation with span_name: %q", o.Operation)
	case former.Sample != "":
		return problem + fmt.Sprintf("write its port, as in normalized_operation: %q", former.Sample)
	}
	return ""
}
