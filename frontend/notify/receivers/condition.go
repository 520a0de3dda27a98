package receivers

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// Meets reports whether a value of an alert meets a condition of a route or a mute. Case is ignored, and a * stands
// for any text. A missing value meets only the empty condition.
func Meets(value, condition string) bool {
	if value == "" {
		return condition == ""
	}
	return matchesPattern(strings.ToLower(condition), strings.ToLower(value))
}

// foreignSyntax has what other programs understand in a condition. A real name may look the same, so these
// conditions are valid.
var foreignSyntax = []struct {
	*regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`(?i)^(!|-|not )`), "a condition cannot exclude, so name what it should select"},
	{regexp.MustCompile(`(?i)[|,;]| or `), "for several names, give each its own list item, route or mute"},
	{regexp.MustCompile(`\$[{A-Z]`), "only the receivers file expands variables, written as ${NAME}"},
	{regexp.MustCompile(`^[=~^%]|^/.+/$|[$%+]$|\.[*+]|[?\[\\]`), "it is no regular expression, so write a pattern such as prod*"},
	{regexp.MustCompile(`(?i)^[<(]none[>)]$`), `to select the alerts without a label, write labels: {NAME: ""}`},
	{regexp.MustCompile(`^\s|\s$`), "remove the space around it"},
}

// usualSeverities are those of findings, objectives and tests. A rule may have any other.
var usualSeverities = []string{"critical", "major", "minor", "warning", "info"}

// ConditionWarning says why a condition may not select what was meant, or returns "". subject is what it selects
// by, such as "service".
func ConditionWarning(subject, condition string) string {
	for _, syntax := range foreignSyntax {
		if syntax.MatchString(condition) {
			return fmt.Sprintf("the %s %.40q is taken literally, apart from *: %s", subject, condition, syntax.advice)
		}
	}
	isUsual := slices.ContainsFunc(usualSeverities, func(severity string) bool { return Meets(severity, condition) })
	if subject != SeverityLabel || condition == "" || isUsual {
		return ""
	}
	return fmt.Sprintf("the severity %.40q is none of %s, so it selects only rules with that label", condition, strings.Join(usualSeverities, ", "))
}

// operationLabels have the operation in the alerts of rules in PromQL and in TraceQL.
var operationLabels = []string{"operation", "span_operation"}

// formerOperationWarning says what to add to a route for a name that an earlier release gave an operation, or returns "".
func formerOperationWarning(label, condition string) string {
	for _, name := range []string{condition, "graphql.execute"} {
		former := derived.FormerOperation(name)
		if slices.Contains(operationLabels, label) && former.Sample != "" && Meets(name, condition) && !Meets(former.Sample, condition) {
			return fmt.Sprintf("the %s %.80q is a name of an earlier release, and misses alerts: write the present names, such as %.80q", label, condition, former.Wildcard)
		}
	}
	return ""
}

// matchesPattern reports whether a whole name fits a pattern in which * stands for any text.
func matchesPattern(pattern, name string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return name == pattern
	}
	rest, ok := strings.CutPrefix(name, parts[0])
	if !ok {
		return false
	}
	for _, part := range parts[1 : len(parts)-1] {
		_, rest, ok = strings.Cut(rest, part)
		if !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}
