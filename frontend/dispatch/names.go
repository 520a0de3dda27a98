package dispatch

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/engine/tags"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Each block lists its services, span names and attribute names in its index. Queries that these lists answer
// are sharded by block, because with ranges of trace IDs every shard would read every list.

// Services implements frontend.Querier.
func (d *Dispatcher) Services(ctx context.Context, id tenant.ID) ([]string, storage.Completeness, error) {
	lists, err := runLists(ctx, d, id, func(ctx context.Context, q querygrpc.Querier) ([]string, storage.Completeness, error) {
		return q.Services(ctx, id)
	})
	if err != nil {
		return nil, storage.Completeness{}, err
	}
	out := joinLists(lists, strings.Compare)
	return out.list, out.Completeness, nil
}

// Operations implements frontend.Querier. If a shard has more names than fit into its memory, the answer says so.
func (d *Dispatcher) Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	lists, err := runLists(ctx, d, id, func(ctx context.Context, q querygrpc.Querier) ([]storage.Operation, storage.Completeness, error) {
		return q.Operations(ctx, id, service)
	})
	if err != nil {
		return nil, storage.Completeness{}, err
	}
	out := joinLists(lists, func(a, b storage.Operation) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	return out.list, out.Completeness, nil
}

func runLists[T any](ctx context.Context, d *Dispatcher, id tenant.ID, do func(context.Context, querygrpc.Querier) ([]T, storage.Completeness, error)) ([]listed[T], error) {
	return runTasks(ctx, d, id, byBlock, func(ctx context.Context, q querygrpc.Querier, _ part) (a listed[T], err error) {
		a.list, a.Completeness, err = do(ctx, q)
		return a, err
	})
}

// joinLists returns the sorted union of the shards' lists.
func joinLists[T comparable](lists []listed[T], compare func(a, b T) int) listed[T] {
	if len(lists) == 1 {
		return lists[0]
	}
	all, completeness := []T{}, make([]storage.Completeness, len(lists))
	for n, l := range lists {
		all, completeness[n] = append(all, l.list...), l.Completeness
	}
	slices.SortFunc(all, compare)
	return listed[T]{slices.Compact(all), byBlock.joinSources(completeness)}
}

// runTags runs a query for tag names or values. Sharded by block, it passes do no shard for the request, and
// only the whole query reports its progress: a shard may have to run again.
func runTags[A any](ctx context.Context, d *Dispatcher, id tenant.ID, how sharding, within storage.TimeRange, do shardFunc[A]) ([]A, error) {
	if how == byTrace {
		return runScan(ctx, d, id, scan{within, plan.ScanCost.WithAttributes(1), minAggregateShards}, do)
	}
	return runTasks(ctx, d, id, byBlock, func(ctx context.Context, q querygrpc.Querier, p part) (A, error) {
		return do(ctx, q, part{first: p.first && p.shard.All()})
	})
}

// TagNames implements frontend.TraceQL.
func (d *Dispatcher) TagNames(ctx context.Context, id tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	how := byTrace
	if req.Filter == nil {
		how = byBlock
	}
	answer := func(parts []*traceql.TagNamesAnswer) *traceql.TagNamesAnswer {
		out := &traceql.TagNamesAnswer{}
		lists, completeness := make([][]traceql.ScopeNames, len(parts)), make([]traceql.Completeness, len(parts))
		for i, p := range parts {
			lists[i], completeness[i] = p.Scopes, p.Completeness
		}
		out.Scopes, out.Completeness = tags.JoinNames(lists, req.Limit), how.join(completeness)
		return out
	}
	soFar := newInterimAnswers(func(all []*traceql.TagNamesAnswer) { req.Progress(answer(all)) })
	defer soFar.end()
	parts, err := runTags(ctx, d, id, how, storage.TimeRange{Start: req.Start, End: req.End}, func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.TagNamesAnswer, error) {
		own := *req
		own.Shard, own.Progress = p.shard, soFar.progress(p, req.Progress != nil)
		return q.TagNames(ctx, id, &own)
	})
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 {
		return parts[0], nil
	}
	return answer(parts), nil
}

// TagValues implements frontend.TraceQL.
func (d *Dispatcher) TagValues(ctx context.Context, id tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	how := byTrace
	if mayBeListed(req) {
		how = byBlock
	}
	answer := func(parts []*traceql.TagValuesAnswer) *traceql.TagValuesAnswer {
		out := &traceql.TagValuesAnswer{}
		lists, completeness := make([][]traceql.Value, len(parts)), make([]traceql.Completeness, len(parts))
		for i, p := range parts {
			lists[i], completeness[i] = p.Values, p.Completeness
		}
		out.Values, out.Completeness = tags.JoinValues(ctx, lists, req.Limit), how.join(completeness)
		return out
	}
	soFar := newInterimAnswers(func(all []*traceql.TagValuesAnswer) { req.Progress(answer(all)) })
	defer soFar.end()
	parts, err := runTags(ctx, d, id, how, storage.TimeRange{Start: req.Start, End: req.End}, func(ctx context.Context, q querygrpc.Querier, p part) (*traceql.TagValuesAnswer, error) {
		own := *req
		own.Shard, own.Progress = p.shard, soFar.progress(p, req.Progress != nil)
		return q.TagValues(ctx, id, &own)
	})
	if err != nil {
		return nil, err
	}
	return answer(parts), ctx.Err()
}

// mayBeListed reports whether a request names no fields but the service and the span name, and concerns single
// spans. The lists of blocks answer most such requests. The others scan the blocks of their shard.
func mayBeListed(req *traceql.TagValuesRequest) bool {
	isListed := func(f *traceql.Field) bool {
		return *f == traceql.Field{Intrinsic: traceql.SpanName} || *f == traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}
	}
	ok := isListed(req.Field)
	if !ok || req.Filter == nil {
		return ok
	}
	p, err := engine.New(&traceql.Pipeline{Stages: []traceql.Stage{req.Filter}}, storage.TimeRange{})
	if err != nil {
		return false // the querier reports it
	}
	p.EachField(func(f *traceql.Field) { ok = ok && isListed(f) })
	return ok && p.PerSpan()
}
