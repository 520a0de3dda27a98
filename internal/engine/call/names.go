package call

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Each block lists its services, span names and attribute names in its index. Queries that these lists answer
// are sharded by block, because with ranges of trace IDs every shard would read every list.

// Services lists the names of services. Its request is nil.
var Services = Define(Kind[any, List[string]]{
	Name: "Services",
	Compute: Method(func(q Lists, ctx context.Context, id tenant.ID, _ *any) (*List[string], error) {
		return listOf(q.Services(ctx, id))
	}),
	Basis: ListBasis[string],
	Split: func(*any, Limits) (Split, error) { return union(strings.Compare), nil },
})

// Operations lists the operations of a service. If a shard has more than fit into its memory, the answer says so.
var Operations = Define(Kind[string, List[storage.Operation]]{
	Name: "Operations",
	Compute: Method(func(q Lists, ctx context.Context, id tenant.ID, service *string) (*List[storage.Operation], error) {
		return listOf(q.Operations(ctx, id, *service))
	}),
	Basis: ListBasis[storage.Operation],
	Split: func(*string, Limits) (Split, error) { return union(compareOperations), nil },
})

// union is the Split whose answer is the sorted union of the shards' lists.
func union[T comparable](compare func(a, b T) int) Split {
	merge := func(_ context.Context, parts []*List[T], all traceql.Completeness) (*List[T], error) {
		list := []T{}
		for _, p := range parts {
			list = append(list, p.List...)
		}
		slices.SortFunc(list, compare)
		return &List[T]{slices.Compact(list), all.Completeness}, nil
	}
	return Split{By: ByBlock, Merge: Merging(merge)}
}

// TagNames lists the names of attributes.
var TagNames = Define(Kind[traceql.TagNamesRequest, traceql.TagNamesAnswer]{
	Name:    "TagNames",
	Compute: Method(Searches.TagNames),
	Fields: func(r *traceql.TagNamesRequest) Fields {
		return Fields{Start: &r.Start, End: &r.End, Shard: &r.Shard, Filter: &r.Filter}
	},
	Progress: func(r *traceql.TagNamesRequest) *func(*traceql.TagNamesAnswer) { return &r.Progress },
	Basis:    func(a *traceql.TagNamesAnswer) Basis { return Inspected(&a.Completeness, nil) },
	Split: func(r *traceql.TagNamesRequest, _ Limits) (Split, error) {
		s := splitTags(r.Filter == nil, r.Start, r.End)
		s.Merge = Merging(func(_ context.Context, parts []*traceql.TagNamesAnswer, all traceql.Completeness) (*traceql.TagNamesAnswer, error) {
			lists := make([][]traceql.ScopeNames, len(parts))
			for i, p := range parts {
				lists[i] = p.Scopes
			}
			return &traceql.TagNamesAnswer{Scopes: tags.JoinNames(lists, r.Limit), Completeness: all}, nil
		})
		return s, nil
	},
})

// TagValues lists the values of a field.
var TagValues = Define(Kind[traceql.TagValuesRequest, traceql.TagValuesAnswer]{
	Name:    "TagValues",
	Compute: Method(Searches.TagValues),
	Fields: func(r *traceql.TagValuesRequest) Fields {
		return Fields{Start: &r.Start, End: &r.End, Shard: &r.Shard, Filter: &r.Filter}
	},
	Progress: func(r *traceql.TagValuesRequest) *func(*traceql.TagValuesAnswer) { return &r.Progress },
	Basis:    func(a *traceql.TagValuesAnswer) Basis { return Inspected(&a.Completeness, nil) },
	Split: func(r *traceql.TagValuesRequest, _ Limits) (Split, error) {
		s := splitTags(mayBeListed(r), r.Start, r.End)
		s.MergesOne = true
		s.Merge = Merging(func(ctx context.Context, parts []*traceql.TagValuesAnswer, all traceql.Completeness) (*traceql.TagValuesAnswer, error) {
			lists := make([][]traceql.Value, len(parts))
			for i, p := range parts {
				lists[i] = p.Values
			}
			return &traceql.TagValuesAnswer{Values: tags.JoinValues(ctx, lists, r.Limit), Completeness: all}, ctx.Err()
		})
		return s, nil
	},
})

func splitTags(listed bool, start, end uint64) Split {
	if listed {
		return Split{By: ByBlock}
	}
	return Split{By: ByScan, Within: storage.TimeRange{Start: start, End: end}, Cost: plan.ScanCost.WithAttributes(1), MayLead: true}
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

func compareOperations(a, b storage.Operation) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
}
