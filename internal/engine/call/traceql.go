package call

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Searches has the methods of a querier for TraceQL queries other than metrics.
type Searches interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	// TagNames returns the names of attributes that spans have.
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
	// TagValues returns the values that a field has.
	TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
}

// SearchTraceQL finds the traces that a TraceQL query selects.
var SearchTraceQL = Define(Kind[traceql.SearchRequest, traceql.SearchAnswer]{
	Name:    "SearchTraceQL",
	Compute: Method(Searches.SearchTraceQL),
	Fields: func(r *traceql.SearchRequest) Fields {
		return Fields{Start: &r.Start, End: &r.End, Results: &r.Limit, Shard: &r.Shard, Query: &r.Query}
	},
	Progress: func(r *traceql.SearchRequest) *func(*traceql.SearchAnswer) { return &r.Progress },
	Basis:    func(a *traceql.SearchAnswer) Basis { return Inspected(&a.Completeness, &a.Plan) },
	Split:    splitSearch,
})

func splitSearch(req *traceql.SearchRequest, l Limits) (Split, error) {
	s := Split{By: ByScan, Within: storage.TimeRange{Start: req.Start, End: req.End}, Cost: plan.ScanCost, StopsEarly: true, MayLead: true}
	p, err := engine.New(req.Query.Pipeline, s.Within)
	if err == nil { // the querier reports an error
		if !p.PerSpan() {
			s.Cost = plan.WholeTracesCost
		}
		s.Cost = s.Cost.Reading(p.Columns())
	}
	held := traceql.NewMemory(l.MaxMemoryBytes)
	s.Keep = func(_ context.Context, part any) error {
		found := part.(*traceql.SearchAnswer).Traces
		for i := range found {
			if err := held.Take(found[i].Spansets); err != nil {
				return err
			}
		}
		return nil
	}
	s.Merge = Merging(func(ctx context.Context, parts []*traceql.SearchAnswer, all traceql.Completeness) (*traceql.SearchAnswer, error) {
		return mergeSearch(ctx, req, parts, all), ctx.Err()
	})
	return s, nil
}

// mergeSearch merges the results of several shards into the result that a single querier would return. The
// result is invalid if ctx has ended.
func mergeSearch(ctx context.Context, req *traceql.SearchRequest, parts []*traceql.SearchAnswer, all traceql.Completeness) *traceql.SearchAnswer {
	if len(parts) == 1 {
		return parts[0]
	}
	out := &traceql.SearchAnswer{Completeness: all, Version: commonVersion(parts)}
	by := req.Query.Pipeline.Order()
	sure := uint64(0) // a truncated result says nothing about older traces
	more := false
	for _, p := range parts {
		out.Traces = append(out.Traces, p.Traces...)
		out.Plan = append(out.Plan, p.Plan...)
		more = more || p.Next != nil
		if by == nil && p.Truncated != "" {
			sure = max(sure, p.Oldest)
		}
	}
	if sure > 0 {
		out.Traces = slices.DeleteFunc(out.Traces, func(t traceql.TraceMatch) bool { return t.Start < sure })
	}
	key := func(t *traceql.TraceMatch) *traceql.Key {
		k := &traceql.Key{Start: t.Start, ID: t.ID}
		if by != nil {
			k.By = by.KeyOf(&t.Summary)
		}
		return k
	}
	if ctxsort.Func(ctx, out.Traces, func(a, b traceql.TraceMatch) int { return by.Compare(key(&a), key(&b)) }) != nil {
		return out
	}
	limit := req.Limit
	nth := 0
	if by != nil && req.After != nil {
		nth = int(req.After.Nth)
	}
	if by != nil && by.Limit > 0 {
		limit = max(0, min(limit, by.Limit-nth))
	}
	if len(out.Traces) > limit {
		out.Traces, more = out.Traces[:limit], true
	}
	n := len(out.Traces)
	switch {
	case n == 0 || n < limit && out.Truncated == "":
	case by == nil:
		out.Next = key(&out.Traces[n-1])
		out.Oldest = out.Next.Start
	case more && nth+n != by.Limit:
		out.Next = key(&out.Traces[n-1])
		out.Next.Nth = uint32(nth + n)
	}
	return out
}

// commonVersion returns the Version that all answers have, or else 0.
func commonVersion(parts []*traceql.SearchAnswer) (version uint64) {
	for i, p := range parts {
		if i > 0 && p.Version != version {
			return 0
		}
		version = p.Version
	}
	return version
}
