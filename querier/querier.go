// Package querier answers queries from live columns and blocks. Frontends call it, in the
// same process or through cluster/querygrpc. The answer depends on the spans alone: not on
// where they lie, how often they were pushed, or which source answers first.
//
// Every query begins with a plan (plan.go): one version of the tenant's list of blocks, and
// what is in no block of it yet. The list says which blocks may matter, without reading any
// of them, and several are read at the same time (sources.go). Then there are four ways:
//
//	by ID      lookup.go       asks the blocks whose IDs and filters allow it
//	search     search.go       reads the newest sources first, and stops when there are enough
//	           search_traceql.go, search_ordered.go, search_jaeger.go call it
//	full scan  aggregation.go  looks at every span once
//	           metrics.go, tags.go call it; counted_sources.go remembers what blocks contribute
//	minutes    minutes_query.go  adds up what indexes have counted, and corrects it
//
// Spans of one trace may lie in several sources, days apart. Such a trace is called split:
// split_traces.go knows which ones are, fragments.go finds their other parts, and assemble.go
// puts them together.
package querier

import (
	"cmp"
	"context"
	"hash/maphash"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// Recent gives the sources of spans that are in no block of a version of the
// tenant's list; they live as long as ctx. newer is not 0 if spans have moved into
// blocks of that version.
type Recent interface {
	Recent(ctx context.Context, id tenant.ID, version uint64) (r storage.Recent, newer uint64)
}

// Blocks gives the blocks of a tenant.
type Blocks interface {
	// View returns a version of the tenant's list: a few seconds old at most, and
	// not before atLeast if there is such a version. Where the store cannot be read,
	// the last known version, or nil, comes with the error.
	View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error)
	// Open returns a block of a list, without reading anything.
	Open(id tenant.ID, e *manifest.Entry) (*block.Block, error)
}

// Querier is safe for concurrent use.
type Querier struct {
	cfg           Config
	recent        Recent
	blocks        Blocks
	limits        *limits.Source
	memory        *memory.Budget
	turns         *memory.Turns // of whole traces
	report        *reporter
	summaries     summaryCache
	tagNames      tagNameCache
	overlaps      overlapCache // of all blocks, where the compactor has no table
	newerOverlaps overlapCache // of those that its table lacks
	copies        *copies.Index
	counts        *countsCache
	lookUps       lookUpCache
	progressEvery time.Duration // Options.ProgressEvery
}

// New returns a Querier over what is in blocks and what is not yet. cfg must be
// valid.
func New(cfg Config, recent Recent, blocks Blocks, o Options) *Querier {
	return &Querier{cfg: cfg, recent: recent, blocks: blocks, limits: o.Limits, memory: o.Memory, turns: memory.NewTurns(), report: newReporter(o), summaries: summaryCache{seed: maphash.MakeSeed()}, copies: copies.NewIndex(memory.Fit(maxCopiesBytes)),
		counts:        newCountsCache(int64(cfg.CountsCacheBytes), o.Registerer),
		progressEvery: cmp.Or(o.ProgressEvery, defaultProgressEvery)}
}

// Rows estimates how many spans a query over a time looks at: those of the blocks with
// spans of that time.
func (q *Querier) Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (rows int64, err error) {
	if id.Many() {
		for _, one := range id.Each() {
			n, err := q.Rows(ctx, one, within)
			if err != nil {
				return 0, err
			}
			rows += n
		}
		return rows, nil
	}
	list, err := q.blocks.View(ctx, id, 0)
	if list == nil {
		return 0, err
	}
	for _, e := range list.Blocks {
		for _, p := range []*manifest.Part{&e.Normal, &e.OutOfWindow} {
			if p.Traces > 0 && p.MaxStart >= within.Start && (within.End == 0 || p.MinStart < within.End) {
				rows += int64(p.Rows)
			}
		}
	}
	return rows, nil
}
