// Package spans is how analyses read spans. All of them come from TraceQL searches, so limits, deletions and
// redaction apply as they do there.
//
//	reader     searches a page at a time, within the tenant's limit and the query's memory
//	sample     chooses traces by hash, by row group or by ID, and spans by ID
//	span       reads the fields and the weight of one span
//	failure    asks package derived how a span has ended
//	customers  finds for whom a trace was made
//
// Each analysis decides how large its sample is.
package spans

import (
	"context"

	"github.com/clewtrace/clew/querier/traceql"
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
