// Package dispatch runs queries on queriers in other processes. It splits a large query into shards and
// merges their results. Each shard covers a subset of the traces, with all of their spans in every source,
// so its result for these traces is exact.
//
// A shard is a range of trace IDs (storage.Shard). Blocks are sorted by ID, so each querier reads
// different row groups. A tenant's shard always goes to the same querier, as long as that querier is
// available and not overloaded, which keeps its caches useful.
package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/cluster/querygrpc"
	enginemetrics "github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/base/fairqueue"
	"github.com/clewtrace/clew/storage/base/memory"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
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
	Logger         *slog.Logger
	Registerer     prometheus.Registerer // may be nil
}

// Dispatcher implements frontend.Querier and frontend.TraceQL. It is safe for concurrent
// use.
type Dispatcher struct {
	cfg     Config
	opts    Options
	workers func() []Worker
	queue   *fairqueue.Queue
	turns   *memory.Turns // for whole-trace lookups
	metrics *metrics

	mu           sync.Mutex
	running      map[string]int // jobs by worker
	recentJobs   float64        // decaying counts of recent jobs and of hedged requests
	recentHedges float64
}

// New returns a Dispatcher. workers returns the currently available queriers.
func New(cfg Config, workers func() []Worker, o Options) *Dispatcher {
	d := &Dispatcher{cfg: cfg, opts: o, workers: workers, turns: memory.NewTurns(), running: map[string]int{}, metrics: newMetrics(o.Registerer)}
	d.queue = fairqueue.New(func() int { return cfg.Concurrency * len(workers()) }, func(tenant.ID) int { return cfg.TenantConcurrency })
	return d
}

// freeJobs is how many jobs a querier may always run, regardless of the load on the others.
const freeJobs = 4

// pick chooses an untried querier and counts a job for it. It uses rendezvous hashing on key, and skips a
// querier whose load is 25% above the average.
func (d *Dispatcher) pick(key uint64, tried []string) (w Worker, ok bool) {
	all := slices.Clone(d.workers())
	rank := make(map[string]uint64, len(all))
	for _, w := range all {
		h := xxhash.NewWithSeed(key)
		_, _ = h.WriteString(w.Name)
		rank[w.Name] = h.Sum64()
	}
	slices.SortFunc(all, func(a, b Worker) int {
		return cmp.Or(cmp.Compare(rank[b.Name], rank[a.Name]), cmp.Compare(a.Name, b.Name))
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	total := 1
	for _, w := range all {
		total += d.running[w.Name]
	}
	most := max(freeJobs, int(math.Ceil(1.25*float64(total)/float64(max(1, len(all))))))
	best := -1
	for i, w := range all {
		if slices.Contains(tried, w.Name) {
			continue
		}
		if best < 0 {
			best = i // if all others are busy
		}
		if d.running[w.Name] < most {
			best = i
			break
		}
	}
	if best < 0 {
		return w, false
	}
	d.running[all[best].Name]++
	d.recentJobs++
	return all[best], true
}

func (d *Dispatcher) done(worker string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running[worker]--; d.running[worker] == 0 {
		delete(d.running, worker)
	}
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

// affinityKey returns the hash that routes a tenant's shard to the same querier each time.
func affinityKey(id tenant.ID, s storage.Shard) uint64 {
	return xxhash.Sum64String(fmt.Sprintf("%s/%d/%d", id, s.N, s.Of))
}

// shards splits a query over a time range into shards.
func (d *Dispatcher) shards(ctx context.Context, id tenant.ID, within storage.TimeRange) ([]storage.Shard, error) {
	n := min(len(d.workers()), d.cfg.MaxShards)
	if n > 1 {
		rows, err := runJob(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier, _ bool) (int64, error) {
			return q.Rows(ctx, id, within)
		})
		if err != nil {
			return nil, err
		}
		n = int(min(int64(n), (rows+int64(d.cfg.ShardSpans)-1)/int64(d.cfg.ShardSpans)))
	}
	if n <= 1 {
		return []storage.Shard{{}}, nil
	}
	out := make([]storage.Shard, n)
	for i := range out {
		out[i] = storage.Shard{N: uint32(i), Of: uint32(n)}
	}
	return out, nil
}

// part is the shard of a query that one querier runs.
type part struct {
	n     int // the shard's index
	shard storage.Shard
	first bool // this is the first attempt for the shard
}

// runShards splits a query into shards and runs them concurrently.
func runShards[A any](ctx context.Context, d *Dispatcher, id tenant.ID, within storage.TimeRange, do func(ctx context.Context, q querygrpc.Querier, p part) (A, error)) ([]A, error) {
	shards, err := d.shards(ctx, id, within)
	if err != nil {
		return nil, err
	}
	return runParts(ctx, d, id, shards, do)
}

// runParts is like runShards, for shards that are already chosen.
func runParts[A any](ctx context.Context, d *Dispatcher, id tenant.ID, shards []storage.Shard, do func(ctx context.Context, q querygrpc.Querier, p part) (A, error)) ([]A, error) {
	d.metrics.shards.Observe(float64(len(shards)))
	out := make([]A, len(shards))
	g, ctx := errgroup.WithContext(ctx)
	for n, s := range shards {
		g.Go(func() (err error) {
			out[n], err = runJob(ctx, d, id, affinityKey(id, s), func(ctx context.Context, q querygrpc.Querier, first bool) (A, error) {
				return do(ctx, q, part{n, s, first})
			})
			return err
		})
	}
	return out, g.Wait()
}
