package dispatch

import (
	"context"
	"errors"
	"math/bits"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// minAggregateShards is the number of shards of an aggregating query that is just large enough to be sharded.
// A page sends many such queries, and the first queriers would get most of its work if each had only a few
// shards. Searches have no minimum, because most of them stop early in every shard.
const minAggregateShards = 8

// maxShards returns the number of shards of the largest queries.
func (d *Dispatcher) maxShards() int {
	if d.opts.TablesDiffer != nil && d.opts.TablesDiffer() {
		return 1
	}
	return min(len(d.workers()), d.cfg.MaxShards)
}

// shardsFor returns the shards for some work, in the unit of plan.Cost. Their number is a power of two or the
// maximum, so that it seldom changes: queriers cache their results by shard.
func (d *Dispatcher) shardsFor(work int64, atLeast int) []storage.Shard {
	needed := uint64(max(work-1, 0) / int64(d.cfg.ShardSpans)) // less one
	n := min(d.maxShards(), max(atLeast, 1<<min(bits.Len64(needed), 30)))
	if needed == 0 {
		n = 1
	}
	return shardsOf(n)
}

// shardsOf returns all of n shards.
func shardsOf(n int) []storage.Shard {
	if n <= 1 {
		return []storage.Shard{{}}
	}
	out := make([]storage.Shard, n)
	for i := range out {
		out[i] = storage.Shard{N: uint32(i), Of: uint32(n)}
	}
	return out
}

// workOfScan estimates the work of a scan, or returns 0 if it cannot be sharded anyway. Live spans do not count,
// because the ingesters evaluate them.
func (d *Dispatcher) workOfScan(ctx context.Context, id tenant.ID, s call.Split) (int64, error) {
	if d.maxShards() <= 1 {
		return 0, nil
	}
	rows, err := d.Rows(ctx, id, s.Within)
	if err != nil && ctx.Err() == nil && !errors.As(err, new(*unansweredError)) {
		return 0, nil // the querier cannot read the manifest, and another one may answer the query
	}
	return rows * s.Cost.Span, err
}

// part is the shard of a query that one querier runs.
type part struct {
	*attempt
	n     int // the shard's index
	shard storage.Shard
	task  bool // a plan.Task says what the querier does
}

// shardFunc runs one shard of a query on a querier.
type shardFunc[A any] = func(ctx context.Context, q call.Runner, p part) (A, error)

// behindFactor is how many times as long as the fastest shard of its query a shard may take before it is
// hedged. If all shards are slow, the query is large, and hedging would only add to the work.
const behindFactor = 3

// runParts runs shards concurrently, and returns their results in order.
func runParts[A any](ctx context.Context, d *Dispatcher, id tenant.ID, shards []storage.Shard, do shardFunc[A]) ([]A, error) {
	out, began, behind := make([]A, len(shards)), time.Now(), make(chan struct{})
	var fastest sync.Once
	var timer *time.Timer
	g, ctx := errgroup.WithContext(ctx)
	for n, s := range shards {
		r := routeOf(id)
		if r.shard = s; len(shards) > 1 {
			r.behind = behind
		}
		g.Go(func() (err error) {
			out[n], err = runJob(ctx, d, id, r, func(ctx context.Context, q call.Runner, try *attempt) (A, error) {
				return do(ctx, q, part{attempt: try, n: n, shard: s})
			})
			fastest.Do(func() { timer = time.AfterFunc((behindFactor-1)*time.Since(began), func() { close(behind) }) })
			return err
		})
	}
	err := g.Wait()
	timer.Stop()
	return out, err
}
