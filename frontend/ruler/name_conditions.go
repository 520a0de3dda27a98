package ruler

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

const (
	clientLabel = "client"
	serverLabel = "server"
)

// derivedLabels have the names that Clew derives.
var derivedLabels = []string{promnames.LabelOperation, clientLabel, serverLabel}

// nameTest is a condition of a rule on one of derivedLabels, without its negation.
type nameTest struct {
	label   string
	matches func(name string) bool
	// spelled has the names that match, unless they cannot be listed.
	spelled []string
	// excludes is set if the rule negates the test.
	excludes bool
	text     string // of the name or the regular expression
	// matcher is the condition as the rule has it, if a rule does.
	matcher *labels.Matcher
}

// gains reports whether spans pass the test only by a former name.
func (t nameTest) gains(former, present string) bool {
	return t.matches(former) && !t.matches(present)
}

func equalTo(label, name string) nameTest {
	return nameTest{label: label, matches: func(other string) bool { return other == name }, spelled: []string{name}, text: name}
}

// testsOf returns the tests among the matchers of a selector.
func testsOf(selector []*labels.Matcher) (tests []nameTest) {
	for _, m := range selector {
		if slices.Contains(derivedLabels, m.Name) {
			tests = append(tests, testOf(m))
		}
	}
	return tests
}

func testOf(m *labels.Matcher) nameTest {
	excludes := m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp
	spelled := m.SetMatches()
	if m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual {
		spelled = []string{m.Value}
	}
	return nameTest{m.Name, func(name string) bool { return m.Matches(name) != excludes }, spelled, excludes, m.Value, m}
}

// testsOfRule returns the tests that a rule has itself.
func testsOfRule(rule *rulefile.Rule) (tests []nameTest) {
	if rule.PromQL != nil {
		return testsOf(slices.Concat(parser.ExtractSelectors(rule.PromQL)...))
	}
	for _, c := range comparisonsOf(rule.TraceQL) {
		tests = append(tests, c.nameTest)
	}
	return tests
}

// selecting returns the tests that do not exclude.
func selecting(tests []nameTest) []nameTest {
	return slices.DeleteFunc(slices.Clone(tests), func(t nameTest) bool { return t.excludes })
}

// onLabel returns the tests of one label.
func onLabel(label string, tests []nameTest) []nameTest {
	return slices.DeleteFunc(slices.Clone(tests), func(t nameTest) bool { return t.label != label })
}
