package search

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// orderedBytes estimates the memory of one matching trace while the search collects all matches.
const orderedBytes = 128

// orderedAtOnce is the number of trace summaries that are read at a time for sorting.
const orderedAtOnce = 4096

// orderStep is what explain calls the sorting of traces.
const orderStep = "order traces"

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
	s.newest = &newestTraces{limit: int(min(s.set.MaxMemoryBytes/orderedBytes, math.MaxInt32))}
	find := s.sortAll
	if by.Key == traceql.ByDuration && !by.Asc && s.columns.floor != nil && limit <= min(orderedAtOnce, s.newest.limit/4) {
		find = s.findSlowest
	}
	first, more, err := find(ctx, limit)
	if err != nil {
		return nil, err
	}
	out.Completeness = s.completeness()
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

// runToEnd is run for a search that needs all matches.
func (s *traceSearch) runToEnd(ctx context.Context) ([]split.Trace, error) {
	all, err := s.run(ctx, s.within)
	switch {
	case err != nil:
		return nil, err
	case s.truncated != "":
		return nil, &traceql.RequestError{Field: "q", Reason: s.truncated}
	case len(all) == s.newest.limit:
		return nil, s.tooManyToSort()
	}
	return all, nil
}

func (s *traceSearch) tooManyToSort() error {
	return s.set.OverMemoryLimit("q", "more traces match than can be sorted in %s; use a shorter time range, or set a minimum duration")
}

// sortAll returns the first traces after the client's cursor, in any order of the query. more reports whether further
// traces follow.
func (s *traceSearch) sortAll(ctx context.Context, limit int) (first []orderedTrace, more bool, err error) {
	s.search.thinOut = func(ctx context.Context, sources []int32, found [][]split.Trace) error {
		return s.thinOut(ctx, sources, found, limit)
	}
	all, err := s.runToEnd(ctx)
	if err != nil {
		return nil, false, err
	}
	err = s.set.Step(ctx, orderStep, "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		first, more, err = s.firstInOrder(ctx, all, limit)
		return err
	})
	return first, more, err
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
	return s.set.Step(ctx, orderStep, "", func(ctx context.Context, _ *traceql.PlanStep) error {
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

func (t *orderedTrace) position() *traceql.Key {
	return &traceql.Key{By: t.key, Start: t.Start, ID: t.ID}
}

func (s *traceSearch) order(a, b orderedTrace) int {
	return s.req.Query.Pipeline.Order().Compare(a.position(), b.position())
}

// wasListed reports whether a trace belongs to an earlier page.
func (s *traceSearch) wasListed(t *orderedTrace) bool {
	return s.req.After != nil && s.req.Query.Pipeline.Order().Compare(t.position(), s.req.After) <= 0
}

// firstInOrder returns the first traces after the client's cursor. more reports whether further traces
// follow.
func (s *traceSearch) firstInOrder(ctx context.Context, all []split.Trace, limit int) (first []orderedTrace, more bool, err error) {
	by := s.req.Query.Pipeline.Order()
	for chunk := range slices.Chunk(all, orderedAtOnce) {
		keyed, err := s.withKeys(ctx, chunk, by)
		if err != nil {
			return nil, false, err
		}
		for _, t := range keyed {
			switch {
			case s.wasListed(&t):
			case more && limit > 0 && s.order(t, first[limit-1]) > 0: // sorts after the traces kept from earlier chunks
			default:
				first = append(first, t)
			}
		}
		if err := ctxsort.Func(ctx, first, s.order); err != nil {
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
		return durations(ctx, s.set, list)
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

// durations returns located traces with their durations as sort keys. For a split trace it asks each source
// for the end time of its fragment. That reads no spans, unlike a summary of the whole trace.
func durations(ctx context.Context, set *view.Set, list []split.Trace) ([]orderedTrace, error) {
	out := make([]orderedTrace, len(list))
	var in split.BySource
	for k := range list {
		t := &list[k]
		out[k].Trace = *t
		if t.IsSplit() {
			in.AddAll(t, k)
		} else {
			out[k].key = t.End - t.Start
		}
	}
	return out, set.EachEnd(ctx, &in, func(k int, end uint64) {
		out[k].key = max(out[k].key, end-min(out[k].Start, end))
	})
}
