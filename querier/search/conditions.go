package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// AlwaysOnColumns has the engine evaluate every search, instead of the sources. Only benchmarks change it.
var AlwaysOnColumns bool

// ByConditions returns the summaries of the newest traces with a span that matches a query, at
// most limit. Jaeger's and Zipkin's searches use it. A shard returns the traces with a match in its own
// sources, and sums up all their fragments.
func ByConditions(ctx context.Context, set *view.Set, query *storage.Query, limit int) ([]storage.Summary, error) {
	within := storage.TimeRange{Start: query.Start, End: query.End}
	set.LeaveLiveToFirst()
	if err := set.Divide(within, plan.SearchCost.WithAttributes(len(query.Tags))); err != nil {
		return nil, err
	}
	s := &search{set: set, finder: conditionFinder{query, set}, varying: query.VaryingFields(), filter: set.NewValueFilter(valuefilter.Search(query)), newest: &newestTraces{limit: limit}}
	if AlwaysOnColumns || !set.CanSearch(query) {
		columns := newColumnFinder(set, engine.NewSearch(query))
		s.finder, columns.mayLoseMatch = columns, s.varying > 0
	}
	found, err := s.run(ctx, within)
	if err != nil {
		return nil, err
	}
	out, err := set.Summarize(ctx, found)
	if s.truncated != "" {
		set.NameMissing(storage.OlderTraces(s.truncated))
	}
	return out, err
}

// conditionFinder has each source evaluate conditions on single spans. A trace matches if one of
// its fragments does, unless they have differing copies of a span.
type conditionFinder struct {
	*storage.Query
	set *view.Set
}

func (conditionFinder) prepare(context.Context, []int32) error { return nil }

func (f conditionFinder) find(ctx context.Context, v view.View, limit int) ([]split.Trace, error) {
	q := *f.Query
	q.Newest = limit
	list, err := v.Search(ctx, q)
	out := make([]split.Trace, len(list))
	for k, m := range list {
		out[k] = split.Trace{ID: m.ID, Start: m.Start, End: max(m.Start, m.End), Found: split.Fragment{Source: v.Source, Ordinal: m.Ordinal}}
	}
	return out, err
}

func (f conditionFinder) verify(ctx context.Context, list []split.Trace) ([]split.Trace, error) {
	if f.VaryingFields() == 0 {
		return list, nil
	}
	joined := slices.DeleteFunc(slices.Clone(list), func(t split.Trace) bool { return !t.IsSplit() })
	merged := map[trace.ID]bool{} // whether each trace that was assembled matches
	err := f.set.Join(ctx, joined, view.Joining{
		Whole: func(context.Context, storage.Batch) error { return nil },
		Assembled: func(ctx context.Context, src storage.Source) error {
			all, err := src.Search(ctx, new(storage.Query))
			if err != nil {
				return err
			}
			for _, m := range all {
				merged[m.ID] = false
			}
			matches, err := src.Search(ctx, f.Query)
			for _, m := range matches {
				merged[m.ID] = true
			}
			return err
		},
	})
	return slices.DeleteFunc(list, func(t split.Trace) bool {
		matches, isMerged := merged[t.ID]
		return !matches && (isMerged || t.Unsure)
	}), err
}
