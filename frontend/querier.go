package frontend

import (
	"context"

	"github.com/clewtrace/clew/query/traceql"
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
	// Search returns at most limit traces that match, newest first: start
	// descending, then ID ascending.
	Search(ctx context.Context, t tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error)
	// Traces returns whole traces in the order of ids, with nil for a trace that does not exist. within is
	// as for Trace, and must cover all of the traces.
	Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
	// Services returns the names of services, sorted.
	Services(context.Context, tenant.ID) ([]string, storage.Completeness, error)
	// Operations returns the operations of a service, sorted by name and kind.
	Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error)
}

// TraceQL runs the TraceQL queries of one tenant, with the same contract as Querier.
type TraceQL interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
	// TagNames returns the names of attributes that spans have.
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
	// TagValues returns the values that a field has.
	TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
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
