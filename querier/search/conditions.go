package search

import (
	"context"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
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
	s := &search{set: set, finder: conditionFinder{query}, filter: set.NewValueFilter(valuefilter.Search(query)), newest: &newestTraces{limit: limit}}
	if AlwaysOnColumns || !set.CanSearch(query) {
		s.finder = newColumnFinder(set, engine.NewSearch(query))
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
// its fragments does, so nothing needs to be verified.
type conditionFinder struct{ *storage.Query }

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

func (conditionFinder) verify(_ context.Context, list []split.Trace) ([]split.Trace, error) {
	return list, nil
}
