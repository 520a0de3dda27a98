package dispatch

import (
	"context"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/engine/call"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// runTasks runs a query that is usually small. It offers the whole query to the tenant's querier, so a small one
// takes one call. If that querier finds it too large, it is sharded. A single result is the answer to the whole
// query, and several are partial results.
//
// A query that cannot be sharded exactly runs whole: during an upgrade, or if the shards do not agree on the
// blocks.
func runTasks[A any](ctx context.Context, d *Dispatcher, id tenant.ID, how call.Sharding, do shardFunc[A]) ([]A, error) {
	whole := func(maxWork int64) ([]A, error) {
		return runParts(ctx, d, id, []storage.Shard{{}}, func(ctx context.Context, q call.Runner, p part) (A, error) {
			ctx, _ = plan.WithTask(ctx, plan.Task{MaxWork: maxWork, Totals: true})
			return do(ctx, q, p)
		})
	}
	var limit int64
	if d.maxShards() > 1 {
		limit = int64(d.cfg.ShardSpans)
	}
	out, err := whole(limit)
	var large *plan.TooMuchWorkError
	if !errors.As(err, &large) {
		d.metrics.shards.Observe(1)
		return out, err
	}
	if shards := d.shardsFor(large.Work, minAggregateShards); len(shards) > 1 {
		r := &taskRun[A]{d: d, id: id, shards: shards, do: do}
		switch out, err = r.run(ctx, how); {
		case errors.Is(err, plan.ErrNoTasks):
			d.metrics.unsharded.WithLabelValues("old_querier").Inc()
		case errors.Is(err, errNoAgreement):
			d.metrics.unsharded.WithLabelValues("manifest").Inc()
		default:
			d.metrics.shards.Observe(float64(len(shards)))
			return out, err
		}
	}
	d.metrics.shards.Observe(1)
	return whole(0)
}

// taskRun is a sharded query.
type taskRun[A any] struct {
	d      *Dispatcher
	id     tenant.ID
	shards []storage.Shard
	do     shardFunc[A]
	task   plan.Task // without its Shard
}

// reported is the result of a shard, and what it is based on.
type reported[A any] struct {
	answer A
	plan.Report
}

// maxRounds is how often the shards of a query are run to have them use the same manifest. From the second
// round on, all of them read it from the store at the same moment, and reuse what they have cached.
const maxRounds = 4

var errNoAgreement = errors.New("the queriers use different versions of the manifest")

func (r *taskRun[A]) run(ctx context.Context, how call.Sharding) ([]A, error) {
	if how == call.ByTrace { // each shard has all spans of its traces, whichever blocks they are in
		results, err := r.round(ctx)
		return answersOf(results), err
	}
	ranked := r.d.ranked(routeOf(r.id).key)
	if len(ranked) < len(r.shards) { // a querier has just gone
		return nil, errNoAgreement
	}
	for _, w := range ranked[:len(r.shards)] {
		r.task.Seeds = append(r.task.Seeds, xxhash.Sum64String(w.Name))
	}
	for range maxRounds {
		results, err := r.round(ctx)
		if err != nil {
			return nil, err
		}
		if sameBasis(results) {
			return answersOf(r.withoutFailed(ctx, results)), nil
		}
		r.d.metrics.retries.WithLabelValues("manifest").Add(float64(len(r.shards)))
		r.task.Refresh = true
	}
	return nil, errNoAgreement
}

// round runs all shards once.
func (r *taskRun[A]) round(ctx context.Context) ([]reported[A], error) {
	task := r.task // a hedged request may outlive the round
	return runParts(ctx, r.d, r.id, r.shards, func(ctx context.Context, q call.Runner, p part) (reported[A], error) {
		own := task
		own.Shard = p.shard
		ctx, report := plan.WithTask(ctx, own)
		answer, err := r.do(ctx, q, p)
		if err == nil && report.Basis == "" {
			err = plan.ErrNoTasks
		}
		return reported[A]{answer, *report}, err
	})
}

// withoutFailed runs the shards again if only some of them know that a block cannot be read. The others have
// hidden duplicates in its favour, and corrected the calls that it would have counted. If that does not work
// in time, the results stay as they are. They name the block in any case.
func (r *taskRun[A]) withoutFailed(ctx context.Context, results []reported[A]) []reported[A] {
	known := map[plan.FailedBlock]bool{}
	for _, one := range results {
		for _, f := range one.Failed {
			if key := (plan.FailedBlock{ID: f.ID, OutOfWindow: f.OutOfWindow}); !known[key] {
				known[key], r.task.Without = true, append(r.task.Without, f)
			}
		}
	}
	if !slices.ContainsFunc(results, func(one reported[A]) bool { return len(one.Failed) < len(known) }) {
		return results
	}
	r.d.metrics.retries.WithLabelValues("failed_block").Add(float64(len(r.shards)))
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	if again, err := r.round(ctx); err == nil && sameBasis(again) {
		return again
	}
	return results
}

func sameBasis[A any](results []reported[A]) bool {
	return !slices.ContainsFunc(results, func(one reported[A]) bool { return one.Basis != results[0].Basis })
}

func answersOf[A any](results []reported[A]) []A {
	out := make([]A, len(results))
	for n := range results {
		out[n] = results[n].answer
	}
	return out
}
