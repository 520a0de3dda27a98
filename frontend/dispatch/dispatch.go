// Package dispatch runs queries on queriers in other processes. It splits a large query into shards and
// merges their results.
//
// A query goes to one querier first, its lead. That querier alone asks the ingesters, and hands the blocks over to
// shards if they are too much work (plan.Handover). Searches that do not end soon, and queries that cannot be led,
// are sharded with their live spans (plan.Task). A shard is then a range of trace IDs (storage.Shard) with all of
// their spans in every source, or some blocks with such a range of the live spans.
//
// A tenant's shard always goes to the same querier, as long as that querier is available and not overloaded,
// which keeps its caches useful. Each kind of query says how it is sharded (call.Split).
//
// # Which queries are sharded
//
// A query is sharded if its estimated work exceeds that of a simple scan of frontend.queriers.shard_spans spans.
// plan.Cost has the estimates.
//
// Lookups by ID and samples of statements are not sharded. A query has at most frontend.queriers.max_shards shards, and
// querier.max_read_bytes applies to each shard. A query that is sharded by block streams no intermediate results.
//
// # When something fails
//
//   - A querier does not respond: the shard is retried on another querier, at most twice.
//   - A querier's result lacks a source: the shard is retried likewise, unless the ring knows that the others have
//     faults too, or they have just lacked the same. The result that lacks least counts.
//   - A querier has withdrawn in the ring: it gets only the retries for which no other querier is left.
//   - A querier is slow: the frontend sends a hedged request after 2 s. At most one shard in twenty is hedged, so that
//     hedging cannot double an overload.
//   - The shards use different versions of the manifest: the shards run again, up to three times. In the end one
//     querier answers alone, which clew_frontend_unsharded_queries_total counts.
//   - A block fails in one shard: all shards run again without that block.
//   - A shard's result exceeds frontend.queriers.max_answer_bytes: the query fails.
//   - A request panics: only that request fails. If the response has started, the connection is aborted, so that the
//     client cannot take the response for complete.
package dispatch

import (
	"cmp"
	"log/slog"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/engine/call"
	enginemetrics "github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/fairqueue"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage"
)

// Worker is a querier with a stable name.
type Worker struct {
	Name string
	querygrpc.Querier
}

// Options are the dependencies of a Dispatcher.
type Options struct {
	// Metrics holds the limits for metrics queries, which match the queriers' limits.
	Metrics enginemetrics.Options
	// MaxMemoryBytes limits the memory for a result's spans, summed over all queriers. 0 means unlimited.
	MaxMemoryBytes setting.Bytes
	// MaxLiveWork is the most work on live spans that is left to the lead of a query, in the unit of plan.Cost. 0
	// selects that of 16 shards, about a second of CPU. Beside more, the calls of all shards to all ingesters cost little.
	MaxLiveWork int64
	// RowGroupRows is the usual size of a row group. 0 selects the default of blocks.
	RowGroupRows int64
	// TablesDiffer reports whether the queriers have different tables of dialects, as during some upgrades. No query is
	// sharded then, because its parts would count by different meanings. Nil means that they never differ.
	TablesDiffer func() bool
	// Unfit names the queriers that have withdrawn, which are never all, and those that do not reach the bucket or the
	// ingesters at present. It may be nil.
	Unfit      func() (withdrawn, faulty []string)
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Dispatcher is a call.Runner with the methods of a querier. It is safe for concurrent use.
type Dispatcher struct {
	call.Methods
	cfg     Config
	opts    Options
	all     func() []Worker // including those that have withdrawn
	queue   *fairqueue.Queue
	turns   *memory.Turns // for whole-trace lookups
	metrics *metrics
	common  commonLacks

	mu           sync.Mutex
	running      map[string]int // jobs by worker
	recentJobs   float64        // decaying counts of recent jobs and of hedged requests
	recentHedges float64
}

// New returns a Dispatcher. workers returns the currently available queriers.
func New(cfg Config, workers func() []Worker, o Options) *Dispatcher {
	o.MaxLiveWork = cmp.Or(o.MaxLiveWork, 16*min(int64(cfg.ShardSpans), math.MaxInt64/16))
	o.RowGroupRows = cmp.Or(o.RowGroupRows, storage.RowGroupRows)
	if o.Unfit == nil {
		o.Unfit = func() (_, _ []string) { return nil, nil }
	}
	d := &Dispatcher{cfg: cfg, opts: o, all: workers, turns: memory.NewTurns(), running: map[string]int{}, metrics: newMetrics(o.Registerer)}
	d.Runner = d
	d.queue = fairqueue.New(func() int { return cfg.Concurrency * len(d.workers()) }, func(string) int { return cfg.TenantConcurrency })
	return d
}

// workers returns the queriers that have not withdrawn. The caller must not modify the result.
func (d *Dispatcher) workers() []Worker {
	all := d.all()
	withdrawn, _ := d.opts.Unfit()
	if len(withdrawn) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(w Worker) bool { return slices.Contains(withdrawn, w.Name) })
}

// mayHedge reports whether the hedging budget allows another request, and counts it if so.
func (d *Dispatcher) mayHedge() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.recentJobs > 1000 {
		d.recentJobs, d.recentHedges = d.recentJobs/2, d.recentHedges/2
	}
	if d.recentHedges+1 > max(1, d.recentJobs/20) {
		return false
	}
	d.recentHedges++
	return true
}
