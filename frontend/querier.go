package frontend

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier runs the queries of one tenant. Results are exact for the data that could be read, and the
// Completeness says what could not be read. An error means that there is no result. An error with a method
// HTTPStatus() int sets the status of the response. The caller owns the returned slices and traces, but
// must not modify a trace.
type Querier interface {
	// Trace returns one whole trace, or nil if it does not exist. Blocks outside within are skipped, so
	// pass a range only if it is known to contain all spans of the trace. The range of a client's request
	// gives no such guarantee.
	Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error)
	call.Lists
}

// TraceQL runs the TraceQL queries of one tenant, with the same contract as Querier.
type TraceQL interface {
	call.Searches
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
}

// Counter runs TraceQL and rollup queries.
type Counter interface {
	TraceQL
	rollups.Source
}

// FullQuerier answers all queries of the APIs.
type FullQuerier interface {
	Querier
	Counter
}
