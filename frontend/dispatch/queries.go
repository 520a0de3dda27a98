package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/engine/tags"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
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
func runUnsharded[T any](ctx context.Context, d *Dispatcher, id tenant.ID, key uint64, do func(ctx context.Context, q querygrpc.Querier) ([]T, storage.Completeness, error)) ([]T, storage.Completeness, error) {
	a, err := runJob(ctx, d, id, key, func(ctx context.Context, q querygrpc.Querier, _ bool) (a listed[T], err error) {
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
	err = d.turns.Do(ctx, id, func(ctx context.Context) (err error) {
		out, c, err = runUnsharded(ctx, d, id, affinityKey(id, part), func(ctx context.Context, q querygrpc.Querier) ([]*trace.Trace, storage.Completeness, error) {
			return q.Traces(ctx, id, ids, within)
		})
		return err
	})
	return out, c, err
}

// Search implements frontend.Querier.
func (d *Dispatcher) Search(ctx context.Context, id tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	return runUnsharded(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier) ([]storage.Summary, storage.Completeness, error) {
		return q.Search(ctx, id, query, limit)
	})
}

// Services implements frontend.Querier.
func (d *Dispatcher) Services(ctx context.Context, id tenant.ID) ([]string, storage.Completeness, error) {
	return runUnsharded(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier) ([]string, storage.Completeness, error) {
		return q.Services(ctx, id)
	})
}

// Operations implements frontend.Querier.
func (d *Dispatcher) Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	return runUnsharded(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier) ([]storage.Operation, storage.Completeness, error) {
		return q.Operations(ctx, id, service)
	})
}

// Rollups implements rollups.Source. The request is not sharded, because a block's rollups cover all of
// its traces, and the querier caches each block's partial aggregate.
func (d *Dispatcher) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	return runJob(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier, _ bool) (*rollups.Answer, error) {
		return q.Rollups(ctx, id, req)
	})
}

// SearchTraceQL implements frontend.TraceQL.
func (d *Dispatcher) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	soFar := newInterimAnswers(func(all []*traceql.SearchAnswer) { req.Progress(joinSearch(ctx, req, all)) })
	defer soFar.end()
	memory := traceql.NewMemory(d.opts.MaxMemoryBytes)
	parts, err := runShards(ctx, d, id, storage.TimeRange{Start: req.Start, End: req.End}, func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.SearchAnswer, error) {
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

// TagNames implements frontend.TraceQL.
func (d *Dispatcher) TagNames(ctx context.Context, id tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	answer := func(parts []*traceql.TagNamesAnswer) *traceql.TagNamesAnswer {
		out := &traceql.TagNamesAnswer{}
		lists, completeness := make([][]traceql.ScopeNames, len(parts)), make([]traceql.Completeness, len(parts))
		for i, p := range parts {
			lists[i], completeness[i] = p.Scopes, p.Completeness
		}
		out.Scopes, out.Completeness = tags.JoinNames(lists, req.Limit), joinCompleteness(completeness)
		return out
	}
	soFar := newInterimAnswers(func(all []*traceql.TagNamesAnswer) { req.Progress(answer(all)) })
	defer soFar.end()
	ask := func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.TagNamesAnswer, error) {
		own := *req
		own.Shard, own.Progress = p.shard, soFar.progress(p, req.Progress != nil)
		return q.TagNames(ctx, id, &own)
	}
	if req.Filter == nil { // sources list their names, and a list cannot be split into shards
		return runJob(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier, first bool) (*traceql.TagNamesAnswer, error) {
			return ask(ctx, q, part{first: first})
		})
	}
	parts, err := runShards(ctx, d, id, storage.TimeRange{Start: req.Start, End: req.End}, ask)
	if err != nil {
		return nil, err
	}
	return answer(parts), nil
}

// TagValues implements frontend.TraceQL.
func (d *Dispatcher) TagValues(ctx context.Context, id tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	answer := func(parts []*traceql.TagValuesAnswer) *traceql.TagValuesAnswer {
		out := &traceql.TagValuesAnswer{}
		lists, completeness := make([][]traceql.Value, len(parts)), make([]traceql.Completeness, len(parts))
		for i, p := range parts {
			lists[i], completeness[i] = p.Values, p.Completeness
		}
		out.Values, out.Completeness = tags.JoinValues(ctx, lists, req.Limit), joinCompleteness(completeness)
		return out
	}
	soFar := newInterimAnswers(func(all []*traceql.TagValuesAnswer) { req.Progress(answer(all)) })
	defer soFar.end()
	parts, err := runShards(ctx, d, id, storage.TimeRange{Start: req.Start, End: req.End}, func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.TagValuesAnswer, error) {
		own := *req
		own.Shard, own.Progress = p.shard, soFar.progress(p, req.Progress != nil)
		return q.TagValues(ctx, id, &own)
	})
	if err != nil {
		return nil, err
	}
	return answer(parts), ctx.Err()
}
