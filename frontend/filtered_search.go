package frontend

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// filterBatch is how many whole traces are read at once.
	filterBatch = 50
	// maxFilteredResults limits the results of one search. Each takes about 1 KB.
	maxFilteredResults = 10_000
)

// SearchFiltered finds traces by a condition that TraceQL cannot express. req selects the candidates,
// which are read whole, newest first. fits tests each candidate, given the time range in which a span must
// start, and yield receives at most req.Limit matches. SearchFiltered modifies req. A caller that keeps a
// trace must charge for it with KeepTrace.
func (f *Frontend) SearchFiltered(ctx context.Context, q Querier, ql TraceQL, id tenant.ID, req *traceql.SearchRequest,
	fits func(*trace.Trace, storage.TimeRange) bool, yield func(*trace.Trace, *storage.Summary) error) (c storage.Completeness, err error) {
	wanted, most := req.Limit, min(f.cfg.MaxTraceQLResults, maxFilteredResults)
	if own := f.opts.Limits.Of(id).Query.MaxResults; own > 0 {
		most = min(most, own)
	}
	if wanted = min(wanted, most); wanted <= 0 {
		return c, nil
	}
	req.Limit, req.SpansPerSpanset = wanted, 1
	for first := true; ; first = false {
		found, err := ql.SearchTraceQL(ctx, id, req)
		if err != nil {
			return c, err
		}
		if first {
			c = found.Completeness.Completeness
		} else {
			c = storage.MergeCompleteness(&c, &found.Completeness.Completeness)
		}
		for now := range slices.Chunk(found.Traces, filterBatch) {
			second, err := forEachWholeTrace(ctx, q, id, now, func(t *trace.Trace, s *storage.Summary) error {
				if wanted == 0 || !fits(t, storage.TimeRange{Start: req.Start, End: req.End}) {
					return nil
				}
				wanted--
				return yield(t, s)
			})
			if c = storage.MergeCompleteness(&c, &second); err != nil || wanted == 0 {
				return c, err
			}
		}
		if found.Next == nil || req.After != nil && *found.Next == *req.After {
			return c, nil
		}
		// Few candidates match. Fetch more per search, because every search has the same cost.
		req.After, req.Limit = found.Next, min(4*req.Limit, most)
	}
}

// forEachWholeTrace fetches the listed traces and calls yield for those that still exist. Their memory is charged
// until it returns.
func forEachWholeTrace(ctx context.Context, q Querier, id tenant.ID, list []traceql.TraceMatch, yield func(*trace.Trace, *storage.Summary) error) (storage.Completeness, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	ids, within := IDsAndRange(list)
	whole, c, err := q.Traces(ctx, id, ids, within)
	for i := 0; i < len(whole) && err == nil; i++ {
		if whole[i] != nil {
			err = yield(whole[i], &list[i].Summary)
		}
	}
	return c, err
}

// KeepTrace charges a trace from SearchFiltered to the request's memory budget.
func KeepTrace(ctx context.Context, t *trace.Trace) error { return memory.Of(ctx).Keep(t.Bytes()) }

// IDsAndRange returns the IDs of traces, and the time range of all of them, for Querier.Traces.
func IDsAndRange(list []traceql.TraceMatch) (ids []trace.ID, within storage.TimeRange) {
	for i := range list {
		t := &list[i]
		ids = append(ids, t.ID)
		if i == 0 {
			within.Start = t.Start
		}
		// A span may end before it starts, and the end of a range is exclusive.
		within.Start, within.End = min(within.Start, t.Start), max(within.End, t.Start+1, t.End+1)
	}
	return ids, within
}
