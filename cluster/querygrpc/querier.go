// Package querygrpc is a querier in another process: Server gives it to others, and Client
// asks it, over gRPC.
//
// What is asked and answered are the structs of the packages storage, querier/traceql and
// engine, in CBOR by their field names. So a field that one side does not know is
// passed over, and one that it misses is empty: versions can be mixed as long as fields
// keep their meaning. An answer may come in several parts, each larger than a message of
// gRPC should be.
package querygrpc

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier answers queries of one tenant, or the part of them that a Shard says.
// *querier.Querier is one, and so is a Client.
type Querier interface {
	Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
	Search(ctx context.Context, id tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error)
	Services(context.Context, tenant.ID) ([]string, storage.Completeness, error)
	Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error)
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	CountMetrics(context.Context, tenant.ID, *traceql.MetricsRequest, func(*engine.MetricsCount)) (*engine.MetricsCount, error)
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
	TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
	minutes.Source
	// Rows estimates how many spans a query over a time looks at.
	Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (int64, error)
}

// Unavailable is the error of a querier that has given no answer: another one may.
type Unavailable struct {
	Querier string
	Err     error
}

func (e *Unavailable) Error() string { return "querier " + e.Querier + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *Unavailable) Unwrap() error { return e.Err }
