// Package dispatch answers queries with queriers in other processes. It divides a large
// query among several: each takes some of all traces, wherever their spans lie, and so
// answers for them exactly as one process would for all. What they answer is put together
// here.
//
// Traces are divided by ranges of their IDs (storage.Shard), and blocks are sorted by ID:
// each querier reads other row groups. The same part of a tenant's traces goes to the same
// querier as long as that is there and not too busy, so that what it has in memory is of use
// again.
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
	"github.com/clewtrace/clew/storage/fairqueue"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Worker is a querier with the name that it keeps.
type Worker struct {
	Name string
	querygrpc.Querier
}

// Options are what a Dispatcher gets from the process.
type Options struct {
	// Metrics are the limits of metrics queries, the same as those of the queriers.
	Metrics enginemetrics.Options
	// MaxMemoryBytes is what the spans of an answer may take, from all queriers; 0: any.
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
	turns   *memory.Turns // of whole traces
	metrics *metrics

	mu           sync.Mutex
	running      map[string]int // jobs by worker
	recentJobs   float64        // of late; and how many of them were hedged
	recentHedges float64
}

// New returns a Dispatcher. workers returns the queriers that are there now.
func New(cfg Config, workers func() []Worker, o Options) *Dispatcher {
	d := &Dispatcher{cfg: cfg, opts: o, workers: workers, turns: memory.NewTurns(), running: map[string]int{}, metrics: newMetrics(o.Registerer)}
	d.queue = fairqueue.New(func() int { return cfg.Concurrency * len(workers()) }, func(tenant.ID) int { return cfg.TenantConcurrency })
	return d
}

// freeJobs is how many jobs a querier may always have, however few the others have.
const freeJobs = 4

// pick chooses a querier that was not tried, and counts a job for it: the one that the key
// falls to, unless it has a quarter more to do than the others have on average.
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

// mayHedge reports whether another part may be asked twice.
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

// affinityKey is what goes to the same querier.
func affinityKey(id tenant.ID, s storage.Shard) uint64 {
	return xxhash.Sum64String(fmt.Sprintf("%s/%d/%d", id, s.N, s.Of))
}

// shards returns the parts that a query over a time is divided into.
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

// part is what one querier is asked of a query.
type part struct {
	n     int // its number among all parts
	shard storage.Shard
	first bool // no other querier was asked for it before
}

// runShards has all parts of a query answered, at the same time.
func runShards[A any](ctx context.Context, d *Dispatcher, id tenant.ID, within storage.TimeRange, do func(ctx context.Context, q querygrpc.Querier, p part) (A, error)) ([]A, error) {
	shards, err := d.shards(ctx, id, within)
	if err != nil {
		return nil, err
	}
	return runParts(ctx, d, id, shards, do)
}

// runParts is runShards for parts that are known.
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
