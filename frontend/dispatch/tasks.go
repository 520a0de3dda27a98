package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// taskRun is a query that queriers may share. A single result is the answer to the whole query, and several are
// partial results.
type taskRun struct {
	d    *Dispatcher
	id   tenant.ID
	do   shardFunc[any]
	work int64 // as far as it is known

	task   plan.Task       // of the lead, or else of all shards
	shards []storage.Shard // if the query has no lead
}

// reported is the result of a querier, and what it is based on.
type reported struct {
	answer any
	plan.Report
}

// isLed reports whether the first result is that of a lead.
func (r *taskRun) isLed() bool { return r.task.MaxLiveWork != 0 }

// offer returns the task for the querier that gets the query first.
func (r *taskRun) offer(how call.Sharding) plan.Task {
	task := plan.Task{Totals: true, MaxWork: int64(r.d.cfg.ShardSpans), MaxLiveWork: r.d.opts.MaxLiveWork, Large: how == call.ByScan}
	if how != call.ByBlock {
		task.RowGroupRows = r.d.opts.RowGroupRows
	}
	return task
}

// tryLead offers the query to a lead. ok is false if it must be sharded with its live spans instead.
func (r *taskRun) tryLead(ctx context.Context, how call.Sharding) (parts []any, ok bool, err error) {
	r.task = r.offer(how)
	parts, err = r.agree(ctx)
	if large, ok := errors.AsType[*plan.TooMuchWorkError](err); ok {
		r.work = large.Work
	} else if !errors.Is(err, errNoAgreement) {
		r.d.metrics.shards.Observe(float64(max(len(parts)-1, 1)))
		return parts, true, err
	}
	r.task = plan.Task{}
	return nil, false, nil
}

// runScan runs a query that queriers share by trace.
func (r *taskRun) runScan(ctx context.Context, shards []storage.Shard, mayLead bool) ([]any, error) {
	if mayLead && len(shards) > 1 {
		if parts, ok, err := r.tryLead(ctx, call.ByScan); ok {
			return parts, err
		}
	}
	r.d.metrics.shards.Observe(float64(len(shards)))
	return runParts(ctx, r.d, r.id, shards, r.do)
}

// runTasks runs a query that is usually small. It offers the whole query to the tenant's querier, so a small one
// takes one call.
//
// If the shards do not agree on the blocks, the query cannot be sharded exactly, and runs whole.
func (r *taskRun) runTasks(ctx context.Context, how call.Sharding) ([]any, error) {
	d := r.d
	if d.maxShards() > 1 {
		if parts, ok, err := r.tryLead(ctx, how); ok {
			return parts, err
		}
	}
	if r.shards = d.shardsFor(r.work, minAggregateShards); len(r.shards) > 1 {
		parts, err := r.runWithLive(ctx, how)
		if !errors.Is(err, errNoAgreement) {
			d.metrics.shards.Observe(float64(len(r.shards)))
			return parts, err
		}
		reason := "manifest"
		if errors.Is(err, plan.ErrDifferingCopies) {
			reason = "copies"
		}
		d.metrics.unsharded.WithLabelValues(reason).Inc()
	}
	d.metrics.shards.Observe(1)
	results, err := r.runShards(ctx, shardsOf(1), plan.Task{Totals: true})
	return answersOf(results), err
}

// runWithLive runs shards that each ask the ingesters for their own traces.
func (r *taskRun) runWithLive(ctx context.Context, how call.Sharding) ([]any, error) {
	if how == call.ByTrace { // each shard has all spans of its traces, whichever blocks they are in
		results, err := r.round(ctx)
		return answersOf(results), err
	}
	if r.task.Seeds = r.seeds(len(r.shards)); r.task.Seeds == nil {
		return nil, errNoAgreement
	}
	return r.agree(ctx)
}

// seeds returns plan.Task.Seeds for n shards, or nil if a querier has just gone.
func (r *taskRun) seeds(n int) (seeds []uint64) {
	ranked := r.d.ranked(routeOf(r.id).key)
	if len(ranked) < n {
		return nil
	}
	for _, w := range ranked[:n] {
		seeds = append(seeds, xxhash.Sum64String(w.Name))
	}
	return seeds
}

// maxRounds is how often the shards of a query are run to have them use the same manifest. From the second
// round on, all of them read it from the store at the same moment, and reuse what they have cached.
const maxRounds = 4

var errNoAgreement = errors.New("the queriers use different versions of the manifest")

// agree runs rounds until all results have the same basis.
func (r *taskRun) agree(ctx context.Context) ([]any, error) {
	for range maxRounds {
		results, err := r.round(ctx)
		if errors.Is(err, plan.ErrDifferingCopies) { // another round would find them again
			return nil, fmt.Errorf("%w: %w", errNoAgreement, err)
		}
		if err != nil && !errors.Is(err, plan.ErrOtherManifest) {
			return nil, err
		}
		if err == nil && sameBasis(results) {
			return answersOf(r.withoutFailed(ctx, results)), nil
		}
		r.d.metrics.retries.WithLabelValues("manifest").Add(float64(len(r.d.shardsFor(r.work, minAggregateShards))))
		r.task.Refresh = true
	}
	return nil, errNoAgreement
}

// round runs the query once.
func (r *taskRun) round(ctx context.Context) ([]reported, error) {
	if r.isLed() {
		return r.ledRound(ctx)
	}
	return r.runShards(ctx, r.shards, r.task)
}

// runShards runs a task for each of some shards.
func (r *taskRun) runShards(ctx context.Context, shards []storage.Shard, task plan.Task) ([]reported, error) {
	return runParts(ctx, r.d, r.id, shards, func(ctx context.Context, q call.Runner, p part) (reported, error) {
		return r.ask(ctx, q, p, task)
	})
}

// ask gives a querier its part of a task.
func (r *taskRun) ask(ctx context.Context, q call.Runner, p part, task plan.Task) (reported, error) {
	task.Shard, p.task = p.shard, true
	ctx, report := plan.WithTask(ctx, task)
	answer, err := r.do(ctx, q, p)
	if err == nil && report.Basis == "" && !p.shard.All() { // it has ignored the task, so its answer is no part
		err = errNoAgreement
	}
	return reported{answer, *report}, err
}

// withoutFailed runs the shards again if only some of them know that a block cannot be read. The others have
// hidden duplicates in its favour, and corrected the calls that it would have counted. If that does not work
// in time, the results stay as they are. They name the block in any case.
func (r *taskRun) withoutFailed(ctx context.Context, results []reported) []reported {
	known := map[plan.FailedBlock]bool{}
	for _, one := range results {
		for _, f := range one.Failed {
			if key := (plan.FailedBlock{ID: f.ID, OutOfWindow: f.OutOfWindow}); !known[key] {
				known[key], r.task.Without = true, append(r.task.Without, f)
			}
		}
	}
	if !slices.ContainsFunc(results, func(one reported) bool { return len(one.Failed) < len(known) }) {
		return results
	}
	r.d.metrics.retries.WithLabelValues("failed_block").Add(float64(len(results)))
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	again, err := r.round(ctx)
	lacksMore := func(one reported) bool { return len(one.Failed) > len(known) } // as a shard does that runs out of time
	if err != nil || !sameBasis(again) || slices.ContainsFunc(again, lacksMore) {
		return results
	}
	return again
}

func sameBasis(results []reported) bool {
	return !slices.ContainsFunc(results, func(one reported) bool { return one.Basis != results[0].Basis })
}

func answersOf(results []reported) []any {
	out := make([]any, len(results))
	for n := range results {
		out[n] = results[n].answer
	}
	return out
}
