package clewapi

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier/traceql"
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
		if !errors.As(err, new(*call.UnknownFieldError)) {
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
	older, err := traceql.ParseSent((*query).String()) // a copy, because the caller keeps the query
	if err != nil {
		return false
	}
	for _, f := range traceql.Fields(older) {
		if f.Intrinsic == traceql.SpanOperation || f.Intrinsic == traceql.SpanWeight {
			f.Intrinsic = traceql.SpanName
		}
	}
	older, err = traceql.ParseSent(older.String()) // a name does not fit where a number is needed
	if err != nil {
		return false
	}
	*query = older
	return true
}
