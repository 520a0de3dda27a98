package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// lookupShards is the number of ID ranges that trace lookups are routed by, so that each querier caches
// the Bloom filters for its own IDs.
const lookupShards = 64

// listed is a list with its completeness.
type listed[T any] struct {
	list []T
	storage.Completeness
}

// runUnsharded runs a query on a single querier.
func runUnsharded[T any](ctx context.Context, d *Dispatcher, id tenant.ID, to route, do func(ctx context.Context, q querygrpc.Querier) ([]T, storage.Completeness, error)) ([]T, storage.Completeness, error) {
	a, err := runJob(ctx, d, id, to, func(ctx context.Context, q querygrpc.Querier, _ bool) (a listed[T], err error) {
		a.list, a.Completeness, err = do(ctx, q)
		return a, err
	})
	return a.list, a.Completeness, err
}

// Trace implements frontend.Querier.
func (d *Dispatcher) Trace(ctx context.Context, id tenant.ID, tid trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	out, c, err := d.Traces(ctx, id, []trace.ID{tid}, within)
	if err != nil {
		return nil, c, err
	}
	return out[0], c, nil
}

// Traces implements frontend.Querier. If the memory budget is exhausted, it retries when memory is
// available.
func (d *Dispatcher) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) (out []*trace.Trace, c storage.Completeness, err error) {
	part := storage.Shard{Of: lookupShards}
	for len(ids) > 0 && !part.Has(&ids[0]) {
		part.N++
	}
	err = d.turns.Do(ctx, string(id), func(ctx context.Context) (err error) {
		out, c, err = runUnsharded(ctx, d, id, lookupRoute(id, part), func(ctx context.Context, q querygrpc.Querier) ([]*trace.Trace, storage.Completeness, error) {
			return q.Traces(ctx, id, ids, within)
		})
		return err
	})
	return out, c, err
}

// SearchTraceQL implements frontend.TraceQL.
func (d *Dispatcher) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	soFar := newInterimAnswers(func(all []*traceql.SearchAnswer) { req.Progress(joinSearch(ctx, req, all)) })
	defer soFar.end()
	memory := traceql.NewMemory(d.opts.MaxMemoryBytes)
	s := scan{within: storage.TimeRange{Start: req.Start, End: req.End}, cost: plan.ScanCost}
	if p, err := engine.New(req.Query.Pipeline, s.within); err == nil { // the querier reports an error
		if !p.PerSpan() {
			s.cost = plan.WholeTracesCost
		}
		s.cost = s.cost.Reading(p.Columns())
	}
	parts, err := runScan(ctx, d, id, s, func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.SearchAnswer, error) {
		own := *req
		own.Shard, own.Progress = p.shard, soFar.progress(p, req.Progress != nil)
		a, err := q.SearchTraceQL(ctx, id, &own)
		if err != nil {
			return nil, err
		}
		for i := range a.Traces {
			if err := memory.Take(a.Traces[i].Spansets); err != nil {
				return nil, err
			}
		}
		return a, nil
	})
	if err != nil {
		return nil, err
	}
	return joinSearch(ctx, req, parts), ctx.Err()
}
