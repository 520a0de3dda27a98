package clewapi

import (
	"context"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/engine/call"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

var olderQuerier = storage.FailedSource{
	Name:   "a querier",
	Reason: "it runs an earlier release, so operations are span names and sampling is ignored: upgrade the queriers",
	Kind:   storage.FailureOther,
}

// withOlderQueriers keeps the pages working during a rolling update. Queriers up to bf2859b0 do not know
// span:operation and span:weight. If one refuses a query for that reason, it gets the query again with the
// span name in their place, and the answer says so.
func withOlderQueriers(next call.Runner) call.Methods {
	run := func(ctx context.Context, c call.Call) (any, error) {
		answer, err := next.Run(ctx, c)
		if !lacksSpanField(err) {
			return answer, err
		}
		c.Request = c.Kind.Copy(c.Request)
		if !useSpanNames(c.Request) {
			return answer, err
		}
		answer, err = next.Run(ctx, c)
		if err == nil {
			sources := c.Kind.BasisOf(answer).Sources
			sources.Failed = append(sources.Failed, olderQuerier)
		}
		return answer, err
	}
	return call.Methods{Runner: call.RunnerFunc(run)}
}

// lacksSpanField matches the text of the parser of those releases, because their errors have no kind.
func lacksSpanField(err error) bool {
	return err != nil && strings.Contains(err.Error(), `unknown field "span:`)
}

// stringOrDerivedField matches string literals too, so that nothing within them is replaced.
var stringOrDerivedField = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|span:operation|span:weight`)

// useSpanNames replaces the query of a search or of a metrics request, and reports whether it could.
func useSpanNames(request any) bool {
	var query **traceql.Query
	switch r := request.(type) {
	case *traceql.SearchRequest:
		query = &r.Query
	case *traceql.MetricsRequest:
		query = &r.Query
	default:
		return false
	}
	older, err := traceql.Parse(stringOrDerivedField.ReplaceAllStringFunc((*query).String(), func(text string) string {
		if text[0] == '"' {
			return text
		}
		return "name"
	}))
	if err != nil {
		return false
	}
	*query = older
	return true
}
