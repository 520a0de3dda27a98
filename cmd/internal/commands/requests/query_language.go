package requests

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/querier/traceql"
)

// parsedQuery is a query in one of the two languages.
type parsedQuery struct {
	text    string
	traceQL *traceql.Query
	promQL  parser.Expr
}

// looksLikeTraceQL matches a query that begins with a filter, or pipes one into a stage. A mistyped filter is often
// a valid selector of PromQL, which would find nothing instead of reporting the mistake.
var looksLikeTraceQL = regexp.MustCompile(`^(?:[\s(]|//.*\n)*\{|\}[\s)]*\|`)

// parseQuery parses a query in a language. If that is empty, the text decides.
func parseQuery(text, language string) (*parsedQuery, error) {
	text = bom.Decode(text)
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("give a query, as in clew query '{ status = error }'")
	}
	q, err := traceql.Parse(text)
	language = strings.ToLower(language)
	if language == "" {
		language = "promql"
		if err == nil || looksLikeTraceQL.MatchString(text) && !strings.Contains(text, "__name__") {
			language = "traceql"
		}
		named := pasted.Read(text)
		if !strings.ContainsAny(text, "{( ") && len(named.Traces) > 0 && !named.Unsure {
			return nil, fmt.Errorf("this names a trace: use clew trace %s", named.Traces[0])
		}
	}
	switch language {
	case "traceql":
		return &parsedQuery{text: text, traceQL: q}, explainTraceQL(text, err)
	case "promql":
		expr, err := promeval.Parser.ParseExpr(text)
		return &parsedQuery{text: text, promQL: expr}, explainPromQL(text, err)
	}
	return nil, fmt.Errorf("--language %s: want traceql or promql", language)
}

func explainTraceQL(text string, err error) error {
	var at *traceql.Error
	if !errors.As(err, &at) {
		return err
	}
	hint := ""
	_, asPromQL := promeval.Parser.ParseExpr(text)
	if asPromQL == nil {
		hint = "\nif this is PromQL, add --language promql"
	}
	return fmt.Errorf("TraceQL: %w\n%s%s", err, pointAt(text, at.Line, at.Column), hint)
}

func explainPromQL(text string, err error) error {
	var all parser.ParseErrors
	if !errors.As(err, &all) || len(all) == 0 {
		return err
	}
	before := text[:min(max(int(all[0].PositionRange.Start), 0), len(text))]
	at := &traceql.Error{
		Line:    1 + strings.Count(before, "\n"),
		Column:  1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]),
		Message: all[0].Err.Error(),
	}
	hint := ""
	if !strings.ContainsAny(text, "{([") {
		hint = "\nTraceQL has its conditions in braces, as in { status = error }"
	}
	return fmt.Errorf("PromQL: %w\n%s%s", at, pointAt(text, at.Line, at.Column), hint)
}

// pointAt returns the part of a query around a place, with a caret below it. Lines and columns count from 1.
func pointAt(text string, line, column int) string {
	const maxBefore, maxColumns = 45, 70 // so that it does not wrap in 80 columns
	lines := strings.Split(text, "\n")
	runes := []rune(lines[min(line, len(lines))-1])
	at := min(column-1, len(runes))
	before := string(runes[:at])
	if at > maxBefore {
		before = "…" + string(runes[at-maxBefore:at])
	}
	before = terminal.Safe(before)
	indent := terminal.Width(before)
	after := terminal.Cut(terminal.Safe(string(runes[at:])), max(maxColumns-indent, 10))
	return "  " + before + after + "\n  " + strings.Repeat(" ", indent) + "^"
}
