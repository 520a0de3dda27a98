package clewapi

import (
	"context"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// withOlderQueriers keeps the pages working during a rolling update. Queriers up to bf2859b0 do not know
// span:operation and span:weight. If one refuses a query for that reason, it gets the query again with the
// span name in their place, and the answer says so.
type withOlderQueriers struct{ frontend.Counter }

var olderQuerier = storage.FailedSource{Name: "a querier", Reason: "it runs an earlier release, so operations are span names and sampling is ignored: upgrade the queriers"}

// stringOrDerivedField matches string literals too, so that nothing within them is replaced.
var stringOrDerivedField = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|span:operation|span:weight`)

// withSpanNames returns the query to try after an error, or nil if the error has another cause.
func withSpanNames(q *traceql.Query, err error) *traceql.Query {
	if err == nil || !strings.Contains(err.Error(), `unknown field "span:`) {
		return nil
	}
	older, err := traceql.Parse(stringOrDerivedField.ReplaceAllStringFunc(q.String(), func(text string) string {
		if text[0] == '"' {
			return text
		}
		return "name"
	}))
	if err != nil {
		return nil
	}
	return older
}

func (c withOlderQueriers) SearchTraceQL(ctx context.Context, t tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := c.Counter.SearchTraceQL(ctx, t, r)
	again := *r
	if again.Query = withSpanNames(r.Query, err); again.Query != nil {
		if a, err = c.Counter.SearchTraceQL(ctx, t, &again); err == nil {
			a.Failed = append(a.Failed, olderQuerier)
		}
	}
	return a, err
}

func (c withOlderQueriers) QueryMetrics(ctx context.Context, t tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	a, err := c.Counter.QueryMetrics(ctx, t, r)
	again := *r
	if again.Query = withSpanNames(r.Query, err); again.Query != nil {
		if a, err = c.Counter.QueryMetrics(ctx, t, &again); err == nil {
			a.Failed = append(a.Failed, olderQuerier)
		}
	}
	return a, err
}
