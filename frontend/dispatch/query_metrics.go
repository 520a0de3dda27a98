package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	enginemetrics "github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// QueryMetrics implements frontend.TraceQL. The queriers compute partial aggregates, and the later stages,
// such as averages and topk(), run here.
func (d *Dispatcher) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	m, err := enginemetrics.New(req, d.opts.Metrics)
	if err != nil {
		return nil, err
	}
	how, shards := byBlock, []storage.Shard{{}} // a rollup covers all traces of its block
	if plan.Scans(m.Needs(), plan.DefaultRules()) {
		how = byTrace
		if shards, err = d.shards(ctx, id, scan{m.Within(), costOf(m), minAggregateShards}); err != nil {
			return nil, err
		}
	}
	ctx, done := memory.Step(ctx) // for the partial aggregates; the caller charges for the result
	defer done()
	soFar := newInterimAnswers(func(all []*wire.MetricsCount) {
		if a, err := joinMetrics(ctx, m, how, all, finishedPoints(m, all, len(shards))); err == nil { // the final result reports any error
			req.Progress(a)
		}
	})
	defer soFar.end()
	count := func(ctx context.Context, q querygrpc.Querier, p part) (*wire.MetricsCount, error) {
		own := *req
		if own.Progress = nil; how == byTrace {
			own.Shard = p.shard
		}
		// Sharded by block, no point is final before all shards are known to have used the same blocks.
		interim := how == byTrace || p.shard.All()
		count, err := q.CountMetrics(ctx, id, &own, soFar.progress(p, interim && req.Progress != nil))
		if err == nil {
			err = memory.Of(ctx).Charge(count.Part.MemoryUsed())
		}
		if err == nil && interim {
			soFar.record(p.n, count)
		}
		return count, err
	}
	var parts []*wire.MetricsCount
	if how == byBlock {
		parts, err = runTasks(ctx, d, id, how, count)
	} else {
		d.metrics.shards.Observe(float64(len(shards)))
		parts, err = runParts(ctx, d, id, shards, count)
	}
	if err != nil {
		return nil, err
	}
	return joinMetrics(ctx, m, how, parts, nil)
}

// costOf returns the cost of a metrics query that scans blocks.
func costOf(m *enginemetrics.Aggregator) plan.Cost {
	switch {
	case m.IsCompare():
		return plan.CompareCost
	case m.PerSpan() || m.Needs().RootsOnly:
		return plan.ScanCost.Reading(m.Columns())
	}
	return plan.WholeTracesCost.Reading(m.Columns())
}

// joinMetrics merges the queriers' partial aggregates into one result. finished marks the points that all
// queriers have completed. Nil means all points.
func joinMetrics(ctx context.Context, m *enginemetrics.Aggregator, how sharding, parts []*wire.MetricsCount, finished storage.Bitmap) (out *traceql.MetricsAnswer, err error) {
	total := m.Fork()
	held := memory.NewMeter(ctx)
	defer held.Release()
	var completeness []traceql.Completeness
	var plan []traceql.PlanStep
	for _, p := range parts {
		if finished == nil || finished.Any() {
			if err = total.Add(ctx, p.Part); err == nil {
				err = held.Reach(int(total.MemoryUsed()))
			}
			if err != nil {
				return nil, err
			}
		}
		completeness, plan = append(completeness, p.Completeness), append(plan, p.Plan...)
	}
	if finished == nil {
		out, err = total.Answer(ctx)
	} else {
		out, err = total.Finished(ctx, finished)
	}
	if err != nil {
		return nil, err
	}
	truncated := out.Truncated
	out.Completeness, out.Plan = how.join(completeness), plan
	out.Truncated = truncated
	return out, nil
}

// finishedPoints returns the points that every shard of a query has completed.
func finishedPoints(m *enginemetrics.Aggregator, parts []*wire.MetricsCount, shards int) storage.Bitmap {
	finished := m.AllPoints()
	if len(parts) < shards {
		clear(finished) // some shards have not reported yet
	}
	for _, p := range parts {
		for i := range finished {
			if i < len(p.Finished) {
				finished[i] &= p.Finished[i]
			} else {
				finished[i] = 0 // queriers of the previous release do not report this
			}
		}
	}
	return finished
}
