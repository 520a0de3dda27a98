package view

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// A query joins a split trace if a fragment in its time range satisfies the query's most selective condition. In
// `{ rare } >> { }`, the rare span may also lie in a fragment outside the range, which the query does not scan. Only a
// trace that straddles an end of the range has such a fragment, so these few traces are found by the spans that the query
// returns. They depend on the range, and are therefore no part of what is cached for a source.

// Straddling returns the traces of some sources that may match a program because of a fragment outside its time range.
// They are Unsure, and not located. It opens the sources, so they should be no more than a round. wanted may be nil. The
// pass must be over Traces, unless program.Returned is nil.
func (s *Set) Straddling(ctx context.Context, sources []int32, program *engine.Program, wanted func(*split.Trace) bool) ([]split.Trace, error) {
	returned, within := program.Returned(), program.Range()
	if returned == nil || len(sources) == 0 || !s.Split.AnyOutside(within) {
		return nil, nil
	}
	if err := s.Split.Find(ctx, sources); err != nil {
		return nil, err
	}
	sources = slices.DeleteFunc(s.Working(sources), func(i int32) bool { return !s.Split.AnyContinuesOutside(i, within) })
	found := make([][]split.Trace, len(sources))
	err := s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) (err error) {
		found[k], err = s.View(sources[k]).continuedOutside(ctx, returned)
		return err
	})
	if err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(slices.Concat(found...), func(t split.Trace) bool { return wanted != nil && !wanted(&t) })
	if list, err = s.keepWithValuesOutside(ctx, list, program); err != nil {
		return nil, err
	}
	return s.keepStraddling(ctx, list, within)
}

// continuedOutside returns the traces of a view that a program may match, and that have split.Finder.SourcesOutside.
func (v View) continuedOutside(ctx context.Context, p *engine.Program) (list []split.Trace, err error) {
	batches, err := v.BatchesWhere(ctx, func(_ int, b storage.Batch) ([]uint32, bool) { return nil, !p.Excludes(ctx, b) })
	if err != nil {
		return nil, err
	}
	for n := range batches {
		if batches[n].Split, err = v.splitOutside(ctx, &batches[n], p.Range()); err != nil {
			return nil, err
		}
	}
	batches = slices.DeleteFunc(batches, func(b Batch) bool { return !b.Split.Any() })
	err = v.set.Step(ctx, "find traces that leave the time range", v.Name(), func(ctx context.Context, _ *traceql.PlanStep) error {
		prefetch := snapshot.NewPrefetch(SpansOf(batches), func(_ context.Context, n int) []storage.Field { return p.ReadsIn(batches[n].Spans) }).Start(ctx)
		for n, b := range batches {
			err := v.set.ReadBatch(ctx, prefetch, n, p.Bytes(b.Spans), func(ctx context.Context) error {
				places, err := p.MayMatch(ctx, b.Spans, b.Split)
				if err != nil || len(places) == 0 {
					return err
				}
				rows, err := b.Spans.Traces(ctx)
				for k := 0; k < len(places) && err == nil; k++ {
					list = append(list, split.TraceAt(rows, places[k], v.Source))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

// splitOutside returns the traces of a batch that have split.Finder.SourcesOutside, or nil.
func (v View) splitOutside(ctx context.Context, b *Batch, within storage.TimeRange) (storage.Bitmap, error) {
	if b.Split == nil {
		return nil, nil
	}
	t, err := storage.TraceIDsOf(ctx, b.Spans)
	if err != nil {
		return nil, err
	}
	out := storage.NewBitmap(len(t.IDs))
	for at := range b.Split.Each {
		if len(v.set.Split.SourcesOutside(traceindex.Hash(&t.IDs[at]), v.Source, within)) > 0 {
			out.Set(at)
		}
	}
	return out, ctx.Err()
}

// keepWithValuesOutside drops the traces whose other sources outside the time range lack all values that a program
// requires. One is enough, because the copies of a span may have the rest. It reads only the value filters of those sources.
func (s *Set) keepWithValuesOutside(ctx context.Context, list []split.Trace, program *engine.Program) ([]split.Trace, error) {
	filter := s.NewValueFilter(program.Wanted().AnyValue())
	if filter == nil {
		return list, nil
	}
	others := func(t *split.Trace) []int32 {
		return s.Split.SourcesOutside(traceindex.Hash(&t.ID), t.Found.Source, program.Range())
	}
	all := map[int32]bool{}
	for k := range list {
		for _, i := range others(&list[k]) {
			all[i] = true
		}
	}
	left, err := filter.Skip(ctx, slices.Sorted(maps.Keys(all)), len(all))
	mayHave := func(i int32) bool { _, yes := slices.BinarySearch(left, i); return yes }
	return slices.DeleteFunc(list, func(t split.Trace) bool { return !slices.ContainsFunc(others(&t), mayHave) }), err
}

// keepStraddling drops the traces that lie within a time range with all of their fragments, which the sources' indexes
// show. It marks the others as Unsure.
func (s *Set) keepStraddling(ctx context.Context, list []split.Trace, within storage.TimeRange) (kept []split.Trace, err error) {
	if list, err = split.Distinct(ctx, list); err != nil {
		return nil, err
	}
	located := slices.Clone(list)
	if err := s.Split.Locate(ctx, located); err != nil {
		return nil, err
	}
	for k, t := range list {
		if snapshot.Crosses(&storage.Bounds{MinStart: located[k].Start, MaxStart: located[k].End}, within) {
			t.Unsure = true
			kept = append(kept, t)
		}
	}
	return kept, nil
}
