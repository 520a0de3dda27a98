package view

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// TracesIn returns the wanted traces of some sources that count, sorted by ID and located.
func (s *Set) TracesIn(ctx context.Context, sources []int32, wanted func(*trace.ID) bool) ([]split.Trace, error) {
	found := make([][]split.Trace, len(sources))
	err := s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		o, err := s.OpenAsStep(ctx, sources[k])
		if err != nil {
			return err
		}
		deleted, err := s.View(sources[k]).deletedIn(ctx, o.Batches)
		if err != nil {
			return err
		}
		for n, b := range o.Batches {
			t, err := storage.TraceIDsOf(ctx, b)
			for at := 0; err == nil && at < len(t.IDs); at++ {
				if !wanted(&t.IDs[at]) || s.hides(t.IDs, at, deleted[n]) || s.leftOutOf(sources[k]).traces[t.IDs[at]] {
					continue
				}
				if t.Start == nil {
					if t, err = b.Traces(ctx); err != nil {
						return err
					}
				}
				found[k] = append(found[k], split.TraceAt(t, uint32(at), sources[k]))
			}
			if err != nil || ctx.Err() != nil {
				return cmp.Or(err, ctx.Err())
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	list, err := split.Distinct(ctx, slices.Concat(found...))
	if err != nil {
		return nil, err
	}
	return list, s.Split.Locate(ctx, list)
}

// AllParts returns the parts of all sources that were added so far. Owners and PartDigest need it, after
// Split.Find has added the sources of the split traces.
func (s *Set) AllParts(ctx context.Context) ([]*snapshot.Part, error) {
	if err := s.findDeleted(ctx, s.All()); err != nil {
		return nil, err
	}
	return s.Parts(ctx, s.All())
}

// Owners groups the split traces with a fragment in a time range by their owners. It needs AllParts. share
// may be nil.
func (s *Set) Owners(ctx context.Context, within storage.TimeRange, share *split.Share) (*split.Owners, error) {
	return s.Split.Owners(ctx, within, share, s.PartDigest)
}

// EachOwner calls do with the split traces of a few owners at a time, as steps of the query.
// ownerOf gives the index of a trace's owner in owners. See InRounds for what.
func (s *Set) EachOwner(ctx context.Context, what, step string, all *split.Owners, list []*split.Owner,
	do func(ctx context.Context, owners []*split.Owner, traces []split.Trace, ownerOf split.OwnerOf, complete func() bool) error) error {
	slices.SortFunc(list, func(a, b *split.Owner) int { return b.Part.Compare(a.Part.Key) }) // neighbours share sources
	return InRounds(ctx, s, what, list, func(o *split.Owner) int32 { return o.Part.Source }, func(owners []*split.Owner) error {
		return s.Step(ctx, step, "", func(ctx context.Context, _ *traceql.PlanStep) error {
			complete := s.Watch()
			ownerOf, sources := all.Traces(owners)
			traces, err := s.TracesIn(ctx, sources, func(id *trace.ID) bool { _, ok := ownerOf(id); return ok })
			if err == nil {
				err = do(ctx, owners, slices.DeleteFunc(traces, func(t split.Trace) bool { return len(t.Fragments()) < 2 }), ownerOf, complete)
			}
			return cmp.Or(err, s.CheckReadLimit(0, 0))
		})
	})
}

// roundSpans is about how many spans the sources of a round have for each CPU, which is a few
// seconds of work at most.
const roundSpans = 16 << 20

// InRounds calls do with a few items at a time, as long as the query has time and no source fails.
// Results are cached after each round, so a query that runs out of time leaves less work for the
// next. The answer then says that it lacks what. source returns the source that an item is about.
func InRounds[T any](ctx context.Context, s *Set, what string, list []T, source func(T) int32, do func([]T) error) error {
	failures := s.Failures()
	var last time.Duration // of the previous round
	var lastSpans int64
	for len(list) > 0 {
		n, spans := nextRound(ctx, s, list, source)
		// A read is given up after half of the remaining time, and its source would count as failed.
		expected := last.Seconds() * min(1, float64(spans)/float64(max(lastSpans, 1)))
		if deadline, ok := ctx.Deadline(); s.NearlyOver(ctx) || ok && time.Until(deadline).Seconds() < 2*expected {
			s.NameMissing(storage.Failure(what, storage.ErrAskAgain))
			return nil
		}
		s.FreeMemory(ctx)
		began := time.Now()
		if err := do(list[:n:n]); err != nil || failures != s.Failures() {
			return err
		}
		list, last, lastSpans = list[n:], time.Since(began), spans
	}
	return nil
}

// nextRound returns the number of items in the next round, and the spans of their sources. The
// batches of a live source count as one, because each round would read the same row groups of the
// neighbouring blocks.
func nextRound[T any](ctx context.Context, s *Set, list []T, source func(T) int32) (n int, spans int64) {
	cpus, in, round := runtime.GOMAXPROCS(0), map[int32]bool{}, s.NewRound(ctx)
	for ; n < len(list); n++ {
		i := source(list[n])
		if in[i] {
			continue
		}
		if !round.Add(i) || len(in) >= cpus && spans >= roundSpans*int64(cpus) {
			break
		}
		in[i], spans = true, spans+int64(s.Sources[i].Bounds.Spans)
	}
	return n, spans
}

// KnownRoots calls yield with the root of each located trace whose fragments agree on it. That
// reads no columns. It returns the other traces, which must be joined to find their roots.
func (s *Set) KnownRoots(ctx context.Context, list []split.Trace, yield func(trace.ID, compare.Root)) (unclear []split.Trace, err error) {
	if s.reader != nil { // the root may be redacted
		return list, nil
	}
	var in split.BySource
	for k := range list {
		in.AddAll(&list[k], k)
	}
	named := make([][]compare.Root, len(in.Sources))
	err = s.Read(ctx, in.Sources, func(ctx context.Context, n int, src storage.Source) (err error) {
		snapshot.ExpectTraces(ctx, src)
		named[n], err = rootsIn(ctx, src, in.Ordinals[n])
		return err
	})
	roots, differ := make([]compare.Root, len(list)), make([]bool, len(list))
	for n := range named {
		for i, root := range named[n] {
			if k := in.Labels[n][i]; root.Exists {
				differ[k] = differ[k] || roots[k].Exists && roots[k] != root
				roots[k] = root
			}
		}
	}
	check := storage.NewCancelCheck(ctx)
	for k := 0; k < len(list) && err == nil; k++ {
		if err = check.Step(1); differ[k] || s.IsOutdated(&list[k].ID) {
			unclear = append(unclear, list[k])
		} else {
			yield(list[k].ID, roots[k])
		}
	}
	return unclear, err
}

// rootsIn returns the roots of some fragments of a source.
func rootsIn(ctx context.Context, src storage.Source, ordinals []uint32) ([]compare.Root, error) {
	out := make([]compare.Root, len(ordinals))
	if b, ok := src.(*block.Part); ok {
		roots, err := b.Roots(ctx, ordinals)
		if err != nil {
			return nil, err
		}
		for i, name := range roots.Name {
			if name >= 0 {
				out[i] = compare.Root{Name: roots.Texts[name], Service: roots.Texts[roots.Service[i]], Exists: true}
			}
		}
		return out, nil
	}
	sums, err := src.Summaries(ctx, ordinals)
	for i := range sums {
		out[i] = compare.Root{Name: sums[i].RootName, Service: sums[i].RootService, Exists: sums[i].HasRoot}
	}
	return out, err
}
