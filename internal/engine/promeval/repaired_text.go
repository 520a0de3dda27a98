package promeval

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/internal/validtext"
)

// Matches reports whether a label's value satisfies a matcher. A value that the matcher spells out follows package
// validtext, so it is found however many U+FFFD an answer has shown for its invalid bytes.
func Matches(m *labels.Matcher, value string) bool {
	if !validtext.MayBeRepaired(m.Value) {
		return m.Matches(value)
	}
	spelled := []string{m.Value}
	if m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp {
		spelled = m.SetMatches()
	}
	if slices.ContainsFunc(spelled, func(asked string) bool { return validtext.Matches(asked, value) }) {
		return m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp
	}
	return m.Matches(value)
}

// repairedParser also reads strings with U+FFFD, which Prometheus's parser takes for invalid UTF-8.
type repairedParser struct{ parser.Parser }

func (p repairedParser) ParseExpr(text string) (parser.Expr, error) {
	return p.Parser.ParseExpr(escapeRepaired(text))
}

func (p repairedParser) ParseMetricSelector(text string) ([]*labels.Matcher, error) {
	return p.Parser.ParseMetricSelector(escapeRepaired(text))
}

func (p repairedParser) ParseMetricSelectors(texts []string) ([][]*labels.Matcher, error) {
	escaped := make([]string, len(texts))
	for i, text := range texts {
		escaped[i] = escapeRepaired(text)
	}
	return p.Parser.ParseMetricSelectors(escaped)
}

var stringOrComment = regexp.MustCompile(`"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|` + "`[^`]*`|#.*")

// escapeRepaired writes each U+FFFD in the strings of a query as an escape.
func escapeRepaired(query string) string {
	if !validtext.MayBeRepaired(query) {
		return query
	}
	return stringOrComment.ReplaceAllStringFunc(query, func(token string) string {
		if token[0] == '`' { // a raw string has no escapes
			token = strconv.Quote(token[1 : len(token)-1])
		}
		return strings.ReplaceAll(token, "\ufffd", `\ufffd`)
	})
}
