package search

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// orderedBytes estimates the memory of one matching trace while the search collects all matches.
const orderedBytes = 128

// orderedAtOnce is the number of trace summaries that are read at a time for sorting.
const orderedAtOnce = 4096

// orderedTrace is a trace with its sort key.
type orderedTrace struct {
	split.Trace
	key uint64
}

// findInOrder finds all matching traces and returns the first ones in the query's order. Ties are broken
// by newest first. If a limit stops the search early, the query is refused, because the top of a partial
// result would be misleading.
func (s *traceSearch) findInOrder(ctx context.Context, out *traceql.SearchAnswer) ([]split.Trace, error) {
	var after traceql.Key
	if s.req.After != nil {
		after = *s.req.After
	}
	by, limit := s.req.Query.Pipeline.Order(), s.req.Limit
	if by.Limit > 0 {
		limit = max(0, min(limit, by.Limit-int(after.Nth)))
	}
	s.search.thinOut = func(ctx context.Context, sources []int32, found [][]split.Trace) error {
		return s.thinOut(ctx, sources, found, limit)
	}
	most := int(min(s.set.MaxMemoryBytes/orderedBytes, math.MaxInt32))
	s.newest = &newestTraces{limit: most}
	all, err := s.run(ctx, s.within)
	if err != nil {
		return nil, err
	}
	if s.truncated != "" {
		return nil, &traceql.RequestError{Field: "q", Reason: s.truncated}
	}
	if len(all) == most {
		return nil, s.set.OverMemoryLimit("q", "more traces match than can be sorted in %s; use a shorter time range, or set a minimum duration")
	}
	out.Completeness = s.completeness()
	var first []orderedTrace
	more := false
	err = s.set.Step(ctx, "order traces", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		first, more, err = s.firstInOrder(ctx, all, limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	if nth := int(after.Nth) + limit; more && limit > 0 && nth != by.Limit {
		last := first[limit-1]
		out.Next = &traceql.Key{Start: last.Start, ID: last.ID, By: last.key, Nth: uint32(nth)}
	}
	found := make([]split.Trace, len(first))
	for i := range first {
		found[i] = first[i].Trace
	}
	return found, nil
}

// thinOut reduces the matches of each source to the split traces and the first limit+1 of the others. The
// extra trace shows whether there is a next page. Finding the split traces has a cost, so a small result
// is left as it is.
func (s *traceSearch) thinOut(ctx context.Context, sources []int32, found [][]split.Trace, limit int) error {
	all := 0
	for _, list := range found {
		all += len(list)
	}
	if all <= max(orderedAtOnce, 2*limit) {
		return nil
	}
	if err := s.set.Split.Find(ctx, sources); err != nil {
		return err
	}
	return s.set.Step(ctx, "order traces", "", func(ctx context.Context, _ *traceql.PlanStep) error {
		for k, list := range found {
			var kept []split.Trace
			whole := slices.DeleteFunc(list, func(c split.Trace) bool {
				inSeveral := c.Unsure || s.set.Split.Has(traceindex.Hash(&c.ID))
				if inSeveral {
					kept = append(kept, c)
				}
				return inSeveral
			})
			first, _, err := s.firstInOrder(ctx, whole, limit+1)
			if err != nil {
				return err
			}
			for i := range first {
				kept = append(kept, first[i].Trace)
			}
			found[k] = kept
		}
		return nil
	})
}

// firstInOrder returns the first traces after the client's cursor. more reports whether further traces
// follow.
func (s *traceSearch) firstInOrder(ctx context.Context, all []split.Trace, limit int) (first []orderedTrace, more bool, err error) {
	by := s.req.Query.Pipeline.Order()
	order := func(a, b orderedTrace) int {
		return by.Compare(&traceql.Key{By: a.key, Start: a.Start, ID: a.ID}, &traceql.Key{By: b.key, Start: b.Start, ID: b.ID})
	}
	var last orderedTrace // the last trace of the previous page
	if k := s.req.After; k != nil {
		last = orderedTrace{split.Trace{ID: k.ID, Start: k.Start}, k.By}
	}
	for chunk := range slices.Chunk(all, orderedAtOnce) {
		keyed, err := s.withKeys(ctx, chunk, by)
		if err != nil {
			return nil, false, err
		}
		for _, t := range keyed {
			switch {
			case s.req.After != nil && order(t, last) <= 0:
			case more && limit > 0 && order(t, first[limit-1]) > 0: // sorts after the traces kept from earlier chunks
			default:
				first = append(first, t)
			}
		}
		if err := ctxsort.Func(ctx, first, order); err != nil {
			return nil, false, err
		}
		more = more || len(first) > limit
		first = first[:min(limit, len(first))]
	}
	return first, more, nil
}

// withKeys returns the traces with their sort keys.
func (s *traceSearch) withKeys(ctx context.Context, list []split.Trace, by *traceql.OrderBy) ([]orderedTrace, error) {
	if by.Key == traceql.ByDuration {
		return s.durations(ctx, list)
	}
	sums, err := s.set.Summarize(ctx, list)
	out, k := make([]orderedTrace, len(sums)), 0 // a trace has no summary if its source failed meanwhile
	for i := range sums {
		for list[k].ID != sums[i].ID {
			k++
		}
		out[i] = orderedTrace{list[k], by.KeyOf(&sums[i])}
	}
	return out, err
}

// durations returns the traces with their durations as sort keys. For a split trace it asks each source
// for the end time of its fragment. That reads no spans, unlike a summary of the whole trace.
func (s *traceSearch) durations(ctx context.Context, list []split.Trace) ([]orderedTrace, error) {
	out := make([]orderedTrace, len(list))
	var in split.BySource
	for k := range list {
		t := &list[k]
		if out[k] = (orderedTrace{*t, t.End - t.Start}); t.IsSplit() {
			in.AddAll(t, k)
		}
	}
	return out, s.set.EachSummary(ctx, &in, func(k int, sum *storage.Summary) {
		out[k].key = max(out[k].key, sum.End-min(out[k].Start, sum.End))
	})
}
