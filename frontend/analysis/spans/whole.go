package spans

import (
	"context"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

var cachedWholes = cache.Kind[traceql.TraceMatch]{
	Name: "whole_traces",
	Size: func(t traceql.TraceMatch) int64 { return traceql.SpansetBytes(t.Spansets) },
}

// Whole returns all spans of the traces that a search has listed, in their order, as the query of a selection gives them.
// That query must match every span. The results may come from c, which may be nil, so nobody may modify them.
func (r Reader) Whole(ctx context.Context, c *cache.Cache, listed *traceql.SearchAnswer, s Selection) ([]traceql.TraceMatch, error) {
	query := cache.With(cache.DigestOf(s.Query), listed.Version)
	// A late span, a deletion, other rules and other namespaces of the user all give another key.
	keyOf := func(t *traceql.TraceMatch) cache.Key {
		return cache.Key{Tenant: r.Tenant, Query: query, Inputs: cache.With(cache.DigestOf(t.ID), [...]uint64{uint64(t.Spans), t.Start, t.End})}
	}
	whole := map[trace.ID]traceql.TraceMatch{}
	var missing []trace.ID
	for i := range listed.Traces {
		t := &listed.Traces[i]
		if known, ok := cachedWholes.Get(c, keyOf(t)); ok {
			whole[t.ID] = known
		} else {
			missing = append(missing, t.ID)
		}
	}
	if len(missing) > 0 {
		s.Sample = ByID(missing)
		s.Page = len(missing)
		found, err := r.First(ctx, s)
		if err != nil {
			return nil, err
		}
		isLasting := found.Version != 0 && found.Version == listed.Version && found.Complete()
		for _, t := range found.Traces {
			whole[t.ID] = t
			if isLasting && len(t.Spansets) == 1 && len(t.Spansets[0].Spans) == t.Spans {
				cachedWholes.Put(c, keyOf(&t), t)
			}
		}
	}
	var all []traceql.TraceMatch
	for i := range listed.Traces {
		if t, ok := whole[listed.Traces[i].ID]; ok {
			all = append(all, t)
		}
	}
	return all, nil
}
