// Package querygrpc carries queries to a querier in another process over gRPC. Register serves a querier,
// and Client calls it.
//
// Requests and answers are the structs of the packages storage, querier/traceql and engine, encoded in
// CBOR by field name. A receiver ignores unknown fields and leaves missing fields empty, so versions can
// be mixed as long as fields keep their meaning. An answer that is too large for one gRPC message is split
// into several. Protobuf would need a second definition of every struct.
package querygrpc

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Querier answers a tenant's queries, or one Shard of them. *querier.Querier and *Client implement it. All kinds of
// queries reach it through call.To, so a new kind need not be listed.
type Querier interface {
	call.Lists
	call.Searches
	CountMetrics(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error)
	rollups.Source
	// Rows estimates how many spans a query over a time range reads.
	Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (int64, error)
}

// Unavailable reports that a querier did not answer. The query can be retried on another querier.
type Unavailable struct {
	Querier string
	Err     error
}

func (e *Unavailable) Error() string { return "querier " + e.Querier + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *Unavailable) Unwrap() error { return e.Err }
