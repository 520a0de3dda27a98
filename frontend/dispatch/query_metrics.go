package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	enginemetrics "github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// QueryMetrics implements frontend.TraceQL. The queriers count; what stands behind that, like
// averages and topk(), is computed here.
func (d *Dispatcher) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	m, err := enginemetrics.New(req, d.opts.Metrics)
	if err != nil {
		return nil, err
	}
	shards := []storage.Shard{{}} // a rollup covers all traces of its block
	if plan.Scans(m.Needs(), plan.DefaultRules()) {
		if shards, err = d.shards(ctx, id, m.Within()); err != nil {
			return nil, err
		}
	}
	ctx, done := memory.Step(ctx) // of the parts; the caller charges for the answer
	defer done()
	soFar := newInterimAnswers(func(all []*wire.MetricsCount) {
		if a, err := joinMetrics(ctx, m, all, finishedPoints(m, all, len(shards))); err == nil { // else the last answer will say so
			req.Progress(a)
		}
	})
	defer soFar.end()
	parts, err := runParts(ctx, d, id, shards, func(ctx context.Context, q querygrpc.Querier, p part) (*wire.MetricsCount, error) {
		own := *req
		own.Shard, own.Progress = p.shard, nil
		count, err := q.CountMetrics(ctx, id, &own, soFar.progress(p, req.Progress != nil))
		if err == nil {
			err = memory.Of(ctx).Charge(count.Part.MemoryUsed())
		}
		if err == nil {
			soFar.note(p.n, count)
		}
		return count, err
	})
	if err != nil {
		return nil, err
	}
	return joinMetrics(ctx, m, parts, nil)
}

// joinMetrics makes one answer of what the queriers have counted. finished is the points at
// which all of them have counted everything; nil: these are all points.
func joinMetrics(ctx context.Context, m *enginemetrics.Aggregator, parts []*wire.MetricsCount, finished storage.Bitmap) (out *traceql.MetricsAnswer, err error) {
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
	out.Completeness, out.Plan = joinCompleteness(completeness), plan
	out.Truncated = truncated
	return out, nil
}

// finishedPoints are those at which all parts of a query have counted everything.
func finishedPoints(m *enginemetrics.Aggregator, parts []*wire.MetricsCount, shards int) storage.Bitmap {
	finished := m.AllPoints()
	if len(parts) < shards {
		clear(finished) // nothing is known of the others
	}
	for _, p := range parts {
		for i := range finished {
			if i < len(p.Finished) {
				finished[i] &= p.Finished[i]
			} else {
				finished[i] = 0 // a querier of the release before does not say
			}
		}
	}
	return finished
}
