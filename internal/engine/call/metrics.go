package call

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

type metricsSource interface {
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
}

// QueryMetrics answers a TraceQL metrics query. It never travels between processes: the queriers compute partial
// aggregates with CountMetrics, and the later stages, such as averages and topk(), run in the merge.
var QueryMetrics = &Kind[traceql.MetricsRequest, traceql.MetricsAnswer]{
	Name:     "QueryMetrics",
	Compute:  Method(metricsSource.QueryMetrics),
	Fields:   func(r *traceql.MetricsRequest) Fields { return Fields{Query: &r.Query} },
	Progress: func(r *traceql.MetricsRequest) *func(*traceql.MetricsAnswer) { return &r.Progress },
	Basis:    func(a *traceql.MetricsAnswer) Basis { return Inspected(&a.Completeness, &a.Plan) },
	Split:    splitMetrics,
}

// Count is the request of CountMetrics.
type Count struct {
	traceql.MetricsRequest
	// Counted, if not nil, is called at intervals with what is counted so far.
	Counted func(*wire.MetricsCount) `json:"-"`
}

type countSource interface {
	CountMetrics(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error)
}

// CountMetrics computes the partial aggregate of a metrics query.
var CountMetrics = Define(Kind[Count, wire.MetricsCount]{
	Name: "CountMetrics",
	Compute: Method(func(q countSource, ctx context.Context, id tenant.ID, r *Count) (*wire.MetricsCount, error) {
		return q.CountMetrics(ctx, id, &r.MetricsRequest, r.Counted)
	}),
	Fields:   func(r *Count) Fields { return Fields{Shard: &r.Shard, Query: &r.Query} },
	Progress: func(r *Count) *func(*wire.MetricsCount) { return &r.Counted },
	Basis:    func(a *wire.MetricsCount) Basis { return Inspected(&a.Completeness, &a.Plan) },
})

func splitMetrics(req *traceql.MetricsRequest, l Limits) (Split, error) {
	passes := metrics.NewPasses(req)
	return splitPass(passes, passes.Next(), l)
}

// splitPass returns the Split for one pass of a metrics query.
func splitPass(passes *metrics.Passes, req *traceql.MetricsRequest, l Limits) (Split, error) {
	m, err := metrics.New(req, l.Metrics)
	if err != nil {
		return Split{}, err
	}
	s := Split{By: ByBlock, PartKind: CountMetrics, PartRequest: &Count{MetricsRequest: *req}, MergesOne: true}
	if plan.Scans(m.Needs(), plan.DefaultRules()) { // otherwise a rollup covers all traces of its block
		s.By, s.Within, s.Cost, s.MayLead = ByScan, m.Within(), costOf(m), true
	}
	s.Keep = func(ctx context.Context, part any) error {
		return memory.Of(ctx).Charge(part.(*wire.MetricsCount).Part.MemoryUsed())
	}
	s.Merge = Merging(func(ctx context.Context, parts []*wire.MetricsCount, all traceql.Completeness) (*traceql.MetricsAnswer, error) {
		if err := withTotal(ctx, m, parts, func(total *metrics.Aggregator) error { return passes.Add(ctx, total) }); err != nil {
			return nil, err
		}
		passes.Record(all, planOf(parts))
		return passes.Answer(), passes.Charge(ctx)
	})
	s.Next = func() (Split, bool, error) {
		next := passes.Next()
		if next == nil {
			return Split{}, false, nil
		}
		s, err := splitPass(passes, next, l)
		return s, true, err
	}
	s.Interim = func(shards int) Merge {
		return Merging(func(ctx context.Context, parts []*wire.MetricsCount, all traceql.Completeness) (*traceql.MetricsAnswer, error) {
			return mergeFinished(ctx, m, parts, all, finishedPoints(m, parts, shards))
		})
	}
	return s, nil
}

// costOf returns the cost of a metrics query that scans blocks.
func costOf(m *metrics.Aggregator) plan.Cost {
	switch {
	case m.IsCompare():
		return plan.CompareCost
	case m.PerSpan() || m.Needs().RootsOnly:
		return plan.ScanCost.Reading(m.Columns())
	}
	return plan.WholeTracesCost.Reading(m.Columns())
}

// withTotal adds up the queriers' partial aggregates, and calls use while their sum is charged.
func withTotal(ctx context.Context, m *metrics.Aggregator, parts []*wire.MetricsCount, use func(*metrics.Aggregator) error) error {
	total := m.Fork()
	held := memory.NewMeter(ctx)
	defer held.Release()
	for _, p := range parts {
		if err := total.Add(ctx, p.Part); err != nil {
			return err
		}
		if err := held.Reach(int(total.MemoryUsed())); err != nil {
			return err
		}
	}
	return use(total)
}

func planOf(parts []*wire.MetricsCount) (steps []traceql.PlanStep) {
	for _, p := range parts {
		steps = append(steps, p.Plan...)
	}
	return steps
}

// mergeFinished returns an interim answer with the points that all queriers have completed.
func mergeFinished(ctx context.Context, m *metrics.Aggregator, parts []*wire.MetricsCount, all traceql.Completeness, finished storage.Bitmap) (*traceql.MetricsAnswer, error) {
	out := new(traceql.MetricsAnswer)
	if finished.Any() {
		err := withTotal(ctx, m, parts, func(total *metrics.Aggregator) (err error) {
			out, err = total.Finished(ctx, finished)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	out.Completeness = all
	out.Plan = planOf(parts)
	return out, nil
}

// finishedPoints returns the points that every shard of a query has completed.
func finishedPoints(m *metrics.Aggregator, parts []*wire.MetricsCount, shards int) storage.Bitmap {
	finished := m.AllPoints()
	if len(parts) < shards {
		clear(finished) // some shards have not reported yet
	}
	for _, p := range parts {
		for i := range finished {
			if i < len(p.Finished) {
				finished[i] &= p.Finished[i]
			} else {
				finished[i] = 0
			}
		}
	}
	return finished
}
