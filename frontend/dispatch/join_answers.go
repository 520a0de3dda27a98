package dispatch

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// join merges the completeness of several shards' results.
func (how sharding) join(of []traceql.Completeness) traceql.Completeness {
	if len(of) == 1 {
		return of[0]
	}
	out := traceql.Completeness{Newest: math.MaxUint64}
	for _, c := range of {
		out.SourcesPlanned += c.SourcesPlanned
		out.SourcesRead += c.SourcesRead
		out.SourcesPruned += c.SourcesPruned
		out.BlockBytes = max(out.BlockBytes, c.BlockBytes) // every shard plans the same blocks
		out.Horizon = max(out.Horizon, c.Horizon)
		out.Ahead = max(out.Ahead, c.Ahead)
		out.Gets += c.Gets
		out.Bytes += c.Bytes
		out.Replaying, out.Estimated = out.Replaying || c.Replaying, out.Estimated || c.Estimated
		out.Spans += c.Spans
		out.Traces += c.Traces
		out.Newest, out.Oldest = min(out.Newest, c.Newest), max(out.Oldest, c.Oldest)
		if out.Truncated == "" {
			out.Truncated = c.Truncated
		}
		out.Sampled = out.Sampled || c.Sampled
		out.AddFailed(c.Failed) // the same source may have failed for several
	}
	slices.SortFunc(out.Failed, func(a, b storage.FailedSource) int { return strings.Compare(a.Name, b.Name) })
	if how == byBlock { // every shard reports the sources of the whole query
		worst := slices.MinFunc(of, func(a, b traceql.Completeness) int { return a.SourcesRead - b.SourcesRead })
		out.SourcesPlanned, out.SourcesRead, out.SourcesPruned = worst.SourcesPlanned, worst.SourcesRead, worst.SourcesPruned
		out.Completeness = out.Consistent()
	}
	return out
}

// joinSources is join for answers that have no statistics of TraceQL.
func (how sharding) joinSources(of []storage.Completeness) storage.Completeness {
	all := make([]traceql.Completeness, len(of))
	for n := range of {
		all[n].Completeness = of[n]
	}
	return how.join(all).Completeness
}

// joinSearch merges the results of several shards into the result that a single querier would return. The
// result is invalid if ctx has ended.
func joinSearch(ctx context.Context, req *traceql.SearchRequest, parts []*traceql.SearchAnswer) *traceql.SearchAnswer {
	if len(parts) == 1 {
		return parts[0]
	}
	out := &traceql.SearchAnswer{}
	var completeness []traceql.Completeness
	by := req.Query.Pipeline.Order()
	sure := uint64(0) // a truncated result says nothing about older traces
	more := false
	for _, p := range parts {
		completeness = append(completeness, p.Completeness)
		out.Traces = append(out.Traces, p.Traces...)
		out.Plan = append(out.Plan, p.Plan...)
		more = more || p.Next != nil
		if by == nil && p.Truncated != "" {
			sure = max(sure, p.Oldest)
		}
	}
	out.Completeness = byTrace.join(completeness)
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
