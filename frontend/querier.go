package frontend

import (
	"context"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier answers queries of one tenant. Its answers are exact over what could
// be read, and the Completeness says what could not; an error means that there
// is no answer. An error with a method HTTPStatus() int chooses the status of
// the response. Slices and traces belong to the caller, who does not write to
// traces.
type Querier interface {
	// Trace returns one whole trace, nil if there is none. within is the time of all its spans, if
	// that is known for sure: blocks without spans of that time are skipped. The time range of a
	// client's request is not: a trace can go on outside of it.
	Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error)
	// Search returns at most limit traces that match, newest first: start
	// descending, then ID ascending.
	Search(ctx context.Context, t tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error)
	// Traces returns whole traces in the order of ids, nil where there is none.
	// within is as for Trace, for all of them.
	Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
	// Services returns the names of services, sorted.
	Services(context.Context, tenant.ID) ([]string, storage.Completeness, error)
	// Operations returns the operations of a service, sorted by name and kind.
	Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error)
}

// TraceQL answers TraceQL queries of one tenant, with the contract of Querier.
type TraceQL interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
	// TagNames returns the names of attributes that spans have.
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
	// TagValues returns the values that a field has.
	TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
}

// Counter answers what takes more than finding traces.
type Counter interface {
	TraceQL
	minutes.Source
}

// FullQuerier answers all queries of the APIs.
type FullQuerier interface {
	Querier
	Counter
}
