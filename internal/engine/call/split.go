package call

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Sharding is a way to give a query to the queriers of a cluster.
type Sharding uint8

// The ways to shard a query. plan.Task describes ByTrace and ByBlock.
const (
	// Whole has the tenant's querier answer.
	Whole Sharding = iota
	// ByID has one querier answer, which Split.IDs choose, so that each caches the Bloom filters for its own IDs.
	ByID
	// ByScan divides the query into ranges of trace IDs, as many as Split.Within and Split.Cost call for.
	ByScan
	// ByTrace is for queries that read spans and are usually small. A querier gets the whole query first.
	ByTrace
	// ByBlock is like ByTrace, for queries that read what a block has precomputed for all of its traces.
	ByBlock
)

// Split says how queriers share one request, and how their answers, the parts, become one.
type Split struct {
	By     Sharding
	IDs    []trace.ID
	Within storage.TimeRange
	Cost   plan.Cost
	// StopsEarly is true if most shards of the scan stop early, so that few shards suffice.
	StopsEarly bool
	// MayLead is true if the queriers heed plan.Task.Large for the scan, so that it can be offered to a lead first.
	MayLead bool

	// PartKind, if not nil, and PartRequest are what the queriers are asked in place of the request.
	PartKind    AnyKind
	PartRequest any
	// Keep, if not nil, accounts for the memory of a part. What it charges to ctx is released after the merge.
	Keep func(ctx context.Context, part any) error
	// Merge is needed unless one querier answers. A single part is the answer already, unless MergesOne is set.
	Merge     Merge
	MergesOne bool
	// Interim, if not nil, returns the Merge for interim answers. Its parts include those that are final.
	Interim func(shards int) Merge
	// Next, if not nil, is called after Merge. If it returns true, the request needs another pass, without interim
	// answers, whose answer replaces that of this one.
	Next func() (Split, bool, error)
}

// Merge turns parts into an answer. all is their combined completeness.
type Merge func(ctx context.Context, parts []any, all traceql.Completeness) (answer any, err error)

// Merging returns the Merge for parts of the type P.
func Merging[P, A any](merge func(context.Context, []*P, traceql.Completeness) (*A, error)) Merge {
	return func(ctx context.Context, parts []any, all traceql.Completeness) (any, error) {
		typed := make([]*P, len(parts))
		for i, p := range parts {
			typed[i] = p.(*P)
		}
		answer, err := merge(ctx, typed, all)
		if err != nil {
			return nil, err
		}
		return answer, nil
	}
}

// Limits are those of a single querier. They apply to a merged answer too.
type Limits struct {
	Metrics metrics.Options
	// MaxMemoryBytes limits the memory for an answer, summed over all queriers. 0 means unlimited.
	MaxMemoryBytes setting.Bytes
}
