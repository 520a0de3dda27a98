// Package spans is how analyses read spans.
package spans

import (
	"context"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Searcher runs TraceQL searches. It applies the tenant's limits, its deletions and the user's namespace
// restriction.
type Searcher interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
}

// TraceQL runs searches and metrics queries.
type TraceQL interface {
	Searcher
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
}

// Counter runs TraceQL and rollup queries.
type Counter interface {
	TraceQL
	rollups.Source
}
